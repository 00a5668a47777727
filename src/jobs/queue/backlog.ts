/**
 * Holds back the puts for which the storage is not ready yet. A put in flight takes kilobytes of heap, and one that
 * waits here a tenth of that. Waiting calls start in their order, in *waves* that share one promise.
 *
 * ```
 *  put --> [ wave ] [ wave ] [ wave ] --> in flight, up to `inFlightCostMax` --> settled
 *   +--> refused, if the heap would fill
 * ```
 */
import { getHeapStatistics } from 'node:v8'
import { systemClock } from '../../base/clock.ts'
import { waitingBytesMax } from '../../client/admission.ts'
import { RingMQError } from '../../client/errors/error.ts'
import type { Label } from './call-order.ts'
import type { NewJob } from '../storage/storage.ts'

interface Load {
  /** About how much heap the puts take while they are in flight. */
  cost: number
  /** The size of their bodies, which lie outside the heap. */
  bytes: number
}

interface Wave extends Load {
  readonly start: PromiseWithResolvers<void>
  /** When its last call was made. */
  joinedMs: number
  isStarting: boolean
  /** The jobs that its calls name by id. */
  readonly ids: Set<number>
}

/** Measured: a put in flight takes at least 4,900 bytes, and each further job of a batch about 250. */
const [callCost, jobCost] = [3800, 290]
/** This is enough for 4,000 single puts, or for five of the largest batches. */
const inFlightCostMax = 4000 * (callCost + jobCost)
const waveCostMax = inFlightCostMax / 4
/** Jobs with larger bodies reach the limit of bytes before they can fill the heap. */
const smallBodyBytes = 4096

/**
 * The cost of the waiting puts of all queues. It may reach the size of the heap: a put is refused only if the heap
 * could not hold it in flight, while most of the heap stays free for the callers' promises.
 */
export const waiting = { cost: 0, costMax: getHeapStatistics().heap_size_limit }

export class Backlog {
  /** Oldest first. */
  readonly #waves: Wave[] = []
  #inFlightCost = 0
  /** The bodies of the puts that wait or are in flight. */
  #bytes = 0
  /** When a put last succeeded while others were waiting. */
  #storedMs = 0
  /** A loop may make millions of calls before the first can settle, so they share their error. */
  #refusal: Promise<never> | undefined

  get isEmpty (): boolean {
    return this.#waves.length === 0
  }

  /** Whether any put waits or is in flight. */
  get hasPuts (): boolean {
    return this.#inFlightCost > 0 || !this.isEmpty
  }

  /** Starts a put now or later, or rejects with TOO_MANY_WAITING. `start` must end with {@link leave}. */
  enter<T> (jobs: readonly NewJob[], start: () => Promise<T>): Promise<T> {
    const { cost, bytes } = loadOf(jobs)
    const mustWait = !this.isEmpty || !this.#hasRoom(cost)
    if (this.#bytes > 0 && this.#bytes + bytes > waitingBytesMax) return this.#refuse()
    if (mustWait && waiting.cost + cost > waiting.costMax) return this.#refuse()
    this.#bytes += bytes
    if (mustWait) {
      const packs = jobs.length > 1 && bytes < jobs.length * smallBodyBytes
      return this.#join(cost, bytes).start.promise.then(packs ? withPackedBodies(jobs, start) : start)
    }
    this.#inFlightCost += cost
    return start()
  }

  /** Starts another call after the puts that are waiting now, and before later ones. */
  follow<T> (labels: readonly Label[], start: () => Promise<T>): Promise<T> {
    const wave = this.#join(0, 0)
    for (const label of labels) if (typeof label === 'number') wave.ids.add(label)
    return wave.start.promise.then(start)
  }

  /** Whether a waiting call names one of the jobs among these labels. */
  hasCallAbout (labels: readonly Label[]): boolean {
    return labels.some(label => typeof label === 'number' && this.#waves.some(({ ids }) => ids.has(label)))
  }

  /** Records that a put has settled, with this error if it has failed. */
  leave (jobs: readonly NewJob[], startMs: number, error?: unknown): void {
    const { cost, bytes } = loadOf(jobs)
    this.#inFlightCost -= cost
    this.#bytes -= bytes
    this.#refusal = undefined
    if (this.isEmpty) return
    const nowMs = systemClock.monotonicMs()
    if (error === undefined) this.#storedMs = nowMs
    else if (error instanceof RingMQError && error.code === 'UNAVAILABLE') this.#fail(error, (startMs + nowMs) / 2)
    this.#advance()
  }

  #hasRoom (cost: number): boolean {
    return this.#inFlightCost === 0 || this.#inFlightCost + cost <= inFlightCostMax
  }

  #join (cost: number, bytes: number): Wave {
    let wave = this.#waves.at(-1)
    if (wave === undefined || wave.isStarting || wave.cost + cost > waveCostMax) {
      wave = { cost: 0, bytes: 0, start: Promise.withResolvers(), joinedMs: 0, isStarting: false, ids: new Set() }
      this.#waves.push(wave)
    }
    wave.cost += cost
    wave.bytes += bytes
    wave.joinedMs = systemClock.monotonicMs()
    waiting.cost += cost
    return wave
  }

