/**
 * Two projects on a test shard. In `lab`, ada is Data Owner, sam Data Scientist and olga Observer; it has the
 * dataset `genomes` with the file `a`. In `shop`, bob and sam are Data Owners. Test only.
 */

import { createAccount } from '@hopbine/common/protocol/accounts.ts'
import { readAudit } from '@hopbine/common/protocol/audit.ts'
import {
  acceptShare,
  createDataset,
  type Permission,
  shareDataset,
} from '@hopbine/common/protocol/datasets.ts'
import { addMember, createProject } from '@hopbine/common/protocol/projects.ts'
import { principalOfPerson } from '@hopbine/common/rpc/principal.ts'
import { openShard } from './test-shard.ts'

export const GENOMES = '/Projects/lab/genomes'
export const FIRST_PAGE = { after: 0, max: 0 }
const PEOPLE = ['admin', 'ada', 'sam', 'olga', 'bob'] as const

/** Both replicas are compared when the test ends. */
export function openProjectShard(t: { teardown(body: () => void): void }) {
  const { shard, operator } = openShard()
  t.teardown(() => shard.verify())
  const ids = PEOPLE.map(
    name =>
      operator.write(createAccount, { name, email: `${name}@example.org`, isAdmin: name === 'admin' }).id,
  )
  const as = (name: (typeof PEOPLE)[number], projectId = 0, managed = false) =>
    shard.session(principalOfPerson({ userId: ids[PEOPLE.indexOf(name)] as number, projectId, managed }))
  const lab = as('ada').write(createProject, { name: 'lab', description: 'Sequencing' }).id
  const shop = as('bob').write(createProject, { name: 'shop', description: '' }).id
  const [ada, bob] = [as('ada', lab), as('bob', shop)]
  ada.write(addMember, { projectId: lab, user: 'sam', role: 'scientist' })
  ada.write(addMember, { projectId: lab, user: 'olga', role: 'observer' })
  bob.write(addMember, { projectId: shop, user: 'sam', role: 'owner' })
  ada.write(createDataset, { projectId: lab, name: 'genomes' })
  const file = ada.create(`${GENOMES}/a`, { content: 'secret' })
  const genomes = { projectId: lab, dataset: 'genomes' }
  const offered = { projectId: shop, dataset: 'lab::genomes' }
  return {
    shard,
    operator,
    as,
    lab,
    shop,
    ada,
    bob,
    file,
    genomes,
    offered,
    share(permission: Permission): void {
      ada.write(shareDataset, { ...genomes, target: 'shop', permission })
      bob.write(acceptShare, offered)
    },
    /** Newest first. */
    records: (projectId = lab) =>
      operator.read(readAudit, { projectId, ...FIRST_PAGE, newestFirst: true }).items,
  }
}
