/** Passwords and keys are never words of a command line, where other users of the machine would see them. */
import { createInterface } from 'node:readline'
import { EXIT, UsageError } from '../exit.ts'

/** Asked for at a terminal, without echo; else the first line of standard input. */
export async function readSecretInput(what: string): Promise<string> {
  const terminal = process.stdin.isTTY === true
  using lines = createInterface({ input: process.stdin, terminal })
  lines.on('SIGINT', () => process.exit(EXIT.interrupted))
  if (terminal) process.stderr.write(`${what}: `)
  const { value } = await lines[Symbol.asyncIterator]().next()
  if (terminal) process.stderr.write('\n')
  if (value) return value
  throw new UsageError(`give the ${what} at a terminal, or as a line on standard input`)
}
