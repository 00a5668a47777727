/**
 * Builds the codec for a message between threads from one list of its fields, so that size, writer and reader always
 * agree. Fields are encoded in the list's order. The bytes never leave the process, so a list may change freely.
 *
 * Each codec is compiled to functions of its own. One shared function that walked the lists would see messages of every
 * shape, which makes V8's property accesses slow.
 */
import type { Message } from '../base/effect.ts'
import type { MessageCodec } from './codec.ts'
import { Fields, textBytes } from './fields.ts'

/** Generates the code for one field type. `value` is an expression; the code may use `fields`, a {@link Fields}. */
interface FieldType<T> {
  /** Returns statements that add the value's size to the variable `size`. */
  readonly size: (value: string) => string
  readonly write: (value: string) => string
  /** An expression that reads the next value. */
  readonly read: string
  /** Never set. It lets the compiler check that the type can encode every value of its field. */
  readonly accepts?: (value: T) => void
}

type Layout<T> = { readonly [Name in keyof T & string]: FieldType<T[Name]> }

const plain = <T>(put: keyof Fields, get: keyof Fields, size: (value: string) => string | number): FieldType<T> => ({
  size: value => `size += ${size(value)};`,
  write: value => `fields.${put}(${value});`,
  read: `fields.${get}()`
})

export const int32 = plain<number>('putInt32', 'int32', () => 4)
export const uint32 = plain<number>('putInt32', 'uint32', () => 4)
export const float64 = plain<number>('putFloat64', 'float64', () => 8)
export const text = plain<string | null>('putText', 'text', value => `textBytes(${value})`)
/** A byte array field. The receiver gets a view into the ring buffer, which is valid only inside its `receive`. */
export const bytes = plain<Uint8Array>('putBytes', 'bytes', value => `4 + ${value}.length`)

/** A boolean field. A value of undefined is decoded as false. */
export const flag: FieldType<boolean | undefined> = {
  size: int32.size,
  write: value => int32.write(`${value} ? 1 : 0`),
  read: `${int32.read} === 1`
}

export const oneOf = <const Names extends readonly string[]>(...names: Names): FieldType<Names[number]> => ({
  size: int32.size,
  write: value => int32.write(`${names.map((name, i) => `${value} === '${name}' ? ${i} : `).join('')}-1`),
  read: `(index = ${int32.read}, ${names.map((name, i) => `index === ${i} ? '${name}' : `).join('')}undefined)`
})

const constant = (read: string): FieldType<unknown> => ({ size: () => '', write: () => '', read })

/** Encodes a value with the field type `yes` if `condition` holds, else with `no`. A leading flag says which. */
const either = <T>(
  condition: (value: string) => string,
  yes: FieldType<never>,
  no: FieldType<never>
): FieldType<T> => ({
  size: value => `${flag.size(value)} if (${condition(value)}) { ${yes.size(value)} } else { ${no.size(value)} }`,
  write: value => `if (${condition(value)}) { ${int32.write('1')} ${yes.write(value)} }
    else { ${int32.write('0')} ${no.write(value)} }`,
  read: `${flag.read} ? ${yes.read} : ${no.read}`
})

/** @param isPresent generates the code that tests whether to send a value; an unsent value arrives as undefined */
export const optional = <T>(type: FieldType<T>, isPresent = (value: string) => `${value} != null`) =>
  either<T | undefined>(isPresent, type, constant('undefined'))

export const list = <T>(item: FieldType<T>): FieldType<readonly T[]> => ({
  size: value => int32.size(value) + forEach(value, item.size),
  write: value => int32.write(`${value}.length`) + forEach(value, item.write),
  read: `fields.list(() => ${item.read})`
})

/** Generates a loop over a list. It is wrapped in a block, so that nested loops can use the same variable names. */
const forEach = (items: string, statements: (item: string) => string): string =>
  `{ const items = ${items}; for (const item of items) { ${statements('item')} } }`

export const pair = <A, B>(first: FieldType<A>, second: FieldType<B>): FieldType<readonly [A, B]> => ({
  size: value => first.size(`${value}[0]`) + second.size(`${value}[1]`),
  write: value => first.write(`${value}[0]`) + second.write(`${value}[1]`),
  read: `[${first.read}, ${second.read}]`
})

export function struct<T> (layout: Layout<T>): FieldType<T> {
  const entries = Object.entries<FieldType<never>>(layout)
  return {
    size: value => entries.map(([name, type]) => type.size(`${value}.${name}`)).join('\n'),
    write: value => entries.map(([name, type]) => type.write(`${value}.${name}`)).join('\n'),
    read: `({ ${entries.map(([name, type]) => `${name}: ${type.read}`).join(', ')} })`
  }
}

/** Like {@link struct}, but if an object has none of the `rare` fields, they are neither encoded nor decoded. */
export function sparseStruct<T, Rare extends keyof T> (usual: Layout<Omit<T, Rare>>, rare: Layout<Pick<T, Rare>>) {
  const hasRare = (value: string) => Object.keys(rare).map(name => `${value}.${name} !== undefined`).join(' || ')
  return either<T>(hasRare, struct<object>({ ...usual, ...rare }), struct<object>(usual))
}

export const request = { replyTo: uint32, correlation: uint32 }
export const reply = { correlation: uint32, errorCode: int32 }

export function codec<M extends Message> (
  kind: M['kind'],
  code: number,
  layout: Layout<Omit<M, 'kind'>>
): MessageCodec {
  // `kind` is not encoded, because the type code in the frame's header already identifies it.
  const { size, write, read } = struct<Message>({ kind: constant(`'${kind}'`), ...layout })
  const source = `'use strict'; return {
    size (message) { let size = 0; ${size('message')} return size },
    write (message, memory, offset) { const fields = new Fields(memory, offset); ${write('message')} },
    read (memory, offset) { const fields = new Fields(memory, offset); let index; return ${read} }
  }\n//# sourceURL=ringmq:${kind}`
  // eslint-disable-next-line no-new-func
  return { kind, code, ...new Function('Fields', 'textBytes', source)(Fields, textBytes) }
}
