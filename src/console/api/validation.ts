/** Validates a part of a request. Every refusal begins with the path of its field, such as `body.to.ago: `. */
import * as v from 'valibot'
import { replacementOf } from '../../base/text/removed-names.ts'
import { invalid } from './problem.ts'

/** What can be read from any of valibot's schemas. */
export interface Typed {
  readonly type: string
  readonly wrapped?: Typed
  readonly default?: unknown
  readonly item?: Typed
  readonly entries?: Readonly<Record<string, Typed>>
  /** The schema of a record's values. */
  readonly value?: Typed
  readonly options?: readonly Typed[]
}

export const unwrapped = (schema: Typed): Typed => schema.wrapped === undefined ? schema : unwrapped(schema.wrapped)

export function fieldOf ({ entries = {}, value }: Typed, name: string): Typed | undefined {
  return Object.hasOwn(entries, name) ? entries[name] : value
}

/** @throws Refusal */
export function validated<S extends v.GenericSchema> (place: string, schema: S, given: unknown): v.InferOutput<S> {
  return parsed(place, schema, adapted(place, schema, given))
}

function parsed (place: string, schema: Typed, value: unknown): unknown {
  const config = { abortEarly: true, message: issueText }
  const { success, output, issues } = v.safeParse(schema as v.GenericSchema, value, config)
  if (success) return output
  const path = issues[0].path?.map(({ key }) => String(key)) ?? []
  throw invalid(`${[place, ...path].join('.')}: ${issues[0].message}${replacementHint(schema, path)}`)
}

/** valibot silently leaves these names out of a record. */
const droppedNames = ['__proto__', 'prototype', 'constructor']

/** Reads JSON as other languages write it: PHP has `[]` for an empty object, and many have null for an unset field. */
function adapted (place: string, declared: Typed | undefined, value: unknown): unknown {
  if (declared === undefined || typeof value !== 'object' || value === null) return value
  const schema = unwrapped(declared)
  if (schema.type === 'union') {
    const option = optionFor(schema, value)
    const chosen = adapted(place, option, value)
    // The error of a union would not say which field is wrong.
    if (option !== undefined) parsed(place, option, chosen)
    return chosen
  }
  if (Array.isArray(value) && schema.type === 'array') {
    return value.map((item, index) => adapted(`${place}.${index}`, schema.item, item))
  }
  if (schema.entries === undefined && schema.type !== 'record') return value
  // valibot would take a list for an object whose fields are numbered.
  if (Array.isArray(value) && value.length > 0) throw invalid(`${place}: expected an object, not a list`)
  const fields: Record<string, unknown> = {}
  for (const [name, given] of Object.entries(value)) {
    if (droppedNames.includes(name)) throw invalid(`${place}.${name}: this name is not allowed`)
    const field = fieldOf(schema, name)
    if (given !== null || !isUnsetByNull(field)) fields[name] = adapted(`${place}.${name}`, field, given)
  }
  return fields
}

/** A missing list without a default means "all", whereas Go writes null for a list with nothing in it. */
const isUnsetByNull = (field: Typed | undefined): boolean =>
  field?.type === 'optional' && !v.is(field as v.GenericSchema, null) &&
  (field.wrapped!.type !== 'array' || field.default !== undefined)

/** Returns the first alternative that has the shape of the list or object. */
function optionFor (schema: Typed, value: object): Typed | undefined {
  if (schema.type === 'union') return schema.options!.map(option => optionFor(option, value)).find(Boolean)
  if (Array.isArray(value)) return schema.type === 'array' ? schema : undefined
  const names = Object.keys(value)
  return names.length > 0 && names.every(name => fieldOf(schema, name) !== undefined) ? schema : undefined
}

/** Names the replacement if the path leads to a field that was removed. */
function replacementHint (schema: Typed | undefined, [key, ...rest]: readonly string[]): string {
  if (schema === undefined || key === undefined) return ''
  const { item, entries = {} } = unwrapped(schema)
  if (Object.hasOwn(entries, key) || item !== undefined) return replacementHint(item ?? entries[key], rest)
  const replacement = replacementOf(key, Object.keys(entries))
  return replacement === undefined ? '' : `; did you mean ${replacement}?`
}

/** Describes a validation error. Unlike valibot, it never quotes the value, which may be a password or huge. */
function issueText ({ kind, type, expected, received }: v.BaseIssue<unknown>): string {
  if (expected === 'never') return 'there is no such field'
  if (received === 'undefined') return 'it is missing'
  if (type === 'integer') return 'expected a whole number'
  return kind === 'validation' && type.endsWith('_length') ? `expected a length ${expected}` : `expected ${expected}`
}
