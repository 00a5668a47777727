/**
 * The body of a response, or a chunk of a stream. As JSON, bytes can take six times their size, so long ones stay bytes
 * and are converted piece by piece while the client reads.
 */
import { bufferOf } from '../../base/buffers.ts'
import { writeJson } from '../../base/text/json-text.ts'

/** A multiple of 3, so that the pieces of base64 need no padding. */
const pieceBytes = 3 * 2 ** 15

type Escape = (text: string) => string

/** Takes the place of a string in a response. */
export class LongText {
  readonly bytes: Uint8Array
  readonly #encoding: 'utf8' | 'base64'

  constructor (bytes: Uint8Array, encoding: 'utf8' | 'base64') {
    // A view would keep all of its batch in memory.
    this.bytes = bytes.length < bytes.buffer.byteLength / 2 ? Buffer.from(bytes) : bytes
    this.#encoding = encoding
  }

  *pieces (): Generator<string, void> {
    const { bytes } = this
    for (let [start, end] = [0, 0]; start < bytes.length; start = end) {
      end = this.#encoding === 'utf8' ? characterStart(bytes, start + pieceBytes) : start + pieceBytes
      yield bufferOf(bytes).toString(this.#encoding, start, end)
    }
  }
}

/** Moves a cut in UTF-8 back to the start of a character, so that both sides stay valid. */
export function characterStart (bytes: Uint8Array, at: number): number {
  while (at < bytes.length && (bytes[at]! & 0xc0) === 0x80) at--
  return at
}

const unchanged: Escape = text => text

export class Output {
  readonly #parts: Array<Buffer | { readonly text: LongText, readonly escape: Escape }> = []
  readonly #buffers = new Set<ArrayBufferLike>()
  #text = ''
  #bytes = 0

  /** The memory that it holds. A long text holds the whole buffer that its bytes are in. */
  get bytes (): number {
    return this.#bytes + this.#text.length
  }

  add (text: string | LongText, escape = unchanged): this {
    if (typeof text === 'string') {
      this.#text += escape(text)
      if (this.#text.length >= pieceBytes) this.#flush()
      return this
    }
    this.#flush()
    this.#parts.push({ text, escape })
    const { buffer } = text.bytes
    if (!this.#buffers.has(buffer)) this.#bytes += buffer.byteLength
    this.#buffers.add(buffer)
    return this
  }

  addJson (value: unknown, escape = unchanged): this {
    if (value instanceof LongText) {
      return this.add('"', escape).add(value, piece => escape(JSON.stringify(piece).slice(1, -1))).add('"', escape)
    }
    const isList = Array.isArray(value)
    // The items of a page are written one by one, so that no string holds the whole page.
    if (!isList && !hasLongText(value) && !Array.isArray((value as { items?: unknown } | null)?.items)) {
      return this.add(writeJson(value), escape)
    }
    const fields = Object.entries(value as object).filter(([, field]) => isList || field !== undefined)
    this.add(isList ? '[' : '{')
    for (const [index, [name, field]] of fields.entries()) {
      this.add((index === 0 ? '' : ',') + (isList ? '' : `${JSON.stringify(name)}:`), escape).addJson(field, escape)
    }
    return this.add(isList ? ']' : '}')
  }

  /** Yields the content, and lets go of each part as it does. */
  *chunks (): Generator<Buffer, void> {
    this.#flush()
    this.#buffers.clear()
    for (let part; (part = this.#parts.shift()) !== undefined;) {
      if (Buffer.isBuffer(part)) yield part
      else for (const piece of part.text.pieces()) yield Buffer.from(part.escape(piece))
    }
  }

  /** Returns a response's body. A short one is one buffer, which gives the response a Content-Length. */
  toBody (): Uint8Array | ReadableStream<Uint8Array> {
    return this.bytes > 2 ** 20 ? ReadableStream.from(this.chunks()) : Buffer.concat([...this.chunks()])
  }

  #flush (): void {
    if (this.#text === '') return
    const bytes = Buffer.from(this.#text)
    this.#parts.push(bytes)
    this.#bytes += bytes.length
    this.#text = ''
  }
}

const hasLongText = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && (value instanceof LongText || Object.values(value).some(hasLongText))
