/**
 * How a person's mount shows a project: its datasets, and `shared-datasets/OWNER/NAME` beside them. That
 * directory is /Projects as the namenode shows it to the person, less the project itself. Everything belongs
 * to one user of this machine. It decides no rights.
 */

import { FsError } from '@hopbine/common/base/errors.ts'
import { inodePath, parseInodePath } from '@hopbine/common/protocol/inode-path.ts'
import { chown, list_, stat } from '@hopbine/common/protocol/metadata.ts'
import type { Method, RequestOf, ResponseOf } from '@hopbine/common/protocol/method.ts'
import { PROJECTS_PATH, SHARED_DATASETS } from '@hopbine/common/protocol/projects.ts'
import type { FileStatus } from '@hopbine/common/protocol/types.ts'
import type { RequestOptions } from '@hopbine/common/rpc/client.ts'
import type { MountClient } from '../../leases/leased-namespace.ts'
import { Identity } from './identity.ts'

export class ProjectView implements MountClient {
  readonly #rpc: MountClient
  readonly #projectId: number
  /** Inode of /Projects. */
  readonly #sharedId: number

  private constructor(rpc: MountClient, projectId: number, sharedId: number) {
    this.#rpc = rpc
    this.#projectId = projectId
    this.#sharedId = sharedId
  }

  static async open(rpc: MountClient, projectId: number): Promise<ProjectView> {
    const { status } = await rpc.call(stat, { path: PROJECTS_PATH, followLast: false })
    return new ProjectView(rpc, projectId, status.id)
  }

  get clientId(): string {
    return this.#rpc.clientId
  }

  readonly as: MountClient['as'] = () => this
  readonly welcome: MountClient['welcome'] = () => this.#rpc.welcome()
  readonly listen: MountClient['listen'] = (push, handler) => this.#rpc.listen(push, handler)
  readonly prepareEach: MountClient['prepareEach'] = prepare => this.#rpc.prepareEach(prepare)
  readonly close: MountClient['close'] = () => this.#rpc.close()

  call<Req, Res>(method: Method<Req, Res>, request: Req, options?: RequestOptions): Promise<Res> {
    if (method.id === list_.id) return this.#list(request as RequestOf<typeof list_>, options) as Promise<Res>
    // Owners give no rights here, and `cp -a` and tar set them: as on vfat with `quiet`, nothing happens.
    if (method.id === stat.id || method.id === chown.id) {
      const { path, followLast = false } = request as { path: string; followLast?: boolean }
      return this.#stat({ path, followLast }, options) as Promise<Res>
    }
    return this.#rpc.call(method, request, options)
  }

  async #stat(request: RequestOf<typeof stat>, options?: RequestOptions): Promise<{ status: FileStatus }> {
    const { status } = await this.#rpc.call(stat, request, options)
    if (status.id === this.#sharedId)
      return { status: { ...status, name: SHARED_DATASETS, nlink: status.nlink - 1 } }
    if (status.id !== this.#projectId) return { status }
    if (parseInodePath(request.path)?.id === this.#sharedId) throw new FsError('NOT_FOUND')
    return { status: { ...status, nlink: status.nlink + 1 } }
  }

  async #list(request: RequestOf<typeof list_>, options?: RequestOptions): Promise<ResponseOf<typeof list_>> {
    const { entries, more } = await this.#rpc.call(list_, request, options)
    if (request.path === inodePath(this.#projectId) && !more) {
      const { status } = await this.#stat({ path: inodePath(this.#sharedId), followLast: false }, options)
      entries.push(status)
    }
    return { entries: entries.filter(({ id }) => id !== this.#projectId), more }
  }
}

/** Every inode shows as that of one user, so the owner's bits say what the person may do. */
export class SoleOwner extends Identity {
  readonly #uid: number

  constructor(uid: number) {
    super()
    this.#uid = uid
  }

  override uidOf(): number {
    return this.#uid
  }

  override gidOf(): number {
    return 0
  }
}
