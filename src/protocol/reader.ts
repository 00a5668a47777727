/**
 * Reads Kafka's primitive types from untrusted bytes. Every length is checked against the remaining input before
 * anything is allocated or read, so malformed input can only cause a {@link ProtocolError}.
 *
 * Strings are decoded. Byte fields are views of the input, and are valid as long as the input is.
 */
import { readText } from '../base/text/short-text.ts'
import { ProtocolError } from './protocol-error.ts'

/**
 * The maximum number of array elements in one frame. An empty topic takes three bytes on the wire and about 150 in
 * memory, so without this bound even a well-formed frame could take fifty times its size.
 */
const elementsMax = 500_000

/**
 * A request's weight stands for what decoding, authorizing and answering it costs, which its bytes do not tell: records
 * cost little, and each name or partition costs much. Each array, element, UUID, string and byte string weighs this
 * much, and a string also weighs its bytes.
 */
const itemWeight = 64
/**
 * V8 hashes a string of over 16,383 characters by its length alone, so a map of such names takes quadratic time. A
 * string that is longer than this weighs eight times its bytes, which keeps such strings few.
 */
const hashedBytesMax = 16_000

/**
 * The non-compact encoding stores a string's length in an int16. Compact strings have the same limit, so that any
 * string read in one encoding can be written in the other.
 */
export const stringBytesMax = 0x7fff

/** The size of the UUID cache, a power of two. The same ids recur in every request, so their hex strings are reused. */
const internSlots = 1024
const uuids: (string | undefined)[] = new Array(internSlots).fill(undefined)
/** Each cached UUID of `uuids` as four 32-bit integers, in the same order. */
const uuidWords = new Int32Array(internSlots * 4)

const noBytes = new Uint8Array(0)

export class Reader {
  bytes: Uint8Array
  /** The index in `bytes` of the next byte to read. */
  position: number
  /** The exclusive end of the frame in `bytes`. */
  end: number
  /** The weight of what has been read since {@link reset}; see {@link itemWeight}. */
  weight = 0
  weightMax = Infinity
  #elementsLeft: number

  /** @param elementsLeft  the maximum number of array elements in the frame */
  constructor (bytes: Uint8Array = noBytes, start = 0, end: number = bytes.length, elementsLeft = elementsMax) {
    this.bytes = bytes
    this.position = start
    this.end = end
    this.#elementsLeft = elementsLeft
  }

  /** Points the reader at other bytes, so that one reader serves every frame of a thread. */
  reset (bytes: Uint8Array, start: number, end: number, weightMax = Infinity): this {
    this.bytes = bytes
    this.position = start
    this.end = end
    this.weight = 0
    this.weightMax = weightMax
    this.#elementsLeft = elementsMax
    return this
  }

  get remaining (): number {
    return this.end - this.position
  }

  /** @throws ProtocolError  bytes are left over: sender and reader disagree on the layout */
  expectEnd (): void {
    if (this.position !== this.end) throw new ProtocolError(`${this.end - this.position} bytes follow the message`)
  }

