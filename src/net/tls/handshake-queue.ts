/**
 * Limits the time that a thread spends on TLS handshakes. Each costs a millisecond or more and anyone can start one,
 * while a thread that is busy for half a second can trigger Raft elections.
 *
 * Handshakes start round-robin by client address, and get a quarter of the thread's time. Once one has started, its
 * peer decides when more work arrives, so only a few may read from their sockets at once. If others wait, the one that
 * has read longest is paused and queued again. Paused handshakes have their own queue, which alternates with that of
 * new ones. Otherwise a distant client would wait behind all new connections, and be evicted unfinished.
 */
import { realTimers } from '../../base/host/real-timers.ts'
import type { Scheduler } from '../../runtime/actors/scheduler.ts'
import { ByAddress } from '../by-address.ts'

const timeShare = 1 / 4
/** After an idle period, handshakes may run for this long before the limit on their share of time applies. */
const burstMs = 10
/** Starting a handshake uses at least this much of the time budget, because some of the work cannot be measured. */
const firstTurnMsMin = 1
/** The most time counted for one handshake step. Anything longer means the OS or the GC paused the thread. */
const turnMsMax = 10
export const readingMax = 32
/** A handshake may read from its socket for at least this long before it is paused in favour of another. */
const readingMsMin = 4

export interface Handshake {
  readonly host: string
  /** Starts the handshake. This step is finished once the `process.nextTick` callbacks that it schedules have run. */
  begin(): void
  pause(): void
  resume(): void
}

export class HandshakeQueue {
  readonly #scheduler: Scheduler
  readonly #new = new ByAddress<Handshake>()
  readonly #suspended = new ByAddress<Handshake>()
  /** The handshakes that may read from their sockets, each with the time it was started or resumed, oldest first. */
  readonly #reading = new Map<Handshake, number>()
  #wasFirstTurn = false
  #restUntil = -Infinity
  #isServing = false

  constructor (scheduler: Scheduler) {
    this.#scheduler = scheduler
  }

  /** Queues a new handshake. It is never started before this call returns. */
  add (handshake: Handshake): void {
    this.#new.add(handshake.host, handshake)
    if (this.#isServing) return
    this.#isServing = true
    this.#scheduler.afterTurn(this.#serve)
  }

  remove (handshake: Handshake): void {
    this.#reading.delete(handshake)
    this.#new.delete(handshake.host, handshake)
    this.#suspended.delete(handshake.host, handshake)
  }

  readonly #serve = (): void => this.#giveTurn(this.#scheduler.clock.monotonicMs() + burstMs)

  /** Starts or resumes handshakes until their time budget is spent. At `yieldAt` it yields to the event loop. */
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
    realTimers.nextTick(() => {
      const costMs = Math.min(Math.max(clock.monotonicMs() - now, isFirst ? firstTurnMsMin : 0), turnMsMax)
      this.#restUntil = Math.max(this.#restUntil, now - burstMs / timeShare) + costMs / timeShare
      this.#giveTurn(yieldAt)
    })
  }
}
