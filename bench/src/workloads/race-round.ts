/** One round of `race`: programs create, rename and remove a few names, and every call is written down. */
import { execFile } from 'node:child_process'
import { lstat, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { DONE, type TreeCall } from '../sim/file-tree.ts'
import type { HistoryCall } from '../sim/history.ts'
import { checkHistory } from '../sim/linearizability.ts'

const runFile = promisify(execFile)

/** Calls before a violation that are shown with it. */
const SHOWN_MAX = 16
/** Any other errno stays as it is, which no order explains. */
const ANSWERS: Readonly<Record<string, string>> = { OK: DONE, EEXIST: 'ALREADY_EXISTS', ENOENT: 'NOT_FOUND' }

/** Prints a `Noted` for each call. Times are taken right around it, on a clock that all processes share. */
const RACER = `
import errno, json, os, random, sys, time
os.chdir(sys.argv[1]); random.seed(sys.argv[2]); noted = []; directories = sys.argv[4] == "directories"
for _ in range(int(sys.argv[3])):
    f = random.choice(["create", "create", "rename", "rename", "rename", "delete"])
    path, to = random.sample("abcdef", 2)
    fd, inode, answer, start = None, 0, "OK", time.monotonic()
    try:
        if f == "create" and directories: os.mkdir(path)
        elif f == "create": fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
        elif f == "rename": os.rename(path, to)
        elif directories: os.rmdir(path)
        else: os.unlink(path)
    except OSError as error: answer = errno.errorcode[error.errno]
    end = time.monotonic()
    try:
        if fd is not None: inode = os.fstat(fd).st_ino; os.close(fd)
    except OSError as error: answer = f"made, but then {error.strerror}"
    noted.append(dict(f=f, path=path, to=to, inode=inode, answer=answer, startMs=start*1e3, endMs=end*1e3))
print(json.dumps(noted))
`

interface Noted {
  readonly f: 'create' | 'rename' | 'delete'
  readonly path: string
  readonly to: string
  readonly inode: number
  readonly answer: string
  readonly startMs: number
  readonly endMs: number
}

/**
 * One program in each of `folders`, which are meant to show one empty directory, makes `calls` calls. The
 * history ends with what each folder then lists; afterwards they are empty again. Directories stay empty, so
 * the rules of files hold for them.
 */
export async function raceRound(
  folders: readonly string[],
  calls: number,
  seed: string,
  kind: 'files' | 'directories' = 'files',
): Promise<HistoryCall[]> {
  const racers = folders.map(async (folder, process) => {
    const args = [folder, `${seed} ${process}`, String(calls), kind]
    const { stdout } = await runFile('python3', ['-c', RACER, ...args])
    return (JSON.parse(stdout) as Noted[]).map(noted => {
      const { answer, startMs, endMs } = noted
      return { process, call: callOf(noted), answer: ANSWERS[answer] ?? answer, startMs, endMs, place: endMs }
    })
  })
  const history = (await Promise.all(racers)).flat()
  const endMs = Math.max(...history.map(call => call.endMs)) + 1
  for (const [process, folder] of folders.entries()) {
    const answer = await listingOf(folder)
    history.push({ process, call: { f: 'list', path: '' }, answer, startMs: endMs, endMs, place: endMs })
  }
  for (const folder of folders) {
    for (const name of await readdir(folder)) await rm(join(folder, name), { recursive: true })
  }
  return history
}

function callOf({ f, path, to, inode }: Noted): TreeCall {
  if (f === 'create') return { f, path, inode, timeMs: 0 }
  return f === 'rename' ? { f, path, to, replaces: true } : { f, path }
}

/** In the form of `FileTree`. mkdir(2) does not say what it made, so every directory counts as inode 0. */
async function listingOf(folder: string): Promise<string> {
  const entries = (await readdir(folder)).map(async name => {
    const found = await lstat(join(folder, name))
    return `${name}=${found.isDirectory() ? 0 : found.ino}@0`
  })
  return (await Promise.all(entries)).sort().join(' ')
}

/** For people: the calls that lead up to the first answer which no order explains. */
export function violationLines(history: readonly HistoryCall[]): string[] {
  const ends = history.map(({ endMs = 0 }) => endMs).sort((a, b) => a - b)
  const begunBy = (ms: number): HistoryCall[] => history.filter(({ startMs }) => startMs <= ms)
  let [low, high] = [0, ends.length - 1]
  while (low < high) {
    const middle = (low + high) >> 1
    const ms = ends[middle] as number
    const prefix = begunBy(ms).map(call => ((call.endMs ?? 0) > ms ? { ...call, endMs: undefined } : call))
    if (checkHistory(prefix) === 'linearizable') low = middle + 1
    else high = middle
  }
  const zeroMs = ends[low] as number
  const shown = begunBy(zeroMs)
    .sort((a, b) => (a.endMs ?? 0) - (b.endMs ?? 0))
    .slice(-SHOWN_MAX)
  return shown.map(({ process, call, answer, startMs, endMs = 0 }) => {
    const times = [startMs, endMs].map(ms => (ms - zeroMs).toFixed(2)).join(' to ')
    const names = 'to' in call ? `${call.path} ${call.to}` : call.path
    return `${times} ms, program ${process}: ${call.f} ${names}: ${answer}`
  })
}
