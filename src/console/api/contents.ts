/** Shows the messages of one request. A key or value that names a schema gets its decoded form beside its bytes. */
import { setImmediate } from 'node:timers/promises'
import { systemClock } from '../../base/clock.ts'
import type { Decoder } from '../schemas/decoder.ts'
import type { Decoding } from '../schemas/schema.ts'
import { type Content, frameOf, type Part } from '../schemas/wire.ts'
import type { RouteContext } from '../route-context.ts'
import { maybeCollectGarbage } from '../memory-pool.ts'
import { pageBytesMax, showBytes, type Showing } from './bytes.ts'
import type { Payload } from './schemas/common.ts'

/** After running for this long, a request yields to the event loop so that others can run. */
const sliceMs = 10
/** Decoded messages can be far larger than their bytes, which bound a page. */
const decodedBytesMax = 16 * 2 ** 20

export class Contents {
  readonly decodes: boolean
  readonly #context: RouteContext
  readonly #topic: string
  readonly #showing: Showing
  readonly #waitMs: number
  #decoder: Decoder | undefined
  #decodedBytes = 0
  #sliceEndMs = 0

  /** @param waitMs  how long the request waits for the registry before it shows only bytes */
  constructor (
    context: RouteContext,
    topic: string,
    showing: Partial<Showing> & { readonly decode?: boolean },
    waitMs = 2000
  ) {
    this.decodes = showing.decode !== false
    this.#context = context
    this.#topic = topic
    this.#showing = { as: 'text', ...showing }
    this.#waitMs = waitMs
  }

  /** Returns undefined for a key or value without a schema. */
  async decode (content: Content, part: Part): Promise<Decoding | undefined> {
    const frame = this.decodes ? frameOf(content, part) : undefined
    if (frame === undefined) return undefined
    if (frame.rest.length > decodedBytesMax) return { error: 'the message is too large to decode' }
    await this.maybeYield()
    this.#decoder ??= (await import('./registry.ts')).openDecoder(this.#context, this.#topic, this.#waitMs)
    return await this.#decoder.decode(frame, part)
  }

  async maybeYield (): Promise<void> {
    if (systemClock.monotonicMs() < this.#sliceEndMs) return
    await setImmediate()
    maybeCollectGarbage()
    this.#context.signal.throwIfAborted()
    this.#sliceEndMs = systemClock.monotonicMs() + sliceMs
  }

  async show (content: Content) {
    const { as, truncate = Infinity } = this.#showing
    const payload = async (part: Part): Promise<Payload | null> => {
      const bytes = content[part] && showBytes(content[part], { as, truncate })
      if (frameOf(content, part) === undefined) return bytes
      return { ...bytes!, ...await this.#showDecoded(content, part, truncate) }
    }
    // As strings, thousands of long headers would fill the heap.
    let left = pageBytesMax
    const header = (bytes: Uint8Array): Payload =>
      showBytes(bytes, { as, truncate }, (left -= Math.min(bytes.length, truncate)) < 0)
    return {
      key: await payload('key'),
      value: await payload('value'),
      headers: content.headers.map(({ key, value }) => ({ name: key, value: value && header(value) }))
    }
  }

  /** Stops counting what was shown so far, because a stream has sent it, or the caller bounds it. */
  release (): void {
    this.#decodedBytes = 0
  }

  async #showDecoded (content: Content, part: Part, truncate: number): Promise<Partial<Payload>> {
    if (this.#decodedBytes >= decodedBytesMax) {
      return { decodeError: 'the response is too large; ask for fewer messages' }
    }
    const { json, error, schema, rest, warning } = await this.decode(content, part) ?? {}
    if (json === undefined) return { schema, decodeError: error }
    const decoded = showBytes(Buffer.from(json), { as: this.#showing.as === 'json' ? 'json' : 'text', truncate })
    this.#decodedBytes += Math.min(decoded.size, truncate)
    return { schema, decoded, rest, decodeWarning: warning }
  }
}
