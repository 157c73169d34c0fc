/** The JSON Schemas (draft 7) of tags at work. No `$ref` is ever fetched. */
import { createContext, Script } from 'node:vm'
import type { FileSystem } from '@hopbine/client/index.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import { createTagSchema, listTagSchemas, TAG_CHARACTERS_MAX } from '@hopbine/common/protocol/datasets.ts'
import { Ajv, type ValidateFunction } from 'ajv'
import formats from 'ajv-formats'
import { complaintOf } from '../plugins/validation.ts'

/** A pattern may backtrack for years; only a script's time limit interrupts it. */
const CHECK_MS_MAX = 2000
const RUN_WORK = new Script('work()')
const workplace = createContext()
/** Compiled schemas that are kept; with one more, all are forgotten. */
const COMPILED_MAX = 256
const compiled = new Map<string, ValidateFunction>()
const metaSchemas = new Ajv({ logger: false })

/** For administrators. INVALID_ARGUMENT for what is no schema. */
export async function defineTagSchema(fs: FileSystem, name: string, schema: unknown): Promise<void> {
  const text = textOf(schema)
  validatorOf(text)
  await fs.call(createTagSchema, { name, schema: text })
}

/** The value as JSON. NOT_FOUND without a schema of that name, INVALID_ARGUMENT if it does not fit. */
export async function checkTag(fs: FileSystem, name: string, value: unknown): Promise<string> {
  const found = (await fs.call(listTagSchemas, {})).items.find(schema => schema.name === name)
  if (found === undefined) {
    throw new FsError('NOT_FOUND', `there is no tag ${name}: an administrator defines it`, {
      missing: 'tag-schema',
    })
  }
  const text = textOf(value)
  const validate = validatorOf(found.schema)
  workplace.work = () => validate(value)
  if (
    orInvalid('the value cannot be checked', () =>
      RUN_WORK.runInContext(workplace, { timeout: CHECK_MS_MAX }),
    )
  )
    return text
  throw new FsError('INVALID_ARGUMENT', complaintOf(name, validate.errors))
}

function validatorOf(text: string): ValidateFunction {
  const validate = compiled.get(text) ?? orInvalid('this is no JSON Schema of draft 7', () => compile(text))
  if (compiled.size >= COMPILED_MAX) compiled.clear()
  compiled.set(text, validate)
  return validate
}

function compile(text: string): ValidateFunction {
  const schema = JSON.parse(text)
  if (schema.$async) throw new Error('$async is not supported')
  if (!metaSchemas.validateSchema(schema)) throw new Error(complaintOf('schema', metaSchemas.errors))
  // An instance for each, so that no schema sees the `$id` of another.
  const ajv = new Ajv({
    strict: false,
    strictNumbers: true,
    validateSchema: false,
    inlineRefs: false,
    logger: false,
  })
  return formats.default(ajv).compile(schema)
}

function textOf(value: unknown): string {
  const text = orInvalid('it is nested too deeply', () => JSON.stringify(value ?? null))
  if (text.length <= TAG_CHARACTERS_MAX) return text
  throw new FsError('INVALID_ARGUMENT', `a tag or its schema has at most ${TAG_CHARACTERS_MAX} characters`)
}

function orInvalid<T>(what: string, work: () => T): T {
  try {
    return work()
  } catch (error) {
    throw new FsError('INVALID_ARGUMENT', `${what}: ${(error as Error).message}`, {}, { cause: error })
  }
}
