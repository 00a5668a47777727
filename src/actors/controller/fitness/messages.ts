/** What brokers measure and tell each other in order to agree on which of them are unfit to lead. */
import type { Message } from '../../../base/effect.ts'
import type { MemberId } from '../../../base/ids.ts'
import type { UnfitCause } from '../../../protocol/domain/unfitness.ts'

export interface DiskHealth {
  /** The age that the oldest disk operation has reached in the last few seconds, rounded down to whole seconds. */
  readonly slowestMs: number
  /** Whether a probe has just succeeded, and no operation was slow lately. An idle disk proves nothing without one. */
  readonly isQuick: boolean
  /** The free space that delayed messages and jobs need, if the disk has less; otherwise 0. */
  readonly neededBytes: number
  /** The result of a recent {@link measureSpace}, or else 0. */
  readonly freeBytes: number
  /** Whether the disk has next to no space, or refuses writes for another reason. */
  readonly isFull?: boolean
  measureSpace(): void
  /** Starts a small synced write, unless one is in flight. */
  probe(): void
}

/** The latest probes of the archive's store that had the same result, with the ages of the first and the last. */
export interface StoreAccess {
  readonly works: boolean
  readonly firstAgeMs: number
  readonly lastAgeMs: number
}

/** What one broker sees of its own disk and links. */
export interface Observation extends Omit<DiskHealth, 'probe' | 'measureSpace'> {
  /** Whether the broker has just started, which explains the failures of its links so far. */
  readonly isStarting: boolean
  /** Present only while the broker follows other brokers' clocks. */
  readonly isClockWrong?: true
  /** Present while any topic is tiered. */
  readonly store?: StoreAccess
  readonly down: readonly MemberId[]
  readonly flapping: readonly MemberId[]
  /** The peers that have finished their start, whose links are up and whose reports arrive. */
  readonly reached: readonly MemberId[]
}

export interface Fault {
  readonly cause: UnfitCause
  /** The broker of the disk or clock, or the ends of the link. The first is the one that the other has reported. */
  readonly members: readonly MemberId[]
  /** The time since the fault was last observed. It is over when this reaches `holdMs`. */
  readonly quietMs: number
  readonly holdMs: number
}

export interface Blamed extends Fault {
  /** The one of `members` that is unfit because of this fault. */
  readonly unfit: MemberId
}

/** The decision of the metadata's leader in `term`. The higher term wins, and within a term the higher number. */
export interface Verdict {
  readonly term: number
  readonly number: number
  readonly faults: readonly Blamed[]
}

/** Goes to all brokers with every beat, but only while some broker sees trouble. */
export interface FitnessReport extends Message, Observation {
  readonly kind: 'fitness-report'
  /** Whether the sender sees trouble, so that the others must report too. */
  readonly isTroubled: boolean
  /** The newest verdict that the sender knows. Every broker relays it, so it reaches the far side of a cut. */
  readonly verdict: Verdict
}
