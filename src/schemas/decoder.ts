/** Decodes the keys and values of one request or command, and limits how long it waits for the registry. */
import { systemClock } from '../base/clock.ts'
import { isError } from '../base/host/realms.ts'
import { beforeDeadline } from '../client/deadlines.ts'
import { RegistryError, tooSlow } from './registry-client.ts'
import type { Registry, Wanted } from './registry.ts'
import { decodeFrame, type Decoding, jsonSchema, type Schema } from './schema.ts'
import { beginsAsJson, type Frame, type Part } from './wire.ts'

/** After this many doubtful ids have failed in a period, the bytes are evidently something else, such as numbers. */
const falseIdsMax = 5
/** A stream waits for a failing registry for at most a fifth of its time. */
const periodFactor = 5

const late = new RegistryError(tooSlow)

export class Decoder {
  readonly #registry: Registry | RegistryError
  readonly #topic: string
  readonly #waitMs: number
  #waitLeftMs = 0
  #periodEndMs = 0
  #falseIds: Error[] = []

  /** @param registry  the registry, or advice on how to name one */
  constructor (registry: Registry | string, topic: string, waitMs: number) {
    this.#registry = typeof registry === 'string' ? new RegistryError(`is not set; ${registry}`, 'notFound') : registry
    this.#topic = topic
    this.#waitMs = waitMs
  }

  async decode (frame: Frame, part: Part): Promise<Decoding> {
    const { id, rest, payload = rest, isDoubtful = false, foreign } = frame
    if (foreign !== undefined) {
      const reason = `the bytes seem to be in ${foreign}'s own format, which is not supported`
      return isDoubtful ? { doubt: reason } : { error: reason }
    }
    const registry = this.#registry
    const wanted = { id, subject: `${this.#topic}-${part}`, isDoubtful }
    const found = isError(registry) ? registry : registry.known(wanted) ?? await this.#lookUp(registry, wanted)
    if (!isError(found)) {
      const decoding = decodeFrame(found, frame)
      return isDoubtful && decoding.error !== undefined ? { doubt: decoding.error } : decoding
    }
    if (isDoubtful && isMiss(found)) return { doubt: found.message }
    // A JSON object or array is recognized without its schema.
    const plain = beginsAsJson(payload) ? decodeFrame(jsonSchema, frame) : undefined
    const outage = found instanceof RegistryError && found.problem !== 'notFound' ? found.problem : undefined
    return plain?.json === undefined ? { error: found.message, outage, schema: { id } } : plain
  }

  async #lookUp (registry: Registry, wanted: Wanted): Promise<Schema | Error> {
    const nowMs = systemClock.monotonicMs()
    if (nowMs >= this.#periodEndMs) {
      this.#periodEndMs = nowMs + periodFactor * this.#waitMs
      this.#waitLeftMs = this.#waitMs
      this.#falseIds = []
    }
    if (wanted.isDoubtful && this.#falseIds.length >= falseIdsMax) return this.#falseIds.at(-1)!
    if (this.#waitLeftMs <= 0) return late
    const { startedMs, result } = registry.lookUp(wanted)
    const untilMs = Math.min(nowMs + this.#waitLeftMs, startedMs + this.#waitMs)
    if (untilMs <= nowMs) return late
    const found = await beforeDeadline(result, untilMs, late).catch(() => late)
    // A schema that arrives promptly uses up no time, so that a topic may have any number of them.
    const freeMs = isError(found) ? 0 : this.#waitMs / 4
    this.#waitLeftMs -= Math.max(0, systemClock.monotonicMs() - nowMs - freeMs)
    if (wanted.isDoubtful && isError(found)) this.#falseIds.push(found)
    return found
  }
}

const isMiss = (found: Schema | Error): boolean => found instanceof RegistryError && found.problem === 'notFound'
