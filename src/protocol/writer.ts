/**
 * Writes Kafka's primitive types into blocks of memory, many frames in a row, and takes large byte fields by reference.
 *
 * ```
 *   block 1                                  by reference       block 1 continues
 *  | length | header | fields ... | count | -> record bytes -> | tags | length | header | ...
 *  ^ patched at endFrame
 * ```
 * Bytes that {@link Writer.finish} has returned are never overwritten, unless {@link Writer.takeBack} reclaims them.
 * Later frames are written after them, and a full block is replaced rather than reused. A socket may therefore hold on
 * to the parts for any length of time.
 */
import { assert } from '../base/assert.ts'
import { stringBytesMax } from './reader.ts'

/** Values below this size are copied, which costs less than adding a buffer to the socket's vectored write. */
const spliceBytesMin = 1024
/** Blocks are small, because one response that a slow client has not read keeps its whole block in memory. */
const blockBytes = 16 * 1024
/** The length of a frame is an int32. This also bounds the byte strings and arrays inside the frame. */
const frameBytesMax = 0x7fffffff
/** The number of leading characters that an error quotes to identify a rejected string. */
const shownLength = 20

/** Caches the last UUID written, because consecutive responses usually name the same topic. */
let lastUuid = ''
const lastUuidBytes = new Uint8Array(16)
/** The value of each hex digit by its character code. Other characters map to a value above 0x0f. */
const hexDigits = Uint8Array.from(
  { length: 128 },
  (_, code) => '0123456789abcdef'.indexOf(String.fromCharCode(code).toLowerCase())
)

/** Whether a string that is too long for the protocol is rejected or truncated. */
export type LongText = 'reject' | 'cut'

export class Writer {
  readonly #blockBytes: number
  readonly #longText: LongText
  #block: Buffer
  /** The index in `#block` of the first byte that has not been added to `#parts` yet. */
  #start = 0
  #position = 0
  #parts: Uint8Array[] = []
  #partsBytes = 0
  /**
   * The location of the open frame's length prefix (block and index), and the byte count at which its content starts.
   */
  #frameBlock: Buffer
  #framePosition = -1
  #frameStart = 0
  /** Where in the block the current output starts, and (below) the output that {@link finish} last returned. */
  #runStart = 0
  #givenStart = 0
  #given: Uint8Array[] | undefined

  /**
   * @param bytes     the size of a block; a larger value gets a block of its own
   * @param longText  what to do with a string that is too long. A broker truncates it, because it must respond even if
   *   its error quotes a huge name. A client rejects it, because a truncated name is a different name.
   */
  constructor (bytes: number = blockBytes, longText: LongText = 'reject') {
    this.#blockBytes = bytes
    this.#longText = longText
    this.#block = Buffer.allocUnsafeSlow(bytes)
    this.#frameBlock = this.#block
  }

  /** The number of bytes written since the last {@link finish}. */
  get bytes (): number {
    return this.#partsBytes + this.#position - this.#start
  }

