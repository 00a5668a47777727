/** Splits a stream of bytes into lines at each \n. Nothing is decoded, and all other bytes are kept, including \r. */

export interface Line {
  readonly bytes: Buffer
  /** Its place in the input, from 1. */
  readonly number: number
}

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
   * Returns each line that ends in `chunk`, without its \n. The lines are views, valid only while `chunk` is.
   * @throws RangeError  a line is too long
   */
  lines (chunk: Buffer): Line[] {
    const lines: Line[] = []
    let at = 0
    for (let end = chunk.indexOf(10); end !== -1; end = chunk.indexOf(10, at)) {
      this.#checkLength(this.#begunBytes + end - at)
      const bytes = this.#begunBytes === 0 ? chunk.subarray(at, end) : this.#complete(chunk.subarray(at, end))
      lines.push({ bytes, number: ++this.#count })
      at = end + 1
    }
    if (at < chunk.length) this.#begun.push(chunk.subarray(at))
    this.#begunBytes += chunk.length - at
    this.#checkLength(this.#begunBytes)
    return lines
  }

  /** Returns the line after the last \n, unless the input ended with a \n. */
  last (): Line[] {
    return this.#begunBytes === 0 ? [] : this.lines(Buffer.from('\n'))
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
