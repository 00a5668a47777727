/**
 * Parses a command line from left to right by beanstalkd's rules. Numbers are read directly from the bytes, without a
 * string. The line's carriage return acts as a sentinel, so the loops need no bounds checks.
 */
const space = 32
const zero = 48
const uint32Max = 0xffff_ffff
const tubeBytesMax = 200

const isNameByte = new Uint8Array(256)
for (const byte of Buffer.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-+/;.$_()')) {
  isNameByte[byte] = 1
}

export class Line {
  #bytes: Uint8Array = new Uint8Array(0)
  #at = 0
  #end = 0

  /** Starts parsing `bytes[start..end)`, which must be followed by a carriage return. */
  reset (bytes: Uint8Array, start: number, end: number): this {
    this.#bytes = bytes
    this.#at = start
    this.#end = end
    return this
  }

  get isOver (): boolean {
    return this.#at === this.#end
  }

  /** The next byte, or the carriage return at the end of the line. */
  get next (): number {
    return this.#bytes[this.#at]!
  }

  get hasZero (): boolean {
    for (let i = this.#at; i < this.#end; i++) if (this.#bytes[i] === 0) return true
    return false
  }

  /** Advances past `word` if the line continues with it. */
  take (word: Uint8Array): boolean {
    const bytes = this.#bytes
    const at = this.#at
    for (let i = 0; i < word.length; i++) if (bytes[at + i] !== word[i]) return false
    this.#at = at + word.length
    return true
  }

  /** Returns the next number, or -1 if there is none or it exceeds a uint32. */
  uint32 (): number {
    const value = this.#number()
    return value > uint32Max ? -1 : value
  }

  /**
   * Returns the job id that ends the line. Returns 0 for an id too large for any job to have, and -1 if the text is not
   * a uint64 or does not end the line.
   */
  lastId (): number {
    const id = this.id()
    return this.isOver ? id : -1
  }

  /** Returns the next job id, 0 if it is too large for any job to have, or -1 if the text is not a uint64. */
  id (): number {
    const start = this.#at
    const value = this.#number()
    if (value <= Number.MAX_SAFE_INTEGER) return value
    return BigInt(this.#text(start, this.#at)) >= 1n << 64n ? -1 : 0
  }

  /** Returns the next number as a uint32 that ends the line, or -1. */
  lastUint32 (): number {
    const value = this.uint32()
    return this.isOver ? value : -1
  }

  /**
   * Parses a number as beanstalkd does, with C's `strtol` (63 bits) or `strtoul` (64 bits) cast to a signed 32-bit int.
   * Text after the number is ignored. Returns NaN on overflow, and undefined if there is no number.
   */
  looseInteger (bits: 63 | 64): number | undefined {
    const bytes = this.#bytes
    let at = this.#at
    while (bytes[at] === space || (bytes[at]! >= 9 && bytes[at]! <= 12)) at++
    const isNegative = bytes[at] === 45
    if (isNegative || bytes[at] === 43) at++
    if (!isDigit(bytes[at]!)) return undefined
    this.#at = at
    const value = this.#number()
    if (value <= Number.MAX_SAFE_INTEGER) return isNegative ? -value | 0 : value | 0
    const exact = BigInt(this.#text(at, this.#at))
    if (exact >= 1n << BigInt(bits)) return NaN
    return Number(BigInt.asIntN(32, isNegative ? -exact : exact))
  }

  /** Returns the rest of the line if it is a valid tube name. */
  lastTube (): string | undefined {
    const name = this.tube()
    return this.isOver ? name : undefined
  }

  /** Returns the tube name at the current position, or undefined if there is no valid one. */
  tube (): string | undefined {
    const start = this.#at
    while (isNameByte[this.#bytes[this.#at]!] === 1) this.#at++
    const size = this.#at - start
    return size === 0 || size > tubeBytesMax || this.#bytes[start] === 45 ? undefined : this.#text(start, this.#at)
  }

  skipSpaces (): void {
    while (this.#bytes[this.#at] === space) this.#at++
  }

  /** Returns the next number, or -1 if there is none. Above 2^53 the result is not exact. */
  #number (): number {
    this.skipSpaces()
    const bytes = this.#bytes
    let at = this.#at
    let byte = bytes[at]!
    if (!isDigit(byte)) return -1
    let value = 0
    do {
      value = value * 10 + byte - zero
      byte = bytes[++at]!
    } while (isDigit(byte))
    this.#at = at
    return value
  }

  #text (start: number, end: number): string {
    // Spreading the bytes would allocate an object for each of them.
    return Reflect.apply(String.fromCharCode, undefined, this.#bytes.subarray(start, end))
  }
}

const isDigit = (byte: number): boolean => byte >= zero && byte <= zero + 9
