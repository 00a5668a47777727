/**
 * Picks jobs by their fairness keys and within their topics' limits, for storages that read jobs synchronously. The
 * ready jobs of one key form a "lane". Jobs without a key share the lane of the empty key. A storage hides the lane of
 * a key that is held or has used up its rate.
 */
import { BoundedMap } from '../../base/collections/bounded.ts'
import { Heap, type HeapItem, isBefore } from '../../base/collections/heap.ts'
import {
  admittedStarts,
  forgetStart,
  nextStartMs,
  type Rate,
  type RecentStarts,
  recordStarts,
  windowOf
} from '../../base/rate-window.ts'
import { keyRateOf } from '../../protocol/domain/key-rate.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { limitedTopicsMax } from './bounds.ts'
import { stallErrors } from '../../protocol/domain/job-stalls.ts'
import type { Outcome } from './storage.ts'
import type { StoredLimits } from './storage-features.ts'

export interface Lane {
  readonly key: string
  /** The priority of the next ready job with this fairness key. */
  readonly priority: number
  /** The key's round-robin position: a sequence number from when it was added, or last had a job reserved. */
  readonly served: number
}

/** The view of a topic that `claimFairly` needs to pick jobs and reserve them. */
export interface FairTopic {
  readonly limits: StoredLimits
  /** How many jobs the topic's rate limit allows to start now. */
  readonly tokens: number
  /** The number of reserved jobs for each fairness key that has any. */
  readonly reserved: ReadonlyMap<string, number>
  /** Yields the fairness keys with ready jobs: the empty key, then the others by priority and round-robin order. */
  lanes(): Iterable<Lane>
  /** Returns the next ready job of a fairness key, with its priority as the rank. */
  head(key: string): HeapItem | undefined
  /** Reserves the job that `head` returned, and moves its key to the back of the round-robin order. */
  reserve(id: number, key: string): void
}

/** Reserves up to `count` jobs. @returns how many it took from each topic */
export function claimFairly (topics: readonly FairTopic[], count: number): number[] {
  const pickers = topics.map(topic => new Picker(topic, count))
  for (let left = count; left > 0; left--) {
    let best: Picker | undefined
    for (const picker of pickers) {
      if (picker.next !== undefined && (best === undefined || isBefore(picker.next, best.next!))) best = picker
    }
    if (best === undefined) break
    best.take()
  }
  return pickers.map(({ taken }) => taken)
}

/** A fairness key, ordered by priority (`rank`), reserved jobs (`subrank`) and round-robin position (`id`). */
interface Candidate extends HeapItem {
  readonly key: string
  readonly subrank: number
}

/** A round-robin position above all real ones, so that a fairness key that was just served goes last. */
const servedNow = 2 ** 52

class Picker {
  /** The job that {@link take} reserves; undefined if the topic has none, or is at a limit. */
  next: HeapItem | undefined
  taken = 0
  readonly #topic: FairTopic
  readonly #takenMax: number
  readonly #candidates = new Heap<Candidate>()

