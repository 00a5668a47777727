/**
 * Picks jobs by their keys and within the limits of their topics, for storages that read their jobs synchronously. The
 * ready jobs of one key form a lane. Jobs without a key have the empty one.
 */
import { Heap, type HeapItem, isBefore } from '../../base/collections/heap.ts'
import {
  admittedStarts,
  nextStartMs,
  type Rate,
  type RecentStarts,
  recordStarts,
  windowOf
} from '../../base/rate-window.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { limitedTopicsMax } from './bounds.ts'
import { expiredText, type Outcome } from './storage.ts'
import type { StoredLimits } from './storage-features.ts'

export interface Lane {
  readonly key: string
  /** The priority of its first job. */
  readonly priority: number
  /** The turn in which the lane was created or last served. Later turns have higher numbers. */
  readonly served: number
}

/** A topic, as one claim sees it. */
export interface FairTopic {
  readonly limits: StoredLimits
  /** How many jobs the topic's rate admits. */
  readonly tokens: number
  /** The number of reservations of each key that has any. */
  readonly reserved: ReadonlyMap<string, number>
  /** Yields the lane of the empty key, and then the others by priority and by `served`. */
  lanes(): Iterable<Lane>
  /** Returns the first job of a lane, with its priority as the rank. */
  head(key: string): HeapItem | undefined
  /** Reserves that job, and records that its lane was served. */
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

/** A lane in the heap: its rank is the priority, its subrank the number of reservations, and its id its turn. */
interface Candidate extends HeapItem {
  readonly key: string
  readonly subrank: number
}

/** Lanes that the current claim has served go behind all others. */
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
      // A lane without reservations goes before all that follow it, so these lanes can fill the claim.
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

/** The limits of a topic, with the tokens that its bucket had at a certain time. */
export interface Limited {
  readonly limits: StoredLimits
  readonly tokens: number
  readonly atMs: number
  /** A strict rate goes by these instead of the bucket. */
  readonly starts?: RecentStarts | undefined
}

export const unlimited: Limited = { limits: {}, tokens: 0, atMs: 0 }

/** Returns how many jobs the rate admits. */
export function tokensAt ({ limits, tokens, atMs, starts }: Limited, nowMs: number): number {
  if (starts !== undefined) return admittedStarts(starts, windowOf(limits as Rate), nowMs)
  const { rate, perMs, burst } = limits
  return rate === undefined ? Infinity : Math.min(burst!, tokens + Math.max(0, nowMs - atMs) * rate / perMs!)
}

/** Returns what replaces the state of a topic's rate after `count` jobs have started. */
export function charged (before: Limited, count: number, nowMs: number): Limited {
  const { limits, starts } = before
  const tokens = tokensAt(before, nowMs) - count
  if (starts !== undefined) recordStarts(starts, windowOf(limits as Rate), nowMs, count)
  return { limits, tokens, atMs: nowMs, starts }
}

/** Returns what replaces a topic's limits. Earlier starts still count, or each deployment would grant a burst. */
export function withLimits (before: Limited, limits: StoredLimits, nowMs: number): Limited {
  const tokens = tokensAt(before, nowMs)
  const spent = Math.ceil((before.limits.burst ?? 0) - tokens)
  const starts: RecentStarts = before.starts ?? (spent > 0 ? [[nowMs, spent]] : [])
  return { limits, tokens: Math.min(limits.burst ?? 0, tokens), atMs: nowMs, ...limits.isStrict === true && { starts } }
}

export const hasLimits = (limits: StoredLimits): boolean => Object.values(limits).some(limit => limit !== undefined)

/** Keeps workers that wait for another limit than the rate from claiming at the pace of the rate. */
const unusedTokensMsMin = 10

/**
 * Returns the time until the bucket of a topic with ready jobs gains a token. It is finite even for a full bucket,
 * because the claim that follows a sweep may empty it.
 */
export function nextTokenMs (limited: Limited, nowMs: number): number {
  const { rate, perMs } = limited.limits
  if (rate === undefined) return Infinity
  const tokens = tokensAt(limited, nowMs)
  if (limited.starts !== undefined) {
    // A claim that takes all that is admitted now leaves the window closed until its oldest start has left.
    return nextStartMs(limited.starts, windowOf({ rate: rate - tokens, perMs: perMs! }), nowMs) || perMs!
  }
  return Math.max(tokens < 1 ? 1 : unusedTokensMsMin, Math.ceil((1 - tokens % 1) * perMs! / rate))
}

/** Returns the outcome of a reservation whose TTR has expired. */
export const expiredOutcome = (attempts: number, { attemptsMax = Infinity }: StoredLimits): Outcome =>
  attempts >= attemptsMax ? { to: 'buried', error: expiredText } : { to: 'ready', delayMs: 0, error: expiredText }

export const tooManyLimits = (): RingMQError =>
  new RingMQError('QUEUE_FULL', `${limitedTopicsMax} topics have limits already: remove some, or use keys`)
