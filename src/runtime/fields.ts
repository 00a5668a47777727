/** For codecs of messages with texts and lists in them. */
import { readText, writeText } from '../base/text/short-text.ts'
import type { Memory } from './ring.ts'

/** What {@link Fields.putText} takes. */
export const textBytes = (text: string | null): number => 4 + (text === null ? 0 : Buffer.byteLength(text))

/** Fields one behind the other; a text has its length before it, -1 for null. */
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
    this.#bytes.set(bytes, this.#next(bytes.length))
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

  /** A view of the memory. */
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
