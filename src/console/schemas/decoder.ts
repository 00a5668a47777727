/** Decodes the keys and values of one request or command, and limits how long it waits for the registry. */
import { systemClock } from '../../base/clock.ts'
import { isError } from '../../base/host/realms.ts'
import { beforeDeadline } from '../../client/deadlines.ts'
import { RegistryError, tooSlow } from './registry-client.ts'
import type { Registry, Wanted } from './registry.ts'
import { decodeFrame, type Decoding, jsonSchema, type Schema } from './schema.ts'
import { beginsAsJson, type Frame, type Part, prefixBytes, usualIdMax } from './wire.ts'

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
  /** By subject, because plain numbers as values say nothing about the keys. */
  readonly #falseIds = new Map<string, Error[]>()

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
    const wanted = { id, subject: `${this.#topic}-${part}`, isDoubtful }
    const known = this.#find(wanted)
    const found = 'then' in known ? await known : known
    if (!isError(found)) {
      const decoding = decodeFrame(found, frame, part)
      const { error, warning, reading } = decoding
      if (isDoubtful) return (error ?? warning) === undefined ? decoding : { doubt: error ?? warning }
      // Almost any bytes begin like some message. Plain numbers take a multiple of four bytes.
      const mayBeChance = warning !== undefined && (reading!.loss !== undefined || reading!.restBytes > 0) &&
        frame.payload === undefined && (prefixBytes + rest.length) % 4 === 0
      if (!mayBeChance || !isError(await this.#find({ ...wanted, isDoubtful: true }))) return decoding
      return { error: `the bytes do not fit schema ${id}: ${warning}`, schema: { id, format: found.format } }
    }
    if (isDoubtful && isMiss(found)) return part === 'value' && Number(id) >= usualIdMax ? {} : { doubt: found.message }
    // A JSON object or array is recognized without its schema.
    const plain = beginsAsJson(payload) ? decodeFrame(jsonSchema, frame, part) : undefined
    const outage = found instanceof RegistryError && found.problem !== 'notFound' ? found.problem : undefined
    return plain?.json === undefined ? { error: found.message, outage, schema: { id } } : plain
  }

  #find (wanted: Wanted): Schema | Error | Promise<Schema | Error> {
    const registry = this.#registry
    return isError(registry) ? registry : registry.known(wanted) ?? this.#lookUp(registry, wanted)
  }

  async #lookUp (registry: Registry, wanted: Wanted): Promise<Schema | Error> {
    const nowMs = systemClock.monotonicMs()
    if (nowMs >= this.#periodEndMs) {
      this.#periodEndMs = nowMs + periodFactor * this.#waitMs
      this.#waitLeftMs = this.#waitMs
      this.#falseIds.clear()
    }
    const falseIds = this.#falseIds.get(wanted.subject) ?? []
    if (wanted.isDoubtful && falseIds.length >= falseIdsMax) return falseIds.at(-1)!
    if (this.#waitLeftMs <= 0) return late
    const { startedMs, result } = registry.lookUp(wanted)
    const untilMs = Math.min(nowMs + this.#waitLeftMs, startedMs + this.#waitMs)
    if (untilMs <= nowMs) return late
    const found = await beforeDeadline(result, untilMs, late).catch(() => late)
    // A schema that arrives promptly uses up no time, so that a topic may have any number of them.
    const freeMs = isError(found) ? 0 : this.#waitMs / 4
    this.#waitLeftMs -= Math.max(0, systemClock.monotonicMs() - nowMs - freeMs)
    if (wanted.isDoubtful && isError(found)) this.#falseIds.set(wanted.subject, [...falseIds, found])
    return found
  }
}

const isMiss = (found: Schema | Error): boolean => found instanceof RegistryError && found.problem === 'notFound'
