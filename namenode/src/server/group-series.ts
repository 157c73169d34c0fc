/** Makes the Prometheus series of one group, `hopbine_group_NAME{shard="N"}`. Values are read at a scrape. */
import { Counter, exponentialBuckets, Gauge, Histogram, type Registry } from 'prom-client'

/** From 0.1 ms to 6.6 s. */
const BUCKETS = exponentialBuckets(0.0001, 2, 17)

export class GroupSeries {
  readonly #registry: Registry
  readonly #labels: { readonly shard: number }

  constructor(registry: Registry, shard: number) {
    this.#registry = registry
    this.#labels = { shard }
  }

  gauge(name: string, help: string, read: () => number): void {
    const gauge: Gauge = new Gauge({
      ...this.#series(name, help),
      collect: () => gauge.set(this.#labels, read()),
    })
  }

  /** One value for each value of a further label. */
  gauges(name: string, help: string, label: string, read: () => [string, number | boolean][]): void {
    const collect = (): void => {
      gauge.reset()
      for (const [key, value] of read()) gauge.set({ ...this.#labels, [label]: key }, Number(value))
    }
    const gauge = new Gauge({ ...this.#series(name, help, label), collect })
  }

  counter(name: string, help: string, read: () => number): void {
    const collect = (): void => {
      counter.reset()
      counter.inc(this.#labels, read())
    }
    const counter = new Counter({ ...this.#series(name, help), collect })
  }

  /** A histogram of seconds, as a function that starts a measurement and returns what ends it. */
  timer(name: string, help: string): () => () => void {
    const histogram = new Histogram({ ...this.#series(name, help), buckets: BUCKETS }).labels(this.#labels)
    return () => {
      const startMs = performance.now()
      return () => histogram.observe((performance.now() - startMs) / 1000)
    }
  }

  #series(name: string, help: string, ...labels: string[]) {
    return {
      name: `hopbine_group_${name}`,
      help,
      labelNames: ['shard', ...labels],
      registers: [this.#registry],
    }
  }
}
