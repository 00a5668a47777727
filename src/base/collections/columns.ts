/**
 * Resizes the typed arrays of tables that may hold most of a broker's memory. A large array has pages of its own, which
 * take memory only once they are written, and return to the system without a garbage collection. Doubling it therefore
 * costs only address space, even if the tables of all partitions double together.
 */
import { untouchedBuffer } from '../buffers.ts'

export type Column = Uint8Array | Uint16Array | Uint32Array | Float64Array

/** Smaller arrays come from malloc, because a process may have only some 65,000 mappings. */
export const mappedBytesMin = 64 * 1024
/** At most this much of an array exists twice while it is resized. */
const stepBytes = 1 << 20

export const columnBuffer = (bytes: number): ArrayBuffer =>
  bytes < mappedBytesMin ? new ArrayBuffer(bytes) : untouchedBuffer(bytes)

/** Returns the next capacity of a full table. Small ones take small steps, because their unused part takes memory. */
export const grownLength = (length: number): number => length < mappedBytesMin ? Math.ceil(1.25 * length) : 2 * length

/**
 * Returns an array of another length that begins with the first `used` elements of `from`, as far as they fit. `from`
 * must span its buffer, and neither it nor its views may be used afterwards.
 */
export function resized<T extends Column> (from: T, length: number, used = from.length): T {
  const [source, target] = [from.buffer as ArrayBuffer, columnBuffer(length * from.BYTES_PER_ELEMENT)]
  const keptBytes = Math.min(used, length) * from.BYTES_PER_ELEMENT
  for (let end = source.byteLength; end > 0; end -= stepBytes) {
    const start = Math.max(0, end - stepBytes)
    const bytes = Math.min(end, keptBytes) - start
    if (bytes > 0) new Uint8Array(target).set(new Uint8Array(source, start, bytes), start)
    if (source.resizable) source.resize(start)
  }
  return new (from.constructor as new(buffer: ArrayBuffer, start: number, length: number) => T)(target, 0, length)
}

/**
 * Stores values from index `at` on, and returns the column. A column may begin with a narrow type, and is replaced by
 * one of the values' type when one of them does not fit. Only its first `used` elements are kept then.
 */
export function withValues (column: Column, at: number, values: Column, used: number): Column {
  column.set(values, at)
  if (column.constructor === values.constructor) return column
  let fitting = 0
  while (fitting < values.length && column[at + fitting] === values[fitting]) fitting++
  if (fitting === values.length) return column
  const wide = resized(values.slice(0, 0), column.length)
  wide.set(column.subarray(0, used))
  wide.set(values, at)
  resized(column, 0)
  return wide
}
