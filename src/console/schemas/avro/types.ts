/** A parsed Avro schema. Recursive types form cycles. */
import type { Decoded } from '../values/decoded.ts'
import { isJsonObject, type Walk } from '../values/walk.ts'

export type JsonKind = 'null' | 'boolean' | 'number' | 'string' | 'array' | 'object'

/** Converts between the JSON form of an underlying type and a form that people can read. */
export interface LogicalType {
  readonly json: JsonKind
  show(underlying: Decoded, walk: Walk): Decoded
  parse(typed: unknown, walk: Walk): unknown
}

export const primitives = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const

interface Common {
  /** The full name of a named type, and the kind of any other. It identifies the branch of a union. */
  readonly name: string
  readonly logical?: LogicalType | undefined
}

export interface Field {
  readonly type: AvroType
  /** The default as the schema writes it, or undefined. */
  readonly default: unknown
}

export interface RecordType extends Common {
  readonly kind: 'record'
  readonly fields: ReadonlyMap<string, Field>
}

export interface UnionType extends Common {
  readonly kind: 'union'
  readonly branches: readonly AvroType[]
  /** The index of each branch by its full name, and by its short name if that is unique. */
  readonly byName: Map<string, number>
  /** The indexes of the branches that are printed as each kind of JSON. */
  readonly byJson: Map<JsonKind, number[]>
}

export type AvroType =
  RecordType |
  UnionType |
  Common & { readonly kind: typeof primitives[number] } |
  Common & { readonly kind: 'array' | 'map', readonly items: AvroType } |
  Common & { readonly kind: 'fixed', readonly size: number } |
  Common & { readonly kind: 'enum', readonly symbols: string[], readonly indexes: ReadonlyMap<string, number> }

export function jsonKindOfType ({ kind, logical }: AvroType): JsonKind {
  if (logical !== undefined) return logical.json
  if (kind === 'null' || kind === 'boolean' || kind === 'array') return kind
  if (kind === 'record' || kind === 'map') return 'object'
  return kind === 'int' || kind === 'long' || kind === 'float' || kind === 'double' ? 'number' : 'string'
}

/** Classifies a decoded or a parsed value. */
export function jsonKindOf (value: unknown): JsonKind {
  const kind = typeof value
  if (kind === 'string' || kind === 'boolean') return kind
  return value === null ? 'null' : Array.isArray(value) ? 'array' : isJsonObject(value) ? 'object' : 'number'
}
