/**
 * Manages a thread's links to all other threads, and decides when to wake sleeping peers.
 *
 * An event loop turn without cross-thread traffic reads one shared flag, however many threads there are: the mail flag
 * tells whether any peer has sent something, and only links with outgoing frames are flushed. The races on the flag are
 * analysed in doorbell.ts.
 */
import type { Message } from '../../base/effect.ts'
import type { ActorId, ThreadIndex } from '../../base/ids.ts'
import type { Codecs } from '../codec.ts'
import { Link, type LinkEnds, type LinkLimits } from './link.ts'
import { SpillArea } from './spill-area.ts'
import { mailWord } from './thread-words.ts'

export interface LinksLimits extends LinkLimits {
  /** For how many event loop turns a busy thread may put off waking a sleeping thread that it sent messages to. */
  readonly ringDelayTurnsMax: number
}

export class Links {
  readonly #links: (Link | undefined)[] = []
  /** The links to disconnected threads, kept until those exit: only then can their unread messages be freed. */
  readonly #lost = new Map<ThreadIndex, Link>()
  #spill: SpillArea | undefined
  readonly #words: Int32Array
  readonly #codecs: Codecs
  readonly #limits: LinksLimits
  /** The links that have unsent messages, or whose receiving thread must still be woken, in no particular order. */
  #sending: Link[] = []
  /** For how many event loop turns this thread has put off waking the peers that it has sent frames to. */
  #turnsSinceWakeUp = 0

  /** @param words  this thread's flags and counters in shared memory */
  constructor (words: Int32Array, codecs: Codecs, limits: LinksLimits) {
    this.#words = words
    this.#codecs = codecs
    this.#limits = limits
  }

  get (thread: ThreadIndex): Link | undefined {
    return this.#links[thread]
  }

  /** Connects a peer, or the replacement of one that has exited. */
  connect (ends: LinkEnds): void {
    this.disconnect(ends.thread)
    this.#lost.get(ends.thread)?.discard()
    this.#lost.delete(ends.thread)
    this.#spill ??= ends.outgoingSpill && new SpillArea(ends.outgoingSpill)
    this.#links[ends.thread] = new Link(ends, this.#codecs, this.#limits, link => this.#sending.push(link), this.#spill)
    // The new thread may have sent something already, and a poll of the other rings may have cleared the flag that
    // announces it. Set the flag again, so that the new ring is polled.
    Atomics.store(this.#words, mailWord, 1)
  }

  disconnect (thread: ThreadIndex): void {
    const lost = this.#links[thread]
    if (lost !== undefined) this.#lost.set(thread, lost)
    this.#links[thread] = undefined
    this.#sending = this.#sending.filter(link => link.thread !== thread)
  }

  /**
   * Returns whether a peer has published frames to this thread, or has freed ring space for a frame that waits to be
   * sent. Call it only after this thread has set its 'sleeping' flag.
   */
  hasWork (): boolean {
    return Atomics.load(this.#words, mailWord) === 1 || this.#sending.some(link => link.canGoOn())
  }

  /** Whether this thread has put off waking other threads. It must not sleep until it has woken them. */
  get needsWakeUp (): boolean {
    return this.#turnsSinceWakeUp > 0
  }

  every (has: (thread: ThreadIndex) => boolean): boolean {
    return this.#links.every((link, thread) => link === undefined || has(thread as ThreadIndex))
  }

  sum (count: (link: Link) => number): number {
    return this.#links.reduce((sum, link) => sum + (link === undefined ? 0 : count(link)), 0)
  }

  /** Sends a system message to every peer thread, ignoring the limit on bytes that wait for a full ring. */
  broadcast (to: ActorId, message: Message): void {
    for (const link of this.#links) link?.send(to, message, true)
  }

  /** Delivers the incoming messages, and returns the number of frames read. */
  receive (deliver: (to: ActorId, message: Message) => void, readClock?: () => number): number {
    if (Atomics.load(this.#words, mailWord) === 0) return 0
    Atomics.store(this.#words, mailWord, 0)
    let frames = 0
    for (const link of this.#links) {
      if (link === undefined || !link.hasIncoming) continue
      frames += link.receive(deliver, readClock)
      // `receive` reads a limited number of frames. If some remain, set the flag again so the next poll reads them.
      if (link.hasIncoming) Atomics.store(this.#words, mailWord, 1)
    }
    return frames
  }

  lagMs (nowMs: number): number {
    return this.#sending.reduce((most, link) => Math.max(most, link.lagMs(nowMs)), 0)
  }

  /**
   * Makes the sent frames visible. Peers that are awake find them by polling. Waking a sleeping peer costs more than an
   * event loop turn, so a `busy` thread puts that off for a few turns, to deliver more frames per wake-up.
   */
  publish (busy: boolean): void {
    const sending = this.#sending
    let needsWakeUp = false
    for (let i = 0; i < sending.length; i++) if (sending[i]!.publish()) needsWakeUp = true
    if (needsWakeUp && busy && this.#turnsSinceWakeUp < this.#limits.ringDelayTurnsMax) {
      this.#turnsSinceWakeUp++
      return
    }
    this.#turnsSinceWakeUp = 0
    for (let i = sending.length - 1; i >= 0; i--) {
      if (!sending[i]!.settle()) continue
      const last = sending.pop()!
      if (i < sending.length) sending[i] = last
    }
  }
}
