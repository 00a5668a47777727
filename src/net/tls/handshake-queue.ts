/**
 * Limits the time that a thread spends on TLS handshakes. One costs a millisecond or more, it needs no login, and
 * half a second of silence starts elections.
 *
 * Handshakes get their turns round-robin by address, and a quarter of the thread's time. After its turn a handshake
 * goes on reading, and its peer decides when the remaining work is due. So only a few may read at once: if others
 * wait, the one that has read longest is suspended, and queues for another turn. That queue is separate and gets every
 * second turn. Behind a crowd of new connections, a distant client would be evicted before it could finish.
 */
import type { Scheduler } from '../../runtime/actors/scheduler.ts'
import { ByAddress } from '../by-address.ts'

const timeShare = 1 / 4
/** The work that may be done without a rest, after an idle period. */
const burstMs = 10
/** A first turn counts at least this much, because some work follows that cannot be measured. */
const firstTurnMsMin = 1
/** A turn that took longer was interrupted by the operating system or the garbage collector. */
const turnMsMax = 10
export const readingMax = 32
/** The time for which a handshake reads before it can be suspended. */
const readingMsMin = 4

export interface Handshake {
  readonly host: string
  /** Begins the handshake. Its work is done by the end of the callbacks that it schedules with `process.nextTick`. */
  begin(): void
  pause(): void
  resume(): void
}

export class HandshakeQueue {
  readonly #scheduler: Scheduler
  readonly #new = new ByAddress<Handshake>()
  readonly #suspended = new ByAddress<Handshake>()
  /** The time of each reading handshake's last turn, oldest first. */
  readonly #reading = new Map<Handshake, number>()
  #wasFirstTurn = false
  #restUntil = -Infinity
  #isServing = false

  constructor (scheduler: Scheduler) {
    this.#scheduler = scheduler
  }

  /** Queues a handshake that has not begun. Its turn comes after this call has returned. */
  add (handshake: Handshake): void {
    this.#new.add(handshake.host, handshake)
    if (this.#isServing) return
    this.#isServing = true
    this.#scheduler.afterTurn(this.#serve)
  }

  /** Forgets a handshake that has ended. */
  remove (handshake: Handshake): void {
    this.#reading.delete(handshake)
    this.#new.delete(handshake.host, handshake)
    this.#suspended.delete(handshake.host, handshake)
  }

  readonly #serve = (): void => this.#giveTurn(this.#scheduler.clock.monotonicMs() + burstMs)

  /** Gives turns until a rest is due. At `yieldAt` the event loop runs in any case, however slow the turns were. */
  #giveTurn (yieldAt: number): void {
    this.#isServing = this.#new.count + this.#suspended.count > 0
    if (!this.#isServing) return
    const { clock } = this.#scheduler
    const now = clock.monotonicMs()
    const [longest, since = -Infinity] = this.#reading.size < readingMax ? [] : this.#reading.entries().next().value!
    const waitMs = Math.max(this.#restUntil, since + readingMsMin) - now
    if (waitMs > 0) {
      this.#scheduler.later(waitMs, this.#serve)
      return
    }
    if (now >= yieldAt) return this.#scheduler.afterTurn(this.#serve)
    const isFirst = this.#new.count > 0 && (this.#suspended.count === 0 || !this.#wasFirstTurn)
    this.#wasFirstTurn = isFirst
    const next = (isFirst ? this.#new : this.#suspended).takeNext()!
    if (longest !== undefined) {
      this.#reading.delete(longest)
      longest.pause()
      this.#suspended.add(longest.host, longest)
    }
    this.#reading.set(next, now)
    if (isFirst) next.begin()
    else next.resume()
    process.nextTick(() => {
      const costMs = Math.min(Math.max(clock.monotonicMs() - now, isFirst ? firstTurnMsMin : 0), turnMsMax)
      this.#restUntil = Math.max(this.#restUntil, now - burstMs / timeShare) + costMs / timeShare
      this.#giveTurn(yieldAt)
    })
  }
}
