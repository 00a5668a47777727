/** Encodes the headers of one record, without the header count, in a buffer that is reused for each record. */
import type { RecordHeader } from '../../protocol/record/records.ts'
import { varintLength, writeVarint } from '../../protocol/record/varint.ts'
import type { Bytes, RawMessage } from '../arguments.ts'
import { storedDelays } from './stored-delays.ts'

/** A consumed message has the last value of a repeated header in `headers`, and all values in `repeatedHeaders`. */
export interface WithHeaders extends Pick<RawMessage, 'headers'> {
  readonly repeatedHeaders?: Readonly<Record<string, ReadonlyArray<Bytes | null>>> | undefined
}

const bytesMin = 512

export class HeaderBlock {
  #bytes = Buffer.allocUnsafeSlow(bytesMin)
  #length = 0
  #count = 0

  get count (): number {
    return this.#count
  }

  get length (): number {
    return this.#length
  }

  /** The encoded headers. The view is valid until the next {@link clear}. */
  get bytes (): Uint8Array {
    return this.#bytes.subarray(0, this.#length)
  }

  clear (): void {
    this.#length = this.#count = 0
  }

  /** Replaces the content with the headers of a message. */
  fill ({ headers, repeatedHeaders }: WithHeaders): this {
    this.clear()
    if (headers === undefined) return this
    for (const name in headers) {
      const given = headers[name]!
      if (typeof given === 'object' && storedDelays.has(given)) continue
      const all = repeatedHeaders?.[name]
      // A forwarded message may have several values for a header. Send them all, unless the program changed the header.
      const value = Array.isArray(all) && all.at(-1) === given ? all : given
      if (Array.isArray(value)) { for (const each of value) this.add(name, each) }
      else this.add(name, value as Bytes | null)
    }
    return this
  }

  /** Replaces the content with the headers of a decoded record. */
  fillFrom (headers: readonly RecordHeader[]): this {
    this.clear()
    for (const { key, value } of headers) this.add(key, value)
    return this
  }

  add (name: string, value: string | Uint8Array | null): void {
    this.#text(name)
    if (typeof value === 'string') this.#text(value)
    else {
      const length = value?.length ?? -1
      this.#ensureCapacity(varintLength(length) + Math.max(length, 0))
      this.#length = writeVarint(length, this.#bytes, this.#length)
      if (value !== null) this.#bytes.set(value, this.#length)
      this.#length += Math.max(length, 0)
    }
    this.#count++
  }

  #text (text: string): void {
    const length = Buffer.byteLength(text)
    this.#ensureCapacity(varintLength(length) + length)
    this.#length = writeVarint(length, this.#bytes, this.#length)
    this.#length += this.#bytes.write(text, this.#length)
  }

  #ensureCapacity (bytes: number): void {
    if (this.#length + bytes <= this.#bytes.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(this.#length + bytes, 2 * this.#bytes.length))
    larger.set(this.#bytes.subarray(0, this.#length))
    this.#bytes = larger
  }
}
