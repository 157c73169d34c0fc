/** A command that calls the REST service for whoever is signed in, and options that several of them take. */
import { PERMISSIONS } from '@hopbine/common/protocol/datasets.ts'
import { ROLES } from '@hopbine/common/protocol/projects.ts'
import { EXIT, UsageError } from '../exit.ts'
import type { Command } from '../options/command.ts'
import { asOption, homeOption, jsonOption } from '../options/common.ts'
import type { OptionRow, Values } from '../options/row.ts'
import { Api } from './api.ts'
import { type Login, readLogin } from './logins.ts'
import { Report } from './report.ts'

interface Verb<Rows extends readonly OptionRow[]> extends Pick<Command, 'sentence' | 'notes'> {
  readonly options?: Rows
  /** A word that may be left out needs a default. */
  run(
    call: { api: Api; login: Login; report: Report; values: Values<Rows> },
    ...words: string[]
  ): Promise<void>
}

const SHARED = [asOption, homeOption, jsonOption] as const

/** `synopsis` is the command's name and then its words in capitals, `[SO]` if one may be left out. */
export function verb<const Rows extends readonly OptionRow[] = []>(
  synopsis: string,
  described: Verb<Rows>,
): Command {
  const words = synopsis.split(' ').filter(word => /[A-Z]/.test(word))
  const usage = words.join(' ')
  return {
    ...described,
    name: synopsis.replace(usage, '').trim(),
    usage,
    words: [words.filter(word => !word.startsWith('[')).length, words.length],
    options: [...(described.options ?? []), ...SHARED],
    async run({ values, positionals }) {
      const shared: Partial<Values<typeof SHARED>> = values
      const login = readLogin(shared)
      const report = new Report(shared.json === true)
      await described.run(
        { api: Api.of(login), login, report, values: values as Values<Rows> },
        ...positionals,
      )
      return EXIT.ok
    },
  }
}

export const flagOption = <const Name extends string>(name: Name, sentence: string) =>
  ({ name, type: 'flag', sentence }) as const
export const textOption = <const Name extends string>(name: Name, value: string, sentence: string) =>
  ({ name, type: 'text', value, sentence }) as const
export const choiceOption = <const Name extends string, Choices extends readonly string[]>(
  name: Name,
  choices: Choices,
  sentence: string,
) => ({ name, type: 'choice', value: name.toUpperCase(), choices, sentence }) as const
/** For a setting that stays as it is unless it is given; read it with `isYes`. */
export const yesNoOption = <const Name extends string>(name: Name, sentence: string) =>
  ({ ...choiceOption(name, ['yes', 'no'] as const, sentence), value: 'ANSWER' }) as const
export const isYes = (answer: 'yes' | 'no' | undefined) => answer && answer === 'yes'

export const nameOption = textOption('name', 'NAME', 'A new name.')
export const descriptionOption = textOption('description', 'TEXT', 'What it is for.')
export const searchableOption = yesNoOption(
  'searchable',
  'Whether people outside find it and may ask for it.',
)
export const permissionOption = choiceOption('permission', PERMISSIONS, 'Who may write.')
export const roleOption = {
  ...choiceOption('role', ROLES, "The member's role."),
  default: 'scientist',
} as const
export const yesOption = flagOption('yes', 'Confirm that all its files go, for good.')

export function requireYes({ yes }: { yes: boolean }, what: string): void {
  if (!yes) throw new UsageError(`this deletes ${what} with all its files, for good: confirm with --yes`)
}
