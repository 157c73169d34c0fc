/** The reference part of docs/api.md, from the OpenAPI document. */

interface Schema {
  readonly title?: string
  readonly enum?: readonly string[]
  readonly items?: Schema
  readonly required?: readonly string[]
  readonly properties?: Readonly<Record<string, Schema>>
}

interface Body {
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>
}

export interface Operation {
  readonly operationId: string
  readonly tags: readonly string[]
  readonly summary: string
  readonly description: string
  readonly parameters?: readonly { readonly name: string; readonly in: string; readonly required?: boolean }[]
  readonly requestBody?: Body
  readonly responses: Readonly<Record<string, Body>>
}

export interface ApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>
}

/** Schemas with a title, gathered as they are met. */
type Types = Map<string, Schema>

export function operationsOf({ paths }: ApiDocument): (Operation & { method: string; path: string })[] {
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      ...operation,
      method: method.toUpperCase(),
      path,
    })),
  )
}

export function referenceOf(document: ApiDocument): string {
  const types: Types = new Map()
  const lines: string[] = []
  for (const [tag, operations] of Map.groupBy(operationsOf(document), ({ tags }) => tags[0])) {
    lines.push(
      '',
      `### ${tag}`,
      '',
      '| Request | What it does | Takes | Answers |',
      '| --- | --- | --- | --- |',
    )
    for (const {
      method,
      path,
      summary,
      description,
      parameters = [],
      requestBody,
      responses,
    } of operations) {
      const named = parameters
        .filter(each => each.in !== 'path')
        .map(each => `\`${each.name}${each.in === 'header' ? ':' : '='}\`${each.required ? '' : '?'}`)
      const takes = [...named, ...bodiesOf(requestBody, types)].join(' ')
      const [status, answer] = Object.entries(responses)[0] ?? []
      const answers = [status, ...bodiesOf(answer, types)].join(' ')
      lines.push(`| \`${method} ${path}\` | ${summary}. ${description} | ${takes} | ${answers} |`)
    }
  }
  lines.push('', '## Types', '')
  for (const [title, schema] of types) lines.push(`- **${title}**: \`${fieldsOf(schema, types)}\``)
  return `${lines.join('\n')}\n`
}

function bodiesOf(body: Body | undefined, types: Types): string[] {
  return Object.entries(body?.content ?? {}).map(
    ([type, { schema }]) => `\`${type === 'application/json' ? shapeOf(schema, types) : type}\``,
  )
}

/** Empty for a plain value. */
function shapeOf(schema: Schema, types: Types): string {
  if (schema.title !== undefined) {
    types.set(schema.title, schema)
    return schema.title
  }
  if (schema.items !== undefined) return `[${shapeOf(schema.items, types)}]`
  return schema.properties === undefined ? (schema.enum?.join('/') ?? '') : fieldsOf(schema, types)
}

function fieldsOf({ properties = {}, required = [] }: Schema, types: Types): string {
  const fields = Object.entries(properties).map(([name, schema]) => {
    const shape = shapeOf(schema, types)
    return `${name}${required.includes(name) ? '' : '?'}${shape && `: ${shape}`}`
  })
  return `{${fields.join(', ')}}`
}
