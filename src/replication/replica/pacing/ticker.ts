/**
 * Drives the clock of one Raft member. A sleeping member gets no ticks. Thousands can be awake on one thread,
 * so a follower that only waits for its backstop gets ten ticks at a time, a leader gets those of one step, and in a
 * crowd all get several.
 *
 * A leader that lingers for healthy followers has nothing to do between two releases, so its clock runs at half
 * speed. It then also stays awake through short gaps in its stream. The price is that it notices a follower's lag or a
 * lost message up to 300 ms later. The first late commit ends the linger, and no read relies on the clock.
 */
import { backstopTicks } from '../../raft/heartbeat-timer.ts'
import type { Message } from '../../../base/effect.ts'
import { noMember } from '../../raft/configuration.ts'
import type { Raft } from '../../raft/raft.ts'
import type { Outbox, TimerId } from '../../../runtime/actor.ts'
import type { Linger } from '../linger.ts'
import type { ReplicaOptions } from '../options.ts'
import { lingerTuning } from './broker-speed.ts'

export interface RaftTick extends Message {
  readonly kind: 'raft-tick'
}
const raftTick: RaftTick = { kind: 'raft-tick' }
const backstopStep = 10
const isTransferring = ({ leading }: Raft): boolean => (leading?.transferee ?? noMember) !== noMember

export class Ticker {
  /** The number of ticks that the timer stands for; 0 if none is set. */
  count = 0
  #timer: TimerId = 0
  #term = 0
  #wasTransferring = false
  /** Whether the timer is the rare tick of a sleeping leader that waits for a follower's return. */
  #isAsleep = false

  /** Sets the timer that the member needs in its current state. */
  schedule (raft: Raft, options: ReplicaOptions, linger: Linger, out: Outbox): void {
    if (this.#isAsleep ? !raft.quiescent : this.count === backstopStep && (raft.quiescent || !raft.reliesOnLinks)) {
      this.#cancel(out)
    }
    if (this.count > 0 || raft.leading?.progress.size === 0) return
    const { links, timing: { tickMs } } = options
    if (raft.quiescent) {
      if (raft.leading?.awaitsReturn !== true) return
      this.#isAsleep = true
      this.count = 1
      this.#timer = out.timer(backstopTicks(raft.timing) * tickMs, raftTick)
      return
    }
    // Ticks that come together must not add up to an election timeout.
    const countMax = Math.min(backstopStep, raft.timing.electionTicks) >> 1
    const countMin = Math.max(1, Math.min(raft.leading?.stepTicks ?? 1, countMax))
    if (raft.reliesOnLinks) this.count = backstopStep
    else this.count = links?.allRely === true ? Math.max(countMin, links.queueTick(countMax)) : 1
    this.#term = raft.term
    this.#wasTransferring = isTransferring(raft)
    const isAligned = this.count === countMin || this.count === backstopStep
    let periodMs = this.count * tickMs
    if (linger.takeCalm(raft) && countMin > 1 && 2 * periodMs <= lingerTuning.waitMsMax) periodMs *= 2
    this.#timer = isAligned ? out.tick(periodMs, raftTick) : out.timer(periodMs, raftTick)
  }

  fire (raft: Raft, out: Outbox): void {
    const { count } = this
    const { role, reliesOnLinks } = raft
    // The message may come from a timer that was replaced just after it had fired.
    this.#cancel(out)
    for (let done = 0; done < count; done++) {
      raft.tick()
      if (raft.quiescent) return
      // The remaining ticks would count against an election or a transfer that has only just begun.
      if (raft.term !== this.#term || raft.role !== role || raft.reliesOnLinks !== reliesOnLinks) return
      if (!this.#wasTransferring && isTransferring(raft)) return
    }
  }

  #cancel (out: Outbox): void {
    out.cancel(this.#timer)
    this.count = 0
    this.#isAsleep = false
  }
}
