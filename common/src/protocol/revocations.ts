/**
 * How datanodes learn that rights have ended. A person's capability to read carries the epoch in which it was
 * given; each change of rights begins a new epoch and voids older ones for the projects concerned, whose
 * readers then ask the namenode again.
 */
import { int, list, record, u32, type ValueOf } from '../wire/codec.ts'
import { type Method, method } from './method.ts'

/**
 * Epoch of capabilities that only expire: those of operators, and those for writing a new block, which
 * becomes part of a file only if its writer still has the right then.
 */
export const LASTING_EPOCH = 0xffff_ffff

export const validEpochs = record({
  /** The present one. */
  epoch: u32,
  /** Lowest that is valid for anybody. */
  epochMin: u32,
  /** Projects in use for which it is higher. */
  projects: list(record({ projectId: int, epochMin: u32 })),
})
export type ValidEpochs = ValueOf<typeof validEpochs>

/** Says which epoch a datanode enforces, and is answered as soon as the present one is another. */
export const watchEpochs = method(470, 'watchEpochs', 'session', 2, record({ epoch: u32 }), validEpochs)

export const REVOCATION_METHODS: readonly Method<unknown, unknown>[] = [watchEpochs]
