/** A decoded message. It is printed as JSON, but keeps what a search needs to compare its fields by value. */
import type { ValueType } from './value-types.ts'

/** Objects are maps, which keep the order of their keys and accept `__proto__`. Numbers are finite. */
export type Decoded = null | boolean | number | bigint | string | Typed | Decoded[] | Map<string, Decoded>

/** A value that has several spellings, such as a time. */
export class Typed<Value = unknown> {
  readonly type: ValueType<Value>
  readonly value: Value
  readonly shown: Decoded

  constructor (type: ValueType<Value>, value: Value, shown = value as Decoded) {
    this.type = type
    this.value = value
    this.shown = shown
  }
}

export const shownOf = <Other>(value: Typed | Other): Decoded | Other => value instanceof Typed ? value.shown : value

/** The value of a union under the name of its branch, which a search need not mention. */
export class Branch extends Map<string, Decoded> {
  get value (): Decoded {
    return this.values().next().value!
  }
}

/** What is known of a value that could not be read in full. A search cannot judge the rest. */
export class Incomplete extends Map<string, Decoded> {
  readonly reason: string

  constructor (reason: string, known: Iterable<readonly [string, Decoded]>) {
    super(known)
    this.reason = reason
  }
}

export interface Reading {
  readonly json: string
  /** Absent for JSON Schema, where `json` says everything. */
  readonly value?: Decoded
  /** Describes the first part that could not be read. */
  readonly flaw?: string | undefined
  /** The same, but without the strings that have only lost some letters. */
  readonly loss?: string | undefined
  /** The number of bytes that follow the message. */
  readonly restBytes: number
}
