/** `hopbine admin verify`: compares the states of all members of the group now. */
import { verifyReplicas } from '@hopbine/client/replicas/verify.ts'
import { EXIT } from '../exit.ts'
import { defineCommand } from '../options/command.ts'
import { homeOption, jsonOption } from '../options/common.ts'
import { Printer } from '../output/printer.ts'
import { withFileSystem } from './connection.ts'

export const command = defineCommand({
  name: 'admin verify',
  sentence: 'Compares the metadata of all namenodes of the group, row by row, while they serve.',
  usage: '',
  words: [0, 0],
  options: [homeOption, jsonOption],
  notes: [
    'A member that differs from the majority stops serving and is rebuilt from the leader.',
    'Exit code 1 where a member differs or could not be compared.',
  ],
  async run({ values }) {
    const { rows, equal, findings } = await withFileSystem(values.home, verifyReplicas)
    const isSound = findings.length === 0
    const lines = [...findings]
    if (equal.length > 1) lines.push(`Members ${equal.join(', ')} agree on all ${rows} rows.`)
    else if (isSound)
      lines.push('One namenode: there is no other to compare it with. See `hopbine admin fsck`.')
    const out = new Printer()
    if (values.json) await out.json({ isSound, rows, equal, findings })
    else for (const line of lines) await out.line(line)
    await out.flush()
    return isSound ? EXIT.ok : EXIT.failure
  },
})