  #advance (): void {
    const [wave] = this.#waves
    if (wave === undefined || wave.isStarting || !this.#hasRoom(wave.cost)) return
    wave.isStarting = true
    waiting.cost -= wave.cost
    this.#inFlightCost += wave.cost
    wave.start.resolve()
    // The wave stays until its calls have started, so that no new call overtakes them.
    wave.start.promise.then(() => {
      this.#waves.shift()
      this.#advance()
    })
  }

  /** Fails the calls that have waited through most of an outage, as call-order.ts does, or timeouts would add up. */
  #fail (cause: RingMQError, halfTimeMs: number): void {
    if (this.#storedMs >= halfTimeMs) return
    const first = this.#waves[0]!.isStarting ? 1 : 0
    const end = this.#waves.findLastIndex(({ joinedMs }) => joinedMs <= halfTimeMs) + 1
    for (const { cost, bytes, start } of this.#waves.splice(first, end - first)) {
      waiting.cost -= cost
      this.#bytes -= bytes
      const message = `the call was not sent, because an earlier put has failed: ${cause.message}`
      start.reject(new RingMQError('UNAVAILABLE', message, { canRetry: true, cause }))
    }
  }

  #refuse (): Promise<never> {
    this.#refusal ??= Promise.reject(
      new RingMQError('TOO_MANY_WAITING', 'too many puts are waiting for the storage: await some of them first', {
        canRetry: true
      })
    )
    // Each call needs a promise of its own, or one handler would hide all unhandled rejections.
    return this.#refusal.then()
  }
}

/** A `Buffer` takes most of a waiting job's heap, so the jobs share one until the returned function starts them. */
function withPackedBodies<T> (jobs: ReadonlyArray<{ body: Buffer }>, start: () => T): () => T {
  const bodies = Buffer.concat(jobs.map(({ body }) => body))
  const lengths = Uint32Array.from(jobs, ({ body }) => body.length)
  for (const job of jobs) job.body = bodies
  return () => {
    let at = 0
    // A storage may keep a body, which must not keep the others in memory.
    for (const [index, job] of jobs.entries()) job.body = Buffer.from(bodies.subarray(at, at += lengths[index]!))
    return start()
  }
}

function loadOf (jobs: readonly NewJob[]): Load {
  const load = { cost: callCost, bytes: 0 }
  for (const { body, uniqueId = '', debounceId = '', key = '' } of jobs) {
    load.cost += jobCost + uniqueId.length + debounceId.length + key.length
    load.bytes += body.length
  }
  return load
}
