/**
 * `hopbine admin restore FILE`: puts a backup in the place of the namenode's store, while nothing runs on
 * the home. It asks the namenode's own code to do it and touches no file of it itself.
 */
import { accessSync, constants } from 'node:fs'
import { resolve } from 'node:path'
import type { Restored } from '@hopbine/namenode/server/restore.ts'
import { CommandError, EXIT } from '../exit.ts'
import { memberIds, noteMemberIds } from '../home/group.ts'
import { type HomeLayout, homeOf, layoutOf } from '../home/layout.ts'
import { makeHomeFolder, prepareHome } from '../home/prepare.ts'
import { readUpFile } from '../home/up-file.ts'
import { defineCommand } from '../options/command.ts'
import { homeOption, jsonOption } from '../options/common.ts'
import { Printer } from '../output/printer.ts'
import { socketAnswers } from '../up/first-contact.ts'
import { acquireLock, LockHeldError } from '../up/lock.ts'

export const command = defineCommand({
  name: 'admin restore',
  sentence: 'Puts a backup of the metadata in place, while nothing runs on the home.',
  usage: 'FILE',
  words: [1, 1],
  options: [homeOption, jsonOption],
  notes: [
    'Everything after the backup is undone. The metadata of before is kept beside it; its name is told.',
    'Restores onto an empty home, too: then bring the folders datanode-N of the old one.',
    'Members of a group get new numbers. Those that run outside the home must be emptied and join again.',
  ],
  async run({ values, positionals }) {
    const file = resolve(positionals[0] ?? '')
    try {
      accessSync(file, constants.R_OK)
    } catch (error) {
      throw new CommandError(`cannot read the backup (${(error as Error).message})`)
    }
    const layout = layoutOf(homeOf(values.home))
    makeHomeFolder(layout)
    const lock = await acquireLock(layout.lockFile, () => socketAnswers(readUpFile(layout)?.socket)).catch(
      (error: unknown) => {
        if (!(error instanceof LockHeldError)) throw error
        throw new CommandError(`Hopbine runs on ${layout.home} (process ${error.pid}): stop it, then restore`)
      },
    )
    try {
      prepareHome(layout)
      const restored = await restoreHome(layout, file)
      const out = new Printer()
      if (values.json) await out.json({ home: layout.home, ...restored })
      else for (const line of lines(layout.home, restored)) await out.line(line)
      await out.flush()
      return EXIT.ok
    } finally {
      lock.release()
    }
  },
})

async function restoreHome(layout: HomeLayout, file: string): Promise<Restored> {
  const { restoreBackup } = await import('@hopbine/namenode/server/restore.ts')
  const ids = memberIds(layout)
  const [first, ...others] = ids.map((_, index) => layout.memberFolder(index + 1))
  if (first === undefined) return restoreBackup(layout.namenodeFolder, file)
  const restored = restoreBackup(first, file, { others, idMax: Math.max(...ids) })
  noteMemberIds(layout, restored.members)
  return restored
}

function lines(home: string, restored: Restored): string[] {
  const { index, files, directories, former } = restored
  const lines = [`restored ${files} files and ${directories} directories as of index ${index} to ${home}`]
  if (restored.members.length > 0) lines.push(`its namenodes are members ${restored.members.join(', ')} now`)
  if (former !== undefined) lines.push(`what was there before lies in ${former}`)
  return [...lines, 'start it with `hopbine up`']
}
