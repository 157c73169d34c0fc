/** `hopbine admin audit verify | export`: the whole audit chain, checked or as JSON lines. */

import type { FileSystem } from '@hopbine/client/fs/file-system.ts'
import { type AuditRecord, auditHead, readAudit } from '@hopbine/common/protocol/audit.ts'
import { EXIT, exitOnInterrupt, UsageError } from '../exit.ts'
import { defineCommand } from '../options/command.ts'
import { homeOption, jsonOption } from '../options/common.ts'
import { Printer } from '../output/printer.ts'
import { AuditChain, type ChainEnd } from './audit-chain.ts'
import { withFileSystem } from './connection.ts'

export const command = defineCommand({
  name: 'admin audit',
  sentence: 'Verifies the chain of audit records, or exports it as JSON lines.',
  usage: 'verify | export',
  words: [1, 1],
  options: [
    homeOption,
    {
      name: 'anchor',
      type: 'text',
      value: 'NUMBER:HASH',
      sentence: 'What an earlier verify printed: the chain must still hold that record.',
    },
    jsonOption,
  ],
  notes: [
    'verify names the first record that is altered, missing or out of order; exit code 1.',
    'Keep its anchor on another machine: without one, a chain that was wholly written anew looks sound.',
  ],
  async run({ values, positionals: [verb] }) {
    if (verb !== 'verify' && verb !== 'export')
      throw new UsageError(`say verify or export, not ${JSON.stringify(verb)}`)
    const anchors = values.anchor === undefined ? [] : [parseAnchor(values.anchor)]
    exitOnInterrupt()
    const out = new Printer()
    return withFileSystem(values.home, async fs => {
      if (verb === 'export') {
        for await (const record of allRecords(fs)) await out.json(record)
        await out.flush()
        return EXIT.ok
      }
      const chain = new AuditChain([...anchors, await fs.call(auditHead, {})])
      const problem = await follow(fs, chain)
      const { sequence, hash } = chain.end
      const anchor = `${sequence}:${hash}`
      if (values.json) await out.json({ soundRecords: sequence, anchor, problem })
      else await out.line(problem ?? `${sequence} records, no problem; anchor ${anchor}`)
      await out.flush()
      return problem === undefined ? EXIT.ok : EXIT.failure
    })
  },
})

async function follow(fs: FileSystem, chain: AuditChain): Promise<string | undefined> {
  for await (const record of allRecords(fs)) {
    const problem = chain.add(record)
    if (problem !== undefined) return problem
  }
  return chain.finish()
}

async function* allRecords(fs: FileSystem): AsyncGenerator<AuditRecord> {
  for (let after = 0; ; ) {
    const { items, more, next } = await fs.call(readAudit, {
      projectId: 0,
      after,
      max: 0,
      newestFirst: false,
    })
    yield* items
    if (!more) return
    after = next
  }
}

function parseAnchor(text: string): ChainEnd {
  if (!/^(0:|\d+:[0-9a-f]{64})$/.test(text))
    throw new UsageError('--anchor takes NUMBER:HASH as verify prints it')
  const [sequence, hash = ''] = text.split(':')
  return { sequence: Number(sequence), hash }
}