  /** Starts a frame and reserves space for its length. Frames do not nest. */
  beginFrame (): this {
    assert(this.#framePosition === -1, 'a frame is open')
    this.#reserve(4)
    this.#frameBlock = this.#block
    this.#framePosition = this.#position
    this.#position += 4
    this.#frameStart = this.bytes
    return this
  }

  /**
   * Fills in the length of the frame that {@link beginFrame} started.
   * @throws RangeError  the frame is too long for the protocol
   */
  endFrame (): this {
    assert(this.#framePosition !== -1, 'no frame is open')
    const bytes = this.bytes - this.#frameStart
    if (bytes > frameBytesMax) {
      throw new RangeError(`a message of ${bytes} bytes is too long: Kafka's protocol allows ${frameBytesMax}`)
    }
    this.#frameBlock.writeInt32BE(bytes, this.#framePosition)
    this.#framePosition = -1
    return this
  }

  /** Returns everything written since the last call, in buffers for one vectored write. The writer stays usable. */
  finish (): Uint8Array[] {
    assert(this.#framePosition === -1, 'a frame is open')
    this.#closePart()
    const parts = this.#parts
    this.#parts = []
    this.#partsBytes = 0
    this.#givenStart = this.#runStart
    this.#runStart = this.#position
    this.#given = parts
    return parts
  }

  /** Reclaims the memory of parts that have been sent, if they are the latest result of {@link finish}. */
  takeBack (parts: Uint8Array[]): void {
    if (parts !== this.#given) return
    assert(this.bytes === 0, 'nothing is being written')
    this.#position = this.#start = this.#runStart = this.#givenStart
  }

  int8 (value: number): void {
    this.#reserve(1)
    this.#block[this.#position++] = value
  }

  bool (value: boolean): void {
    this.int8(value ? 1 : 0)
  }

  int16 (value: number): void {
    this.#reserve(2)
    const block = this.#block
    const i = this.#position
    block[i] = value >> 8
    block[i + 1] = value
    this.#position = i + 2
  }

  uint16 (value: number): void {
    this.int16(value)
  }

  int32 (value: number): void {
    this.#reserve(4)
    const block = this.#block
    const i = this.#position
    block[i] = value >> 24
    block[i + 1] = value >> 16
    block[i + 2] = value >> 8
    block[i + 3] = value
    this.#position = i + 4
  }

  float64 (value: number): void {
    this.#reserve(8)
    this.#position = this.#block.writeDoubleBE(value, this.#position)
  }

  /** @param value  a safe integer */
  int64 (value: number): void {
    const low = value >>> 0
    this.int32((value - low) / 0x100000000)
    this.int32(low)
  }

  /** Like {@link int64}, but the largest and smallest safe integers are written as the largest and smallest int64. */
  saturatedInt64 (value: number): void {
    if (value >= Number.MAX_SAFE_INTEGER) {
      this.int32(0x7fffffff)
      this.int32(-1)
    } else if (value <= Number.MIN_SAFE_INTEGER) {
      this.int32(-0x80000000)
      this.int32(0)
    } else {
      this.int64(value)
    }
  }

  /** @param value  0 to 2^32 - 1 */
  uvarint (value: number): void {
    this.#reserve(5)
    let rest = value >>> 0
    while (rest >= 0x80) {
      this.#block[this.#position++] = rest | 0x80
      rest >>>= 7
    }
    this.#block[this.#position++] = rest
  }

  /** @param value  32 hex digits */
  uuid (value: string): void {
    if (value !== lastUuid) parseUuid(value)
    this.#reserve(16)
    this.#block.set(lastUuidBytes, this.#position)
    this.#position += 16
  }

  /** @throws RangeError  the string is too long for the protocol, and this writer does not truncate */
  string (value: string): void {
    const length = textBytes(value)
    if (length > stringBytesMax) return this.string(this.#cut(value, length))
    this.int16(length)
    this.#text(value, length)
  }

  nullableString (value: string | null): void {
    if (value === null) this.int16(-1)
    else this.string(value)
  }

  /** Has the same length limit as {@link string}. */
  compactString (value: string): void {
    const length = textBytes(value)
    if (length > stringBytesMax) return this.compactString(this.#cut(value, length))
    this.uvarint(length + 1)
    this.#text(value, length)
  }

  compactNullableString (value: string | null): void {
    if (value === null) this.uvarint(0)
    else this.compactString(value)
  }

  byteString (value: Uint8Array): void {
    this.int32(value.length)
    this.splice(value)
  }

  nullableByteString (value: Uint8Array | null): void {
    if (value === null) this.int32(-1)
    else this.byteString(value)
  }

  compactByteString (value: Uint8Array): void {
    this.uvarint(value.length + 1)
    this.splice(value)
  }

  compactNullableByteString (value: Uint8Array | null): void {
    if (value === null) this.uvarint(0)
    else this.compactByteString(value)
  }

  /** Writes the length of an array, or -1 for null. */
  count (value: number): void {
    this.int32(value)
  }

  compactCount (value: number): void {
    this.uvarint(value + 1)
  }

  /**
   * Writes one tagged field. Tagged fields are rare, so the value goes through a temporary writer to find its length.
   */
  tagged<T> (tag: number, value: T, write: (writer: Writer, value: T) => void): void {
    const side = new Writer(256, this.#longText)
    write(side, value)
    this.uvarint(tag)
    this.uvarint(side.bytes)
    for (const part of side.finish()) this.splice(part)
  }

  /**
   * Appends bytes. Small arrays are copied. Large ones are taken by reference, and must not change until the parts have
   * been sent. The writer uses only their `length`, so a broker may pass a large range of a file in their place.
   */
  splice (bytes: Uint8Array): void {
    if (bytes.length < spliceBytesMin) {
      this.#reserve(bytes.length)
      this.#block.set(bytes, this.#position)
      this.#position += bytes.length
      return
    }
    this.#closePart()
    this.#parts.push(bytes)
    this.#partsBytes += bytes.length
  }

  /** Ensures that `bytes` contiguous bytes are free, starting a new block if necessary. */
  #reserve (bytes: number): void {
    if (this.#position + bytes > this.#block.length) this.#nextBlock(bytes)
  }

  #nextBlock (bytes: number): void {
    this.#closePart()
    this.#block = Buffer.allocUnsafeSlow(Math.max(this.#blockBytes, bytes))
    this.#start = this.#position = this.#runStart = 0
  }

  #closePart (): void {
    if (this.#position === this.#start) return
    const part = this.#block.subarray(this.#start, this.#position)
    // Most output has one part, and a first `push` would allocate space for 17.
    if (this.#parts.length === 0) this.#parts = [part]
    else this.#parts.push(part)
    this.#partsBytes += this.#position - this.#start
    this.#start = this.#position
  }

  #cut (value: string, length: number): string {
    if (this.#longText === 'reject') {
      throw new RangeError(
        `"${
          value.slice(0, shownLength)
        }…" is too long: it has ${length} bytes, and Kafka's protocol allows ${stringBytesMax}`
      )
    }
    // With `stream: true`, the decoder drops a multi-byte character that the truncation has split.
    return new TextDecoder('utf-8', { ignoreBOM: true }).decode(Buffer.from(value).subarray(0, stringBytesMax), {
      stream: true
    })
  }

  #text (value: string, length: number): void {
    this.#reserve(length)
    const block = this.#block
    const start = this.#position
    if (length === value.length && length <= 64) {
      for (let i = 0; i < length; i++) block[start + i] = value.charCodeAt(i)
    } else {
      // TextEncoder.encodeInto is avoided: in Node 26 it drops the last character of some strings that fit exactly.
      block.write(value, start, length)
    }
    this.#position = start + length
  }
}

/** Returns the length of the string in UTF-8 bytes. */
function textBytes (value: string): number {
  const length = value.length
  if (length > 64) return Buffer.byteLength(value)
  for (let i = 0; i < length; i++) {
    if (value.charCodeAt(i) > 0x7f) return Buffer.byteLength(value)
  }
  return length
}

function parseUuid (value: string): void {
  let seen = value.length === 32 ? 0 : 0xff
  for (let i = 0; i < 16; i++) {
    const high = hexDigits[value.charCodeAt(2 * i)] ?? 0xff
    const low = hexDigits[value.charCodeAt(2 * i + 1)] ?? 0xff
    seen |= high | low
    lastUuidBytes[i] = high << 4 | low
  }
  assert(seen < 0x10, 'a UUID has 32 hex digits')
  lastUuid = value
}
