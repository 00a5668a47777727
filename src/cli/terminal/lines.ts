/** Splits a stream of bytes into lines at each \n. Nothing is decoded, and all other bytes are kept, including \r. */
export class LineSplitter {
  readonly #lineBytesMax: number
  /** The chunks of a line whose \n has not arrived yet. */
  #begun: Buffer[] = []
  #begunBytes = 0
  #count = 0

  constructor (lineBytesMax: number) {
    this.#lineBytesMax = lineBytesMax
  }

  /**
   * Yields each line that ends in `chunk`, without its \n. The lines are views, valid only while `chunk` is.
   * @throws RangeError  a line is too long
   */
  *lines (chunk: Buffer): Generator<Buffer> {
    let at = 0
    for (let end = chunk.indexOf(10); end !== -1; end = chunk.indexOf(10, at)) {
      this.#checkLength(this.#begunBytes + end - at)
      yield this.#begunBytes === 0 ? chunk.subarray(at, end) : this.#complete(chunk.subarray(at, end))
      at = end + 1
      this.#count++
    }
    if (at === chunk.length) return
    this.#begun.push(chunk.subarray(at))
    this.#begunBytes += chunk.length - at
    this.#checkLength(this.#begunBytes)
  }

  /** Returns the bytes after the last \n, or undefined if the input ended with a \n. */
  last (): Buffer | undefined {
    return this.#begunBytes === 0 ? undefined : this.#complete(Buffer.alloc(0))
  }

  #checkLength (bytes: number): void {
    if (bytes <= this.#lineBytesMax) return
    throw new RangeError(`line ${this.#count + 1} is longer than ${this.#lineBytesMax} bytes`)
  }

  #complete (end: Buffer): Buffer {
    const line = Buffer.concat([...this.#begun, end])
    this.#begun = []
    this.#begunBytes = 0
    return line
  }
}
