/**
 * Schemas at work. Bodies are taken as they are: nothing is coerced and no field is dropped in silence.
 * Answers hold only the fields of their schema. Each is compiled at first use, which keeps the start short.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import { Ajv, type ErrorObject, type ValidateFunction } from 'ajv'
import compileSerializer from 'fast-json-stringify'
import type { App } from '../services.ts'

export function validation(app: App): void {
  const options = { useDefaults: true, strict: false, strictNumbers: true, validateSchema: false }
  const forBodies = new Ajv(options)
  const forText = new Ajv({ ...options, coerceTypes: 'array' })
  app.setValidatorCompiler<object>(({ schema, httpPart = 'request' }) => {
    let validate: ValidateFunction | undefined
    return data => {
      const isBody = httpPart === 'body'
      validate ??= (isBody ? forBodies : forText).compile(schema)
      // Coercion lets "Infinity" by as an integer; a second look, at the number, does not.
      if (validate(data) && (isBody || validate(data))) return true
      return { error: new FsError('INVALID_ARGUMENT', complaintOf(httpPart, validate.errors)) }
    }
  })
  app.setSerializerCompiler<object>(({ schema }) => {
    let serialize: ((data: unknown) => string) | undefined
    return data => {
      serialize ??= compileSerializer(schema)
      return serialize(data)
    }
  })
  // A form on another site can send this type without asking first.
  app.removeContentTypeParser('text/plain')
}

/** The first thing that is wrong, in words; never the value, which may be a secret. */
export function complaintOf(subject: string, errors: readonly ErrorObject[] | null | undefined): string {
  const [error] = errors ?? []
  if (error === undefined) return `${subject} is not valid`
  const where = subject + error.instancePath.replaceAll('/', '.')
  if (error.keyword === 'additionalProperties')
    return `${where} has no field ${error.params.additionalProperty}`
  if (error.keyword === 'enum') return `${where} must be one of ${error.params.allowedValues.join(', ')}`
  return `${where} ${error.message}`
}
