/**
 * The links of a thread to all others, and when sleeping peers are woken.
 *
 * A turn in which nothing crosses threads reads one word, however many threads there are: the mail flag says whether a peer has
 * published something, and only links that have sent something are published. Decision 1 has the races of the flag.
 */
import type { Message } from '../base/effect.ts'
import type { ActorId, ThreadIndex } from '../base/domain/ids.ts'
import type { Codecs } from './codec.ts'
import { Link, type LinkEnds, type LinkLimits } from './link.ts'
import { mailWord } from './thread-words.ts'

export interface LinksLimits extends LinkLimits {
  /** Busy turns that a sleeping peer may have to wait to be woken. */
  readonly ringDelayTurnsMax: number
}

export class Links {
  readonly #links: (Link | undefined)[] = []
  readonly #words: Int32Array
  readonly #codecs: Codecs
  readonly #limits: LinksLimits
  /** Those with frames to publish, frames that wait for room, or a peer to wake; in no order. */
  #sending: Link[] = []
  /** Turns since something was published and its receivers were not woken yet. */
  #turnsSinceWakeUp = 0

  /** @param words  of this thread */
  constructor (words: Int32Array, codecs: Codecs, limits: LinksLimits) {
    this.#words = words
    this.#codecs = codecs
    this.#limits = limits
  }

  get (thread: ThreadIndex): Link | undefined {
    return this.#links[thread]
  }

  /** Connects a peer, or its replacement. */
  connect (ends: LinkEnds): void {
    this.disconnect(ends.thread)
    this.#links[ends.thread] = new Link(ends, this.#codecs, this.#limits, link => this.#sending.push(link))
    // The peer may have sent already, and its flag was cleared by a look at the other rings.
    Atomics.store(this.#words, mailWord, 1)
  }

  disconnect (thread: ThreadIndex): void {
    this.#links[thread] = undefined
    this.#sending = this.#sending.filter(link => link.thread !== thread)
  }

  /** Whether a peer has something for this thread, or room for what waits. Called after the thread has said that it sleeps. */
  hasWork (): boolean {
    return Atomics.load(this.#words, mailWord) === 1 || this.#sending.some(link => link.canGoOn())
  }

  /** Whether peers wait to be woken: the thread must not sleep before. */
  get needsWakeUp (): boolean {
    return this.#turnsSinceWakeUp > 0
  }

  /** Whether `has` holds for every thread that is connected. */
  every (has: (thread: ThreadIndex) => boolean): boolean {
    return this.#links.every((link, thread) => link === undefined || has(thread as ThreadIndex))
  }

  sum (count: (link: Link) => number): number {
    return this.#links.reduce((sum, link) => sum + (link === undefined ? 0 : count(link)), 0)
  }

  /** Sends a message of the runtime's own to every peer; it uses reserved room. */
  broadcast (to: ActorId, message: Message): void {
    for (const link of this.#links) link?.send(to, message, true)
  }

  /** Hands over what has come in; returns how many frames. */
  receive (deliver: (to: ActorId, message: Message) => void): number {
    if (Atomics.load(this.#words, mailWord) === 0) return 0
    Atomics.store(this.#words, mailWord, 0)
    let frames = 0
    for (const link of this.#links) {
      if (link === undefined || !link.hasIncoming) continue
      frames += link.receive(deliver)
      // A turn takes only so much from one peer, who will not say again that there is more.
      if (link.hasIncoming) Atomics.store(this.#words, mailWord, 1)
    }
    return frames
  }

  /**
   * Makes what was sent visible. Peers that are awake find it by themselves; waking one that sleeps costs more than a turn of
   * ours, so while this thread has a lot to do (`busy`) the bell waits a few turns for more to be sent.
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
