/**
 * How many bytes of catching up a broker may have on their way to one peer. All of its threads share the link, so the
 * numbers are in shared memory. The window is what the link carries in its shortest round trip plus {@link queueMs}, or
 * plus a quarter of the round trip if that is more. That fills a fast link, and keeps the queue short on a slow one.
 *
 * There is no lock. A thread writes only its own usage and the estimates, where a lost update costs one sample.
 *
 * To time the link and not the follower's disk, the leader sends an empty append after the batches, to which a follower
 * responds at once.
 */
import type { Clock } from '../../../base/clock.ts'

/** Members whose ids differ by a multiple of this share a window. */
export const linkCount = 256
/** How long other messages may wait behind catching up. */
const queueMs = 75
const windowBytesMin = 64 * 1024
const windowBytesMax = 32 * 1024 * 1024
/** Unless the beats take as long, a longer round trip is put down to the size of the message or to a queue. */
const roundTripMsMax = 250
/** The estimates of a link that was unused for this long are forgotten. */
const idleMs = 5000
/** A thread that has not renewed its usage for this long has stalled or died, and no longer holds up the others. */
const silentMsMax = 1000

const Estimate = { windowBytes: 0, roundTripMs: 1, excessBytes: 2, usedAt: 3, beatMs: 4 } as const
/** `rank`, `since` and `wantedBytes` describe the first request that waits on the thread. */
const Usage = { lentBytes: 0, carriedBytes: 1, renewedAt: 2, rank: 3, since: 4, wantedBytes: 5 } as const
const usageWords = 6

export const createLinkWindows = (threads: number): SharedArrayBuffer =>
  new SharedArrayBuffer((1 + threads) * linkCount * usageWords * Float64Array.BYTES_PER_ELEMENT)

export interface LinkWindowOptions {
  readonly memory: SharedArrayBuffer
  readonly thread: number
  readonly clock: Clock
}

export class LinkWindow {
  readonly #estimates: Float64Array
  readonly #usages: Float64Array[] = []
  readonly #own: Float64Array
  readonly #thread: number

  constructor ({ memory, thread }: LinkWindowOptions, link: number) {
    const words = new Float64Array(memory)
    for (let at = link * usageWords; at < words.length; at += linkCount * usageWords) {
      this.#usages.push(words.subarray(at, at + usageWords))
    }
    this.#estimates = this.#usages.shift()!
    this.#thread = thread
    this.#own = this.#usages[thread]!
    this.#own[Usage.lentBytes] = this.#own[Usage.wantedBytes] = 0
  }

  get bytes (): number {
    return this.#estimates[Estimate.windowBytes]!
  }
  /** By how much the last message exceeded its credit, because a batch cannot be divided. */
  get excessBytes (): number {
    return this.#estimates[Estimate.excessBytes]!
  }
  set excessBytes (bytes: number) {
    this.#estimates[Estimate.excessBytes] = bytes
  }
  /** The credit that this thread holds. */
  get lentBytes (): number {
    return this.#own[Usage.lentBytes]!
  }
  set lentBytes (bytes: number) {
    this.#own[Usage.lentBytes] = bytes
  }
  /** A running total of the batches that the link has carried for all threads, current writes included. */
  get carriedBytes (): number {
    return this.#sum(Usage.carriedBytes)
  }

  #sum (word: number): number {
    return this.#usages.reduce((sum, usage) => sum + usage[word]!, 0)
  }

  get #roundTripMsMax (): number {
    return Math.max(roundTripMsMax, this.#estimates[Estimate.beatMs]!)
  }

  /** Takes note of a beat's round trip. A beat may wait behind the catching up, so only the shortest counts then. */
  beatReturned (sentAt: number, now: number): void {
    const estimates = this.#estimates
    const tookMs = now - sentAt
    if (this.#isIdle(now) || tookMs < estimates[Estimate.beatMs]!) {
      estimates[Estimate.beatMs] = tookMs
    }
  }

  #isIdle (now: number): boolean {
    return this.bytes === 0 || now - this.#estimates[Estimate.usedAt]! > idleMs
  }

  carried (bytes: number): void {
    this.#own[Usage.carriedBytes]! += bytes
  }

  renew (now: number): void {
    const estimates = this.#estimates
    if (this.#isIdle(now)) {
      estimates[Estimate.windowBytes] = windowBytesMin
      estimates[Estimate.roundTripMs] = this.#roundTripMsMax
      this.excessBytes = windowBytesMin
    }
    estimates[Estimate.usedAt] = this.#own[Usage.renewedAt] = now
  }

  /** Shows this thread's first request to the others. Returns the bytes lent or wanted by requests before it. */
  queue (rank: number, since: number, wantedBytes: number, now: number): number {
    this.#own[Usage.rank] = rank
    this.#own[Usage.since] = since
    this.#own[Usage.wantedBytes] = wantedBytes
    return this.#usages.reduce((sum, usage, thread) => {
      if (now - usage[Usage.renewedAt]! > silentMsMax) return sum
      const order = usage[Usage.rank]! - rank || usage[Usage.since]! - since || thread - this.#thread
      return sum + (order < 0 ? usage[Usage.wantedBytes]! : 0) + usage[Usage.lentBytes]!
    }, 0)
  }

  leaveQueue (): void {
    this.#own[Usage.wantedBytes] = 0
  }

  /**
   * Adapts the window after a message has arrived, by at most the message's size.
   * @param carriedBefore  {@link carriedBytes} when the message was sent
   */
  arrived (bytes: number, tookMs: number, carriedBefore: number): void {
    this.carried(bytes)
    let roundTripMs = Math.min(this.#estimates[Estimate.roundTripMs]!, tookMs)
    // A delay that the smallest window does not cure has another cause, such as a longer route or a busy peer.
    if (this.bytes === windowBytesMin) roundTripMs += (Math.min(tookMs, this.#roundTripMsMax) - roundTripMs) / 16
    this.#estimates[Estimate.roundTripMs] = roundTripMs
    // The window grows by the share of the queue in each round trip, so a distant link needs a longer one.
    const goalMs = roundTripMs + Math.max(queueMs, roundTripMs / 4)
    // Credit that waits for the follower's disk is not on the link, and must not keep the window from growing.
    const isLinkFree = tookMs < this.#estimates[Estimate.beatMs]! + queueMs / 3
    const usedBytes = Math.max(this.carriedBytes - carriedBefore, isLinkFree ? this.#sum(Usage.lentBytes) : 0)
    const change = usedBytes * goalMs / Math.max(1, tookMs) - this.bytes
    // A low rate without a delay shows only that there was little to send.
    if (change > 0 || tookMs > goalMs) this.resize(Math.max(-bytes, Math.min(bytes, change)))
  }

  resize (change: number): void {
    this.#estimates[Estimate.windowBytes] = Math.max(windowBytesMin, Math.min(windowBytesMax, this.bytes + change))
  }
}
