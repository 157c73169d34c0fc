/**
 * Ends the kernel's side of a mount whose daemon was killed and cannot die. A thread that tells the kernel to
 * forget a name or pages waits, deaf to signals, for requests that the daemon has read; once the other
 * threads are dead nobody answers those, and the device, whose close would fail them, stays open for that
 * thread. Only another process can end that: a shell that sleeps beside the daemon.
 */
import { spawn } from 'node:child_process'
import type { Logger } from '@hopbine/common/base/log.ts'
import { CONTROL } from './abort-connection.ts'
import { mountAt, mountTable } from './mount-table.ts'

/**
 * Its input ends when the daemon's descriptors are closed. While they are open the connection's number is
 * nobody else's, so it acts only if they still are a second after it saw the main thread dead.
 */
const SCRIPT = `
trap '' INT TERM HUP
stat=
while read -r -t 1; (($? > 128)); do
  if [[ \${stat##*) } == Z* ]]; then
    [[ -e $2/$3 ]] || mount -t fusectl fusectl "$2"
    echo 1 > "$2/$3/abort"
    exit
  fi
  read -r stat < "/proc/$1/stat"
done
`

/** Watches over this process for the mount at a directory, until the returned function is called. */
export async function watchDeath(directory: string, logger: Logger): Promise<() => void> {
  const connection = mountAt(await mountTable(), directory)?.device.split(':')[1]
  if (connection === undefined) return () => undefined
  const words = ['--norc', '-c', SCRIPT, 'hopbine-death-watch', String(process.pid), CONTROL, connection]
  const child = spawn('bash', words, { cwd: '/', detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
  child.on('error', ({ message }) => logger.warn({ message }, 'no-death-watch'))
  child.unref()
  return () => void child.stdin.destroy()
}
