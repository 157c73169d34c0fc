/** What people's commands print: tables and sentences, or with `--json` the service's values, one a line. */
import { Printer } from '../output/printer.ts'
import { tableLines } from '../output/table.ts'
import { secondText } from '../output/times.ts'

/** By their headings: a field of the item, or what to show for it. */
export type Columns<T> = Readonly<Record<string, keyof T | ((item: T) => string | number)>>

export class Report {
  readonly #out = new Printer()
  readonly #isJson: boolean

  constructor(isJson: boolean) {
    this.#isJson = isJson
  }

  async table<T>(items: Iterable<T> | AsyncIterable<T>, columns: Columns<NoInfer<T>>): Promise<void> {
    const headings = Object.keys(columns)
    const rows = [headings]
    for await (const item of items) {
      if (this.#isJson) await this.#out.json(item)
      else rows.push(cellsOf(item, columns))
    }
    const lines = this.#isJson
      ? []
      : tableLines(
          rows,
          headings.map(() => 'left'),
        )
    for (const line of lines) await this.#out.line(line.trimEnd())
    await this.#out.flush()
  }

  /** What was done, in these lines or as this value. */
  async done(value: object, ...lines: string[]): Promise<void> {
    await (this.#isJson ? this.#out.json(value) : this.#out.line(lines.map(harmless).join('\n')))
    await this.#out.flush()
  }
}

/** Seconds since 1970 in local time; 0 is never. */
export function timeText(seconds: number): string {
  return seconds === 0 ? 'never' : secondText(new Date(seconds * 1000))
}

/** The names of those that hold, with commas between them. */
export function marks(facts: Readonly<Record<string, boolean>>): string {
  return Object.keys(facts)
    .filter(name => facts[name])
    .join(', ')
}

function cellsOf<T>(item: T, columns: Columns<T>): string[] {
  return Object.values(columns).map(column =>
    harmless(String((typeof column === 'function' ? column(item) : item[column]) ?? '')),
  )
}

/** Other people wrote these texts: they must neither steer the terminal nor forge a line. */
function harmless(text: string): string {
  return text.replace(/\p{Cc}/gu, '\uFFFD')
}
