/** `hopbine mount`: makes a directory of Hopbine a directory of this machine, until it is unmounted. */

import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import type { ConnectOptions } from '@hopbine/client/fs/options.ts'
import { makeLogger } from '@hopbine/common/base/log.ts'
import { EXIT, UsageError } from '../exit.ts'
import { homeOf, layoutOf } from '../home/layout.ts'
import { defineCommand } from '../options/command.ts'
import { asOption, homeOption, logFormatOption, logLevelOption } from '../options/common.ts'
import type { OptionRow, Values } from '../options/row.ts'

const options = [
  homeOption,
  {
    name: 'socket',
    type: 'text',
    value: 'PATH',
    multiple: true,
    defaultNote: "the home's own",
    sentence: 'Unix socket of the namenode; of a group all, in their order.',
  },
  {
    name: 'project',
    type: 'text',
    value: 'NAME',
    sentence: "Mount this project's datasets, with the rights of who is signed in.",
  },
  asOption,
  { name: 'subdir', type: 'text', value: 'PATH', sentence: 'Another way to give PATH.' },
  { name: 'detach', type: 'flag', sentence: 'Return once it is mounted and serve in the background.' },
  { name: 'read-only', type: 'flag', sentence: 'Refuse every change with EROFS.' },
  {
    name: 'allow-other',
    type: 'flag',
    sentence: 'Let every user of this machine in, each with the own rights; otherwise only you.',
  },
  {
    name: 'sync',
    type: 'flag',
    sentence: 'Answer no change before the namenode has it on disk: no directory leases.',
  },
  {
    name: 'passwd-file',
    type: 'text',
    value: 'FILE',
    defaultNote: '/etc/passwd',
    sentence: 'Which user of Hopbine each uid is, in lines NAME::UID.',
  },
  {
    name: 'group-file',
    type: 'text',
    value: 'FILE',
    defaultNote: '/etc/group',
    sentence: 'Which group of Hopbine each gid is, in lines NAME::GID.',
  },
  { name: 'suid', type: 'flag', sentence: 'Let set-uid and set-gid bits of programs take effect.' },
  { name: 'dev', type: 'flag', sentence: 'Let device files take effect.' },
  {
    name: 'timeout',
    type: 'count',
    value: 'SECONDS',
    minimum: 1,
    maximum: 86_400,
    default: 30,
    sentence: 'How long calls wait for a namenode that is away before they fail with EIO.',
  },
  {
    name: 'cache-ms',
    type: 'count',
    value: 'MILLISECONDS',
    maximum: 1_000,
    default: 1_000,
    sentence: 'How long the kernel may use what it was told unless others change it; 0 asks every time.',
  },
  {
    name: 'atime',
    type: 'choice',
    choices: ['relatime', 'never'],
    default: 'relatime',
    sentence: 'When reading moves access times: as on local disks by default, or never.',
  },
  {
    name: 'reader',
    type: 'choice',
    choices: ['best', 'event-loop', 'thread-pool'],
    default: 'best',
    sentence: 'How the daemon reads from the kernel.',
  },
  logLevelOption,
  logFormatOption,
] as const satisfies readonly OptionRow[]

export const command = defineCommand({
  name: 'mount',
  sentence: 'Mounts a directory of Hopbine on an empty directory of this machine.',
  usage: '[PATH] DIR',
  words: [1, 2],
  options,
  notes: [
    'PATH is a directory of Hopbine, / by default. Needs root; what is guaranteed stands in docs/posix.md.',
    'With --project, PATH starts in the project. Under sudo, --allow-other lets in the user who called sudo.',
    'End it with Ctrl-C, umount DIR or hopbine umount DIR. A mount left by a crash is replaced.',
  ],
  async run({ values, positionals }) {
    const directory = resolve(positionals.at(-1) as string)
    const layout = layoutOf(homeOf(values.home))
    if (values.subdir !== undefined && positionals.length > 1) {
      throw new UsageError('give PATH either before DIR or with --subdir, not both')
    }
    const { connect, path } = await sourceOf(values, layout.home, values.subdir ?? positionals.at(-2))
    const [passwdFile, groupFile] = [values['passwd-file'], values['group-file']].map(tableAt)
    if (values.detach) {
      const { startDetached } = await import('../mount/detach.ts')
      // The daemon has another working directory.
      const paths = {
        'passwd-file': passwdFile,
        'group-file': groupFile,
        socket: values.socket.map(path => resolve(path)),
      }
      const args = [...wordsOf({ ...values, ...paths, subdir: undefined }, layout.home), path, directory]
      const state = await startDetached(layout, args)
      process.stderr.write(`${path} is mounted at ${state.directory} (process ${state.process.pid})\n`)
      return EXIT.ok
    }
    const { runMount } = await import('../mount/daemon.ts')
    return runMount(
      layout,
      {
        connect,
        path,
        ownerUid: Number(process.env.SUDO_UID ?? 0),
        directory,
        readOnly: values['read-only'],
        allowOther: values['allow-other'],
        passwdFile,
        groupFile,
        suid: values.suid,
        devices: values.dev,
        timeoutMs: values.timeout * 1_000,
        cacheMs: values['cache-ms'],
        accessTimes: values.atime === 'relatime',
        reader: values.reader as 'best' | 'event-loop' | 'thread-pool',
        logger: makeLogger('mount', values['log-level'], values['log-format']),
      },
      values.sync ? 'sync' : 'leases',
    )
  },
})

/** What is mounted, and as whom. */
async function sourceOf(
  { project, as, socket }: Values<typeof options>,
  home: string,
  path: string | undefined,
): Promise<{ connect: ConnectOptions; path: string }> {
  if (project !== undefined) {
    const { projectConnection } = await import('../people/project-connection.ts')
    const connect = await projectConnection({ home, as }, project)
    return { connect, path: resolve(connect.homeDirectory, path ?? '.') }
  }
  if (path?.startsWith('/') === false)
    throw new UsageError(`PATH must be absolute, not ${JSON.stringify(path)}`)
  const connect = socket.length === 0 ? { home } : { home, socket: socket.map(file => resolve(file)) }
  return { connect, path: path ?? '/' }
}

function tableAt(path: string | undefined): string | undefined {
  if (path === undefined) return undefined
  if (statSync(path, { throwIfNoEntry: false })?.isFile()) return resolve(path)
  throw new UsageError(`${path} is not a file: name one with lines NAME::NUMBER, like /etc/passwd`)
}

/** The options again as words, without `--detach`. */
function wordsOf(values: Values<typeof options>, home: string): string[] {
  const words = ['--home', home]
  for (const { name, type } of options) {
    const value = values[name]
    if (name === 'home' || name === 'detach' || value === undefined || value === false) continue
    for (const each of Array.isArray(value) ? (value as readonly string[]) : [String(value)]) {
      words.push(`--${name}`)
      if (type !== 'flag') words.push(each)
    }
  }
  return words
}
