/** Lets a test watch, delay or fail the calls that datanodes in its own process make to the disk. */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { promisify } from 'node:util'

/** Runs in place of a call on the file at `path`; `proceed` makes the real call. What it throws, fails it. */
type Interceptor = (path: string, proceed: () => Promise<unknown>) => Promise<unknown>

/** Intercepts one function of `node:fs` until the test ends or the returned function is called. */
export function interceptDisk(
  t: { teardown(end: () => void): void },
  call: 'fdatasync' | 'ftruncate' | 'read' | 'write',
  interceptor: Interceptor,
): () => void {
  const real = fs[call]
  const install = (body: unknown): void => {
    Object.assign(fs, { [call]: body })
    syncBuiltinESMExports()
  }
  install((fd: number, ...rest: unknown[]) => {
    const done = rest.pop() as (error: unknown, result?: unknown) => void
    const proceed = (): Promise<unknown> => promisify(end => Reflect.apply(real, fs, [fd, ...rest, end]))()
    interceptor(fs.readlinkSync(`/proc/self/fd/${fd}`), proceed).then(result => done(null, result), done)
  })
  const restore = (): void => install(real)
  t.teardown(restore)
  return restore
}

/** A call that failed, as Node tells it. */
export function diskFailure(code: 'EIO' | 'ENOSPC'): Promise<never> {
  return Promise.reject(Object.assign(new Error(code), { code, syscall: 'intercepted' }))
}
