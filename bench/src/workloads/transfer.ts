/**
 * `transfer`: one large file through the REST service over HTTPS, up by tus and down again, with the peak of
 * the service's memory. The upload is begun at another service, which is killed under it.
 */
import { once } from 'node:events'
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http'
import { request } from 'node:https'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { FileSystem } from '@hopbine/client/index.ts'
import { createProject, deleteProject } from '@hopbine/common/protocol/projects.ts'
import { API_PREFIX } from '@hopbine/platform/services.ts'
import { addUser } from '../cluster/platform.ts'
import { type ServiceProcess, startService } from '../cluster/service-process.ts'
import { BenchError } from '../failure.ts'
import { CHUNK_BYTES, FileContent } from '../load/file-content.ts'
import { cpuMicrosOf, memoryOf } from '../machine/process-usage.ts'
import { defineWorkload } from './workload.ts'

const PATH = 'Resources/large'
/** Sent to the service that is killed: more than it takes in before it saves its progress. */
const BEFORE_KILL_MIB = 72
const LOOK_MS = 50

const options = [
  {
    name: 'mebibytes',
    type: 'count',
    minimum: BEFORE_KILL_MIB + 1,
    default: 1024,
    sentence: 'Size of the file in MiB.',
  },
] as const

export const workload = defineWorkload({
  name: 'transfer',
  sentence: 'Upload and download one large file through the REST service.',
  options,
  datanodes: () => 1,
  mustOwn: true,
  async measure({ cluster: { home }, run }, { mebibytes }, repetition) {
    using operator = await FileSystem.connect({ home: home.path })
    await using doomed = await startService(home)
    await using service = await startService(home)
    const name = `t${run}_${repetition}`
    const { key } = await addUser(operator, service.url, name)
    const { id: projectId } = await operator.call(createProject, { name, description: '', owner: name })
    const file = new RemoteFile(key, name, mebibytes * CHUNK_BYTES)
    const upload = await file.beginAndKill(doomed)
    const { pid } = service.process
    const resumedAtBytes = await file.offset(service, upload)
    const idle = await memoryOf(pid)
    const up = await timed(pid, mebibytes - resumedAtBytes / CHUNK_BYTES, () =>
      file.append(service, upload, resumedAtBytes),
    )
    const down = await timed(pid, mebibytes, () => file.verify(service))
    await operator.call(deleteProject, { projectId })
    return {
      errors: 0,
      resumedAtBytes,
      uploadMiBPerSecond: up.rate,
      downloadMiBPerSecond: down.rate,
      uploadCpuSecondsPerGiB: up.cost,
      downloadCpuSecondsPerGiB: down.cost,
      serviceRssIdleBytes: idle.rssBytes,
      serviceRssPeakBytes: (await memoryOf(pid)).peakBytes,
    }
  },
})

async function timed(pid: number, mebibytes: number, work: () => Promise<unknown>) {
  const [startMs, startMicros] = [performance.now(), await cpuMicrosOf(pid)]
  await work()
  const rate = (mebibytes * 1000) / (performance.now() - startMs)
  return { rate, cost: ((await cpuMicrosOf(pid)) - startMicros) / 1e6 / (mebibytes / 1024) }
}

type Body = Iterable<Buffer> | AsyncIterable<Buffer>

class RemoteFile {
  readonly #content = new FileContent()
  readonly #key: string
  readonly #project: string
  readonly #bytes: number

  constructor(key: string, project: string, bytes: number) {
    this.#key = key
    this.#project = `${API_PREFIX}/projects/${project}`
    this.#bytes = bytes
  }

  /** Kills the service in the middle of a request, once it has saved something. Answers the upload's path. */
  async beginAndKill(service: ServiceProcess): Promise<string> {
    const terms = { 'upload-length': this.#bytes, 'upload-metadata': `path ${btoa(PATH)}` }
    const upload = String(
      (await this.#ask(service, 'POST', `${this.#project}/uploads`, terms)).headers.location,
    )
    await this.append(service, upload, 0, this.#untilKilled(service, upload)).catch(error => {
      if (error.code !== 'ECONNRESET' && error.code !== 'EPIPE') throw error
    })
    return upload
  }

  async offset(service: ServiceProcess, upload: string): Promise<number> {
    return Number((await this.#ask(service, 'HEAD', upload)).headers['upload-offset'])
  }

  append(
    service: ServiceProcess,
    upload: string,
    offset: number,
    body: Body = this.#range(offset, this.#bytes),
  ) {
    const headers = { 'content-type': 'application/offset+octet-stream', 'upload-offset': offset }
    return this.#ask(service, 'PATCH', upload, headers, body)
  }

  async verify(service: ServiceProcess): Promise<void> {
    const expected = this.#range(0, this.#bytes)
    let due: Buffer = Buffer.alloc(0)
    for await (let got of await this.#ask(service, 'GET', `${this.#project}/files/content?path=${PATH}`)) {
      while (got.length > 0) {
        if (due.length === 0) due = expected.next().value ?? due
        const length = Math.min(got.length, due.length)
        if (length === 0 || due.compare(got, 0, length, 0, length) !== 0)
          throw new BenchError('the download differs from the upload')
        ;[got, due] = [got.subarray(length), due.subarray(length)]
      }
    }
    if (due.length > 0 || !expected.next().done) throw new BenchError('the download is too short')
  }

  async *#untilKilled(service: ServiceProcess, upload: string): AsyncGenerator<Buffer> {
    yield* this.#range(0, BEFORE_KILL_MIB * CHUNK_BYTES)
    while ((await this.offset(service, upload)) === 0) await pause(LOOK_MS)
    await service.process.end('SIGKILL')
  }

  /** `end` is a whole number of chunks. */
  *#range(start: number, end: number): Generator<Buffer, undefined> {
    for (let number = Math.floor(start / CHUNK_BYTES); number * CHUNK_BYTES < end; number++) {
      yield this.#content.chunk(number).subarray(Math.max(start - number * CHUNK_BYTES, 0))
    }
  }

  async #ask(
    { url, ca }: ServiceProcess,
    method: string,
    path: string,
    own: OutgoingHttpHeaders = {},
    body: Body = [],
  ): Promise<IncomingMessage> {
    const headers = { authorization: `Bearer ${this.#key}`, 'tus-resumable': '1.0.0', ...own }
    const asked = request(url + path, { method, ca, headers })
    const [[response]] = await Promise.all([once(asked, 'response'), pipeline(body, asked)])
    if (response.statusCode >= 300)
      throw new BenchError(`${method}: ${response.statusCode} ${await text(response)}`)
    return method === 'GET' ? response : response.resume()
  }
}
