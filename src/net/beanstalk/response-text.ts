/** The unsent responses of one client: text and job bodies, back to back in one buffer. */

const line = (text: string): Uint8Array => Buffer.from(`${text}\r\n`)

/** The responses without parameters. */
export const responses = {
  badFormat: line('BAD_FORMAT'),
  deadlineSoon: line('DEADLINE_SOON'),
  draining: line('DRAINING'),
  expectedCrlf: line('EXPECTED_CRLF'),
  internalError: line('INTERNAL_ERROR'),
  jobTooBig: line('JOB_TOO_BIG'),
  notFound: line('NOT_FOUND'),
  notIgnored: line('NOT_IGNORED'),
  notPermitted: line('NOT_PERMITTED'),
  outOfMemory: line('OUT_OF_MEMORY'),
  timedOut: line('TIMED_OUT'),
  unknownCommand: line('UNKNOWN_COMMAND')
} as const

/** The first words of the responses that contain numbers. */
export const words = {
  found: Buffer.from('FOUND '),
  inserted: Buffer.from('INSERTED '),
  kicked: Buffer.from('KICKED '),
  reserved: Buffer.from('RESERVED ')
} as const

const bytesMin = 256
/** A buffer larger than this is dropped after the write, so that large responses do not pin memory. */
const keptBytesMax = 4096
const nothing = Buffer.alloc(0)

export class ResponseText {
  #bytes = nothing
  #end = 0

  get size (): number {
    return this.#end
  }

  bytes (bytes: Uint8Array): this {
    this.#reserve(bytes.length)
    this.#bytes.set(bytes, this.#end)
    this.#end += bytes.length
    return this
  }

  /** @param value  a non-negative integer */
  number (value: number): this {
    this.#reserve(20)
    let rest = value
    let end = this.#end + 1
    while (rest >= 10) {
      rest = Math.floor(rest / 10)
      end++
    }
    this.#end = end
    rest = value
    do {
      const tenth = Math.floor(rest / 10)
      this.#bytes[--end] = 48 + rest - 10 * tenth
      rest = tenth
    } while (rest > 0)
    return this
  }

  space (): this {
    this.#reserve(1)
    this.#bytes[this.#end++] = 32
    return this
  }

  end (): this {
    this.#reserve(2)
    this.#bytes[this.#end++] = 13
    this.#bytes[this.#end++] = 10
    return this
  }

  /** Writes `<word> <id> <bytes>` and the body of a job. */
  job (word: Uint8Array, id: number, body: Uint8Array): this {
    // Without room for the numbers and line ends, the last two bytes would double the buffer.
    this.#reserve(body.length + 64)
    return this.bytes(word).number(id).space().number(body.length).end().bytes(body).end()
  }

  /** Returns the contents and empties the buffer. The result is valid until the next write. */
  take (): Buffer {
    const taken = this.#bytes.subarray(0, this.#end)
    this.#end = 0
    return taken
  }

  /**
   * Called after the result of {@link take} was written to the socket. The buffer is reused, unless the socket still
   * holds it or it is large.
   */
  taken (hasLeft: boolean): void {
    if (!hasLeft || this.#bytes.length > keptBytesMax) this.#bytes = nothing
  }

  #reserve (bytes: number): void {
    const wanted = this.#end + bytes
    if (wanted <= this.#bytes.length) return
    const larger = Buffer.allocUnsafe(Math.max(bytesMin, wanted, 2 * this.#end))
    larger.set(this.#bytes.subarray(0, this.#end))
    this.#bytes = larger
  }
}
