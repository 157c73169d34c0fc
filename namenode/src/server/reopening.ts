/**
 * Keeps a namenode's shard open for as long as the process runs. Some changes need it closed for a moment: a
 * snapshot is installed, a namenode becomes a group. Clients see a short restart, and nobody has to start the
 * process again.
 */

export interface Ports {
  readonly port: number
  readonly metricsPort?: number | undefined
}

export interface OpenShard extends Ports {
  readonly metricsPort: number | undefined
  /** Answers what is in flight, commits, and closes. */
  stop(): Promise<void>
  /** Closes what `stop` leaves to the end of the process. */
  release(): void
}

/**
 * Closes the shard and opens it again, after `before`, which may call it off by answering false. Calls count
 * for nothing while an earlier one of the same opening stands.
 */
export type Reopen = (before?: (ports: Ports) => Promise<boolean>) => void

/** `open` gets the ports of the opening before. The first failure to open is thrown, later ones are fatal. */
export async function keepOpen(
  open: (reopen: Reopen, ports?: Ports) => Promise<OpenShard>,
  onFatal: (error: Error) => void,
): Promise<Omit<OpenShard, 'release'>> {
  let isStopped = false
  let current: Promise<OpenShard | undefined>
  const openOnce = (ports?: Ports): Promise<OpenShard> => {
    let isAsked = false
    return open(before => {
      if (isAsked || isStopped) return
      isAsked = true
      current = current
        .then(async shard => {
          if (shard === undefined) return undefined
          isAsked = (await before?.(shard)) ?? true
          if (!isAsked) return shard
          await shard.stop()
          shard.release()
          return isStopped ? undefined : openOnce(shard)
        })
        .catch((error: Error) => void onFatal(error))
    }, ports)
  }
  const first = openOnce()
  current = first
  const { port, metricsPort } = await first
  const stop = async (): Promise<void> => {
    isStopped = true
    current = current.then(shard => shard?.stop().then(() => undefined))
    await current
  }
  return { port, metricsPort, stop }
}
