/**
 * Drives the clock of one Raft member. A sleeping member gets no ticks. A follower that only waits for its backstop
 * gets them ten at a time, because thousands of followers can be awake on one thread.
 */
import type { Message } from '../../base/effect.ts'
import type { Raft } from '../../raft/raft.ts'
import type { Outbox, TimerId } from '../../runtime/actor.ts'

export interface RaftTick extends Message {
  readonly kind: 'raft-tick'
  readonly count: number
}
const oneTick: RaftTick = { kind: 'raft-tick', count: 1 }
const tenTicks: RaftTick = { kind: 'raft-tick', count: 10 }

export class Ticker {
  #awaited: RaftTick | undefined
  #timer: TimerId = 0

  /** Sets the timer that the member needs in its current state. */
  schedule (raft: Raft, tickMs: number, out: Outbox): void {
    if (this.#awaited === oneTick) return
    const needsNone = raft.quiescent || raft.leading?.progress.size === 0
    const needed = needsNone ? undefined : raft.reliesOnLinks ? tenTicks : oneTick
    if (needed === this.#awaited) return
    if (this.#awaited !== undefined) out.cancel(this.#timer)
    this.#awaited = needed
    if (needed !== undefined) this.#timer = out.tick(needed.count * tickMs, needed)
  }

  fire (message: RaftTick, raft: Raft): void {
    // A timer that has fired cannot be cancelled, although its message may still be in the mailbox.
    if (message !== this.#awaited) return
    this.#awaited = undefined
    raft.tick()
    for (let left = message.count - 1; left > 0 && raft.reliesOnLinks; left--) raft.tick()
  }
}
