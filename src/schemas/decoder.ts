/** Decodes the keys and values of one request or command, and limits how long it waits for the registry. */
import { systemClock } from '../base/clock.ts'
import { isError } from '../base/host/realms.ts'
import { beforeDeadline } from '../client/deadlines.ts'
import { RegistryError, tooSlow } from './registry-client.ts'
import type { Registry } from './registry.ts'
import { decodeFrame, type Decoding, jsonSchema, type Schema } from './schema.ts'
import type { Frame } from './wire.ts'

/** After this many doubtful ids that the registry lacks, the bytes are evidently something else, such as numbers. */
const falseIdsMax = 5
/** A stream waits for a failing registry for at most a fifth of its time. */
const periodFactor = 5

const late = new RegistryError(tooSlow)
const noSchema = new RegistryError('has no such schema', 'notFound')

export class Decoder {
  readonly #registry: Registry | RegistryError
  readonly #waitMs: number
  #waitLeftMs = 0
  #periodEndMs = 0
  #falseIds = 0

  /** @param registry  the registry, or advice on how to name one */
  constructor (registry: Registry | string, waitMs: number) {
    this.#registry = typeof registry === 'string' ? new RegistryError(`is not set; ${registry}`, 'notFound') : registry
    this.#waitMs = waitMs
  }

  /** Returns undefined if the bytes turn out to have no schema. */
  async decode (frame: Frame): Promise<Decoding | undefined> {
    const { id, rest, payload = rest, isDoubtful = false } = frame
    const registry = this.#registry
    const found = isError(registry) ? registry : registry.known(id) ?? await this.#lookUp(registry, frame)
    if (!isError(found)) {
      const decoding = decodeFrame(found, frame)
      return isDoubtful && decoding.json === undefined ? undefined : decoding
    }
    if (isDoubtful && isMiss(found)) return undefined
    // A JSON object or array is recognized without its schema.
    const plain = payload[0] === 0x7b || payload[0] === 0x5b ? decodeFrame(jsonSchema, frame) : undefined
    return plain?.json === undefined ? { error: found.message, schema: { id } } : plain
  }

  async #lookUp (registry: Registry, { id, isDoubtful = false }: Frame): Promise<Schema | Error> {
    if (isDoubtful && this.#falseIds >= falseIdsMax) return noSchema
    const nowMs = systemClock.monotonicMs()
    if (nowMs >= this.#periodEndMs) {
      this.#periodEndMs = nowMs + periodFactor * this.#waitMs
      this.#waitLeftMs = this.#waitMs
    }
    if (this.#waitLeftMs <= 0) return late
    const { startedMs, result } = registry.lookUp(id)
    const untilMs = Math.min(nowMs + this.#waitLeftMs, startedMs + this.#waitMs)
    if (untilMs <= nowMs) return late
    const found = await beforeDeadline(result, untilMs, late).catch(() => late)
    // A schema that arrives promptly uses up no time, so that a topic may have any number of them.
    const freeMs = isError(found) ? 0 : this.#waitMs / 4
    this.#waitLeftMs -= Math.max(0, systemClock.monotonicMs() - nowMs - freeMs)
    if (isDoubtful && isMiss(found)) this.#falseIds++
    return found
  }
}

const isMiss = (found: Schema | Error): boolean => found instanceof RegistryError && found.problem === 'notFound'
