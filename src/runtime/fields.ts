/** Helpers for the codecs of messages that contain strings and lists. */
import { copyBytes } from '../base/copy-bytes.ts'
import { readText, writeText } from '../base/text/short-text.ts'
import type { Memory } from './rings/ring.ts'

/** Returns the number of bytes that {@link Fields.putText} writes. */
export const textBytes = (text: string | null): number => 4 + (text === null ? 0 : Buffer.byteLength(text))

/** Reads or writes consecutive fields. A string is prefixed with its length, which is -1 for null. */
export class Fields {
  readonly #bytes: Uint8Array
  readonly #view: DataView
  #at: number

  constructor ({ bytes, view }: Memory, at: number) {
    this.#bytes = bytes
    this.#view = view
    this.#at = at
  }

  #next (bytes: number): number {
    return (this.#at += bytes) - bytes
  }

  putInt32 (value: number): void {
    this.#view.setInt32(this.#next(4), value, true)
  }
  putFloat64 (value: number): void {
    this.#view.setFloat64(this.#next(8), value, true)
  }

  putText (text: string | null): void {
    const at = this.#next(4)
    if (text !== null) this.#at = writeText(text, this.#bytes, this.#at)
    this.#view.setInt32(at, text === null ? -1 : this.#at - at - 4, true)
  }

  putBytes (bytes: Uint8Array): void {
    this.putInt32(bytes.length)
    copyBytes(bytes, this.#bytes, this.#next(bytes.length))
  }

  uint32 (): number {
    return this.#view.getUint32(this.#next(4), true)
  }
  int32 (): number {
    return this.#view.getInt32(this.#next(4), true)
  }
  float64 (): number {
    return this.#view.getFloat64(this.#next(8), true)
  }

  text (): string | null {
    const length = this.int32()
    return length < 0 ? null : readText(this.#bytes, this.#next(length), length)
  }

  /** Returns a view of the memory, not a copy. */
  bytes (): Uint8Array {
    const length = this.int32()
    const start = this.#next(length)
    return this.#bytes.subarray(start, start + length)
  }

  list<T> (read: () => T): T[] {
    const items: T[] = []
    for (let left = this.int32(); left > 0; left--) items.push(read())
    return items
  }
}