  /** Moves past `count` bytes and returns where they start. */
  #take (count: number): number {
    const start = this.position
    if (count > this.end - start) this.#truncated(count)
    this.position = start + count
    return start
  }

  #truncated (count: number): never {
    throw new ProtocolError(`${count} bytes wanted, ${this.end - this.position} left`)
  }

  int8 (): number {
    const i = this.#take(1)
    return this.bytes[i]! << 24 >> 24
  }

  bool (): boolean {
    const i = this.#take(1)
    return this.bytes[i] !== 0
  }

  int16 (): number {
    const i = this.#take(2)
    const b = this.bytes
    return (b[i]! << 24 | b[i + 1]! << 16) >> 16
  }

  uint16 (): number {
    return this.int16() & 0xffff
  }

  int32 (): number {
    const i = this.#take(4)
    const b = this.bytes
    return b[i]! << 24 | b[i + 1]! << 16 | b[i + 2]! << 8 | b[i + 3]!
  }

  float64 (): number {
    const i = this.#take(8)
    return new DataView(this.bytes.buffer, this.bytes.byteOffset + i, 8).getFloat64(0)
  }

  /** @throws ProtocolError  the value is not a safe integer; no counter or timestamp reaches 2^53 */
  int64 (): number {
    const high = this.int32()
    const low = this.int32() >>> 0
    // A high word of -2^21 is safe except with a low word of 0, which gives exactly -2^53.
    if (high >= 0x200000 || high < -0x200000 || (high === -0x200000 && low === 0)) {
      throw new ProtocolError('an int64 is not a safe integer')
    }
    return high * 0x100000000 + low
  }

  /**
   * Reads an int64 and clamps it to the safe integers. It serves values that users choose freely, such as "the largest
   * timestamp".
   */
  saturatedInt64 (): number {
    const high = this.int32()
    const low = this.int32() >>> 0
    if (high >= 0x200000) return Number.MAX_SAFE_INTEGER
    if (high < -0x200000 || (high === -0x200000 && low === 0)) return Number.MIN_SAFE_INTEGER
    return high * 0x100000000 + low
  }

  /** Reads an unsigned LEB128 number of at most 32 bits. */
  uvarint (): number {
    let i = this.position
    const b = this.bytes
    const first = i < this.end ? b[i]! : this.#truncated(1)
    if (first < 0x80) {
      this.position = i + 1
      return first
    }
    let value = first & 0x7f
    for (let scale = 0x80; scale <= 0x10000000; scale *= 0x80) {
      if (++i >= this.end) this.#truncated(i + 1 - this.position)
      const byte = b[i]!
      value += (byte & 0x7f) * scale
      if (byte < 0x80) {
        if (value > 0xffffffff) break
        this.position = i + 1
        return value
      }
    }
    throw new ProtocolError('a varint has more than 32 bits')
  }

  /** Reads 16 bytes as 32 lower-case hex digits. */
  uuid (): string {
    this.#weigh(itemWeight)
    const i = this.#take(16)
    const b = this.bytes
    const w0 = b[i]! << 24 | b[i + 1]! << 16 | b[i + 2]! << 8 | b[i + 3]!
    const w1 = b[i + 4]! << 24 | b[i + 5]! << 16 | b[i + 6]! << 8 | b[i + 7]!
    const w2 = b[i + 8]! << 24 | b[i + 9]! << 16 | b[i + 10]! << 8 | b[i + 11]!
    const w3 = b[i + 12]! << 24 | b[i + 13]! << 16 | b[i + 14]! << 8 | b[i + 15]!
    const slot = (w0 ^ w1 ^ w2 ^ w3) & (internSlots - 1)
    const known = uuids[slot]
    if (
      known !== undefined && uuidWords[slot * 4] === w0 && uuidWords[slot * 4 + 1] === w1 &&
      uuidWords[slot * 4 + 2] === w2 && uuidWords[slot * 4 + 3] === w3
    ) return known
    const text = hexWord(w0) + hexWord(w1) + hexWord(w2) + hexWord(w3)
    uuids[slot] = text
    uuidWords[slot * 4] = w0
    uuidWords[slot * 4 + 1] = w1
    uuidWords[slot * 4 + 2] = w2
    uuidWords[slot * 4 + 3] = w3
    return text
  }

  string (): string {
    return this.#text(lengthOf(this.int16(), 'string'))
  }

  nullableString (): string | null {
    const length = this.int16()
    return length === -1 ? null : this.#text(lengthOf(length, 'string'))
  }

  compactString (): string {
    return this.#text(lengthOf(this.uvarint() - 1, 'string'))
  }

  compactNullableString (): string | null {
    const length = this.uvarint() - 1
    return length === -1 ? null : this.#text(length)
  }

  byteString (): Uint8Array {
    return this.#view(lengthOf(this.int32(), 'byte string'))
  }

  nullableByteString (): Uint8Array | null {
    const length = this.int32()
    return length === -1 ? null : this.#view(lengthOf(length, 'byte string'))
  }

  compactByteString (): Uint8Array {
    return this.#view(lengthOf(this.uvarint() - 1, 'byte string'))
  }

  compactNullableByteString (): Uint8Array | null {
    const length = this.uvarint() - 1
    return length === -1 ? null : this.#view(length)
  }

  /** Reads the length of an array whose elements each take at least `elementBytesMin` bytes. */
  count (elementBytesMin: number): number {
    return this.#elements(lengthOf(this.int32(), 'array'), elementBytesMin)
  }

  /** Like {@link count}, but returns -1 for null. */
  nullableCount (elementBytesMin: number): number {
    const count = this.int32()
    return count === -1 ? -1 : this.#elements(lengthOf(count, 'array'), elementBytesMin)
  }

  compactCount (elementBytesMin: number): number {
    return this.#elements(lengthOf(this.uvarint() - 1, 'array'), elementBytesMin)
  }

  compactNullableCount (elementBytesMin: number): number {
    const count = this.uvarint() - 1
    return count === -1 ? -1 : this.#elements(count, elementBytesMin)
  }

  skipTags (): void {
    let last = -1
    for (let left = this.uvarint(); left > 0; left--) {
      last = this.tag(last)
      this.#take(this.uvarint())
    }
  }

  /** Reads the next tag of a section. Tags must ascend. */
  tag (last: number): number {
    const tag = this.uvarint()
    if (tag <= last) throw new ProtocolError(`tag ${tag} after tag ${last}`)
    return tag
  }

  /** Reads the length of a tagged field, and returns the exclusive end of its value. */
  taggedEnd (): number {
    const bytes = this.uvarint()
    if (bytes > this.remaining) this.#truncated(bytes)
    return this.position + bytes
  }

  /** @throws ProtocolError  the value just read does not end at `end` */
  expectTaggedEnd (end: number): void {
    if (this.position !== end) throw new ProtocolError('a tagged field does not match its declared length')
  }

  skipTo (end: number): void {
    this.position = end
  }

  #elements (count: number, elementBytesMin: number): number {
    if (count * elementBytesMin > this.end - this.position) {
      throw new ProtocolError(`an array of ${count} elements in ${this.remaining} bytes`)
    }
    this.#elementsLeft -= count
    if (this.#elementsLeft < 0) throw new ProtocolError(`more than ${elementsMax} array elements in one frame`)
    this.#weigh(itemWeight * (1 + count))
    return count
  }

  #view (length: number): Uint8Array {
    this.#weigh(itemWeight)
    const start = this.#take(length)
    return this.bytes.subarray(start, start + length)
  }

  #text (length: number): string {
    if (length > stringBytesMax) throw new ProtocolError(`a string of ${length} bytes`)
    const text = readText(this.bytes, this.#take(length), length)
    this.#weigh(length <= itemWeight ? itemWeight + length : weightOfLong(text, length))
    return text
  }

  #weigh (weight: number): void {
    this.weight += weight
    if (this.weight > this.weightMax) {
      throw new ProtocolError(`its lists and names weigh more than ${this.weightMax} bytes; split the request`)
    }
  }
}

function weightOfLong (text: string, bytes: number): number {
  // One character beyond Latin-1 doubles the memory of a whole string.
  return itemWeight + bytes * (bytes > hashedBytesMax ? 8 : /[\u0100-\uffff]/.test(text) ? 2 : 1)
}

function lengthOf (length: number, what: string): number {
  if (length < 0) throw new ProtocolError(`a length of ${length} for a ${what}`)
  return length
}

function hexWord (word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0')
}
