/**
 * `hopbine admin cluster`: the group of namenodes at a glance, who leads it and who belongs to it. `status`
 * asks each member itself, so that it also tells of a group that serves nobody.
 */
import { transferLeadership } from '@hopbine/common/protocol/raft.ts'
import { EXIT, UsageError } from '../exit.ts'
import { type HomeLayout, homeOf, layoutOf } from '../home/layout.ts'
import { requireTcpAddress } from '../options/addresses.ts'
import { defineCommand } from '../options/command.ts'
import { homeOption, jsonOption } from '../options/common.ts'
import { Printer } from '../output/printer.ts'
import { sessionAt } from '../up/first-contact.ts'
import { add, type Operator, type Outcome, remove, replace } from './group-changes.ts'
import { healthOf, memberLines } from './group-health.ts'
import { askMembers, localNamenodes } from './group-members.ts'

const USAGE = 'status | add HOST:PORT | remove MEMBER | replace MEMBER [HOST:PORT] | transfer MEMBER'

export const command = defineCommand({
  name: 'admin cluster',
  sentence: 'Shows the group of namenodes, changes its members while it runs, or lets another one lead.',
  usage: USAGE,
  words: [1, 3],
  options: [
    homeOption,
    { name: 'observer', type: 'flag', sentence: 'With add: the newcomer gets the log, and never a vote.' },
    jsonOption,
  ],
  notes: [
    'status exits with 1 where a member is away or behind, a change is under way, or nobody leads.',
    'add and replace print the command that starts the newcomer. It gets its vote when it has caught up.',
    'A lost member of `hopbine up` that is replaced without an address is started again by `up`.',
  ],
  async run({ values, positionals }) {
    const layout = layoutOf(homeOf(values.home))
    if (values.observer && positionals[0] !== 'add') throw new UsageError('--observer goes with add only')
    if (positionals.join(' ') === 'status') return status(layout, values.json)
    const change = changeOf(positionals, values.observer)
    const session = sessionAt(
      layout,
      localNamenodes(layout).map(({ socket }) => socket),
    )
    const outcome = await change({ layout, session }).finally(() => session.close())
    await print(values.json, outcome, outcome.sentences)
    return EXIT.ok
  },
})

async function status(layout: HomeLayout, isJson: boolean): Promise<number> {
  const group = await askMembers(layout)
  const health = healthOf(group)
  await print(isJson, { ...health, ...group }, [...health.sentences, '', ...memberLines(group.members)])
  return health.isSound ? EXIT.ok : EXIT.failure
}

/** Throws UsageError. */
function changeOf(
  [verb = '', word, address]: readonly string[],
  isObserver: boolean,
): (operator: Operator) => Promise<Outcome> {
  const isKnown =
    verb === 'replace' || (['add', 'remove', 'transfer'].includes(verb) && address === undefined)
  if (!isKnown || word === undefined) throw new UsageError(`say ${USAGE}`)
  if (verb === 'add') {
    const newcomer = requireTcpAddress(word)
    return operator => add(operator, newcomer, isObserver)
  }
  if (!/^[1-9]\d{0,8}$/.test(word)) throw new UsageError(`${verb} needs the number of a member`)
  const member = Number(word)
  const place = address === undefined ? undefined : requireTcpAddress(address)
  if (verb === 'replace') return operator => replace(operator, member, place)
  if (verb === 'remove') return operator => remove(operator, member)
  return async ({ session }) => {
    await session.call(transferLeadership, { to: member })
    return { member, sentences: [`Member ${member} leads.`] }
  }
}

async function print(isJson: boolean, value: object, lines: readonly string[]): Promise<void> {
  const out = new Printer()
  if (isJson) await out.json(value)
  else for (const line of lines) await out.line(line)
  await out.flush()
}
