/**
 * The top-level commands: name and sentence for the overview, and where each one is loaded from when it is
 * used.
 */
import type { Command } from '../options/command.ts'

export interface CommandRow {
  readonly name: string
  readonly sentence: string
  load(): Promise<{ readonly command: Command }>
}

export const COMMANDS: readonly CommandRow[] = [
  {
    name: 'up',
    sentence: 'Start everything on this machine.',
    load: () => import('./up.ts'),
  },
  {
    name: 'namenode',
    sentence: 'Start one namenode.',
    load: () => import('./namenode.ts'),
  },
  {
    name: 'datanode',
    sentence: 'Start one datanode.',
    load: () => import('./datanode.ts'),
  },
  {
    name: 'platform',
    sentence: 'Start one REST service.',
    load: () => import('./platform.ts'),
  },
  {
    name: 'mount',
    sentence: 'Mount a directory of Hopbine on a directory of this machine.',
    load: () => import('./mount.ts'),
  },
  {
    name: 'umount',
    sentence: 'Unmount it and wait until everything is saved.',
    load: () => import('./umount.ts'),
  },
  {
    name: 'mounts',
    sentence: 'List what is mounted, with counts and times per operation.',
    load: () => import('./mounts.ts'),
  },
  {
    name: 'login',
    sentence: 'Sign in, to work with projects.',
    load: () => import('../people/login.ts'),
  },
  {
    name: 'logout',
    sentence: 'Sign out.',
    load: () => import('../people/logout.ts'),
  },
  {
    name: 'search',
    sentence: 'Find projects and datasets.',
    load: () => import('../people/search.ts'),
  },
  {
    name: 'audit',
    sentence: 'Show who did what in a project, and who was refused.',
    load: () => import('../people/audit.ts'),
  },
  {
    name: 'doctor',
    sentence: 'Say what is wrong with an installation and what to do about it.',
    load: () => import('./doctor.ts'),
  },
]

export interface NounRow extends Omit<CommandRow, 'load'> {
  load(): Promise<{ readonly commands: readonly Command[] }>
}

/** What people manage over the REST service, as `hopbine NOUN VERB`. */
export const NOUNS: readonly NounRow[] = [
  {
    name: 'project',
    sentence: 'Make and manage projects.',
    load: () => import('../people/project.ts'),
  },
  {
    name: 'member',
    sentence: 'Add people to a project and give them roles.',
    load: () => import('../people/member.ts'),
  },
  {
    name: 'dataset',
    sentence: 'Make and manage the datasets of a project.',
    load: () => import('../people/dataset.ts'),
  },
  {
    name: 'share',
    sentence: 'Share datasets between projects, without copying.',
    load: () => import('../people/share.ts'),
  },
  {
    name: 'request',
    sentence: 'Ask for access, and answer those who ask.',
    load: () => import('../people/request.ts'),
  },
  {
    name: 'quota',
    sentence: 'Show and set what a project may use.',
    load: () => import('../people/quota.ts'),
  },
  {
    name: 'cert',
    sentence: 'Get and revoke certificates for a project.',
    load: () => import('../people/cert.ts'),
  },
  {
    name: 'apikey',
    sentence: 'Make and revoke API keys.',
    load: () => import('../people/apikey.ts'),
  },
  {
    name: 'user',
    sentence: 'Manage accounts.',
    load: () => import('../people/user.ts'),
  },
]

/** Commands that hold further commands, by the words for the overview. */
export const GROUPS = {
  fs: "Work with files, in the words of Hadoop's shell: hopbine fs -ls /",
  admin: 'Look after an installation: hopbine admin status',
  bench: 'Measure this machine or an installation: hopbine bench spotify',
} as const