  constructor (topic: FairTopic, count: number) {
    const { limits: { concurrency = Infinity }, reserved, tokens } = topic
    this.#topic = topic
    this.#takenMax = Math.min(count, Math.floor(tokens), reserved.values().reduce((free, n) => free - n, concurrency))
    if (this.#takenMax <= 0) return
    let unreserved = 0
    for (const { key, priority, served } of topic.lanes()) {
      const subrank = reserved.get(key) ?? 0
      this.#add({ key, rank: priority, subrank, id: served })
      // The fairness keys come in priority order, and one with no running job is served before all that follow it. So
      // stop once there are as many such keys as jobs to take.
      if (key !== '' && subrank === 0 && ++unreserved === this.#takenMax) break
    }
    this.#look()
  }

  take (): void {
    const lane = this.#candidates.first!
    this.#candidates.remove(lane)
    this.#topic.reserve(this.next!.id, lane.key)
    this.next = undefined
    if (++this.taken === this.#takenMax) return
    const head = this.#topic.head(lane.key)
    if (head !== undefined) {
      this.#add({ key: lane.key, rank: head.rank, subrank: lane.subrank + 1, id: servedNow + this.taken })
    }
    this.#look()
  }

  #add (lane: Candidate): void {
    if (lane.subrank < (this.#topic.limits.keyConcurrency ?? Infinity)) this.#candidates.add(lane)
  }

  #look (): void {
    const lane = this.#candidates.first
    this.next = lane === undefined ? undefined : this.#topic.head(lane.key)
  }
}

/** The limits of a topic, and the number of tokens that its rate limiter had left at the time `atMs`. */
export interface Limited {
  readonly limits: StoredLimits
  readonly tokens: number
  readonly atMs: number
  /** The start times of recent jobs. A rate limit without `burst` counts these instead of using the token bucket. */
  readonly starts?: RecentStarts | undefined
}

export const unlimited: Limited = { limits: {}, tokens: 0, atMs: 0 }

/** Returns how many jobs the rate limit allows to start at `nowMs`. */
export function tokensAt ({ limits, tokens, atMs, starts }: Limited, nowMs: number): number {
  if (starts !== undefined) return admittedStarts(starts, windowOf(limits as Rate), nowMs)
  const { rate, perMs, burst } = limits
  return rate === undefined ? Infinity : Math.min(burst!, tokens + Math.max(0, nowMs - atMs) * rate / perMs!)
}

const chargesMax = 10_000

/** Charges the rate limits of topics, and remembers the latest charges so that it can refund them. */
export class RateCharges {
  /** The time of each charge, by the claim's token and the topic. */
  readonly #times = new BoundedMap<string, number>(chargesMax)

  /** Returns the new state of a topic's rate limit after a claim has reserved `count` of its jobs. */
  charge (before: Limited, topic: string, token: string, count: number, nowMs: number): Limited {
    const { limits, starts } = before
    const tokens = tokensAt(before, nowMs) - count
    if (starts !== undefined) recordStarts(starts, windowOf(limits as Rate), nowMs, count)
    this.note(topic, token, nowMs)
    return { limits, tokens, atMs: nowMs, starts }
  }

  /** Remembers when a claim has charged the rate of a topic, or those of its keys. */
  note (topic: string, token: string, nowMs: number): void {
    this.#times.set(`${token} ${topic}`, nowMs)
  }

  timeOf (topic: string, token: string): number | undefined {
    return this.#times.get(`${token} ${topic}`)
  }

  /** Returns the new state after one of the claim's jobs has come back unstarted, or undefined if nothing is owed. */
  refund (before: Limited, topic: string, token: string, nowMs: number): Limited | undefined {
    const { limits: { rate, perMs, burst }, starts } = before
    const chargedMs = this.timeOf(topic, token)
    if (chargedMs === undefined || rate === undefined) return undefined
    if (starts !== undefined) forgetStart(starts, windowOf(before.limits as Rate), chargedMs)
    // A bucket that has had time to refill gets nothing back.
    else if ((nowMs - chargedMs) * rate >= burst! * perMs!) return undefined
    return { ...before, tokens: before.tokens + 1 }
  }
}

/** Changes the limits without refilling the rate allowance, so that setting them on each deploy causes no burst. */
export function withLimits (before: Limited, limits: StoredLimits, nowMs: number): Limited {
  const tokens = tokensAt(before, nowMs)
  const spent = Math.ceil((before.limits.burst ?? 0) - tokens)
  const starts: RecentStarts = before.starts ?? (spent > 0 ? [[nowMs, spent]] : [])
  return { limits, tokens: Math.min(limits.burst ?? 0, tokens), atMs: nowMs, ...limits.isStrict === true && { starts } }
}

export const hasLimits = (limits: StoredLimits): boolean => Object.values(limits).some(limit => limit !== undefined)

/** The minimum wait if the rate limit still has room. It keeps workers that another limit blocks from polling fast. */
const unusedTokensMsMin = 10

/**
 * Returns the time until the rate of a topic or of an open key allows one more job. It is finite even if they allow one
 * now, because workers may use them up right after this call.
 */
export function nextTokenMs (limited: Limited, nowMs: number): number {
  const keyMs = Math.max(unusedTokensMsMin, keyRateOf(limited.limits)?.intervalMs ?? Infinity)
  return Math.min(keyMs, nextTopicTokenMs(limited, nowMs))
}

function nextTopicTokenMs (limited: Limited, nowMs: number): number {
  const { rate, perMs } = limited.limits
  if (rate === undefined) return Infinity
  const tokens = tokensAt(limited, nowMs)
  if (limited.starts !== undefined) {
    // A strict limit counts the job starts in a sliding time window. Assume that workers now start all the jobs that it
    // allows. The next job must then wait until the oldest start has left the window.
    return nextStartMs(limited.starts, windowOf({ rate: rate - tokens, perMs: perMs! }), nowMs) || perMs!
  }
  return Math.max(tokens < 1 ? 1 : unusedTokensMsMin, Math.ceil((1 - tokens % 1) * perMs! / rate))
}

/** Returns the outcome of a reservation whose TTR has expired. */
export function expiredOutcome (attempts: number, hadProgress: boolean, limits: StoredLimits): Outcome {
  const error = hadProgress ? stallErrors.started : stallErrors.expired
  return attempts >= (limits.attemptsMax ?? Infinity) ? { to: 'buried', error } : { to: 'ready', delayMs: 0, error }
}

export const tooManyLimits = (): RingMQError =>
  new RingMQError('QUEUE_FULL', `${limitedTopicsMax} topics have limits already: remove some, or use keys`)
