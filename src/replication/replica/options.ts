/** The dependencies, settings and callbacks of a replica. */
import type { LinkCredit } from './catch-up/link-credit.ts'
import type { ActorId, RaftGroupKey, MemberId } from '../../base/ids.ts'
import type { RandomSource } from '../../base/prng.ts'
import type { Log } from '../../storage/log/log.ts'
import type { DamagedEnd } from '../../storage/log/recovery/damaged-end.ts'
import type { RaftHandover, RaftLimits, RaftTiming } from '../raft/options.ts'
import type { ThreadLinger } from './pacing/thread-linger.ts'
import type { ReplicaLinks } from './pacing/thread-links.ts'
import type { ReplicaState } from './replica-state.ts'
import type { OnDamage } from './damage.ts'
import type { ReadEntries } from './entries.ts'
import type { LogLossEffects } from './log-loss.ts'
import type { RepairOptions } from './repair/options.ts'
import type { QuotaOf } from './catch-up/throttle.ts'

export interface ReplicaTiming extends RaftTiming {
  readonly tickMs: number
  /** A member that has not caught up with the leader for this long is out of sync: `replica.lag.time.max.ms`. */
  readonly lagMsMax: number
}

export interface ReplicaOptions {
  readonly log: Log
  readonly state: ReplicaState
  readonly group: RaftGroupKey
  readonly self: MemberId
  /** Whether a member's broker is unfit to lead. */
  readonly isUnfit?: (member: MemberId) => boolean
  /** See {@link RaftIo.maySeal}. */
  readonly maySeal?: boolean | undefined
  readonly votes: ActorId
  /** The actor that manages this thread's connections to other brokers. */
  readonly peers: ActorId
  readonly links?: ReplicaLinks | undefined
  /** Undefined sends every batch to all followers at once. */
  readonly linger?: ThreadLinger | undefined
  readonly random: RandomSource
  readonly timing: ReplicaTiming
  readonly limits: RaftLimits
  readonly readEntries: ReadEntries
  readonly quotaOf?: QuotaOf | undefined
  readonly creditTo: (follower: MemberId) => LinkCredit
  /** Whether the group is the metadata or belongs to an internal topic. These catch up first. */
  readonly isInternal?: boolean
  /** Whether the replica is opened because its broker has started, so that it may have missed writes. */
  readonly wasAway?: boolean
  /** The role in which the replica goes on after a move. Its log must end where it did before. */
  readonly handover?: RaftHandover | undefined
  /** Called when the replica begins or ceases to be behind by its own judgement; see {@link OwnProgress}. */
  readonly onBehind?: (isBehind: boolean) => void
  /** Called when the replica becomes a candidate. */
  readonly onElection: () => void
  readonly onDamage: OnDamage
  readonly repair: RepairOptions
  /** Whether the log has lost, or may have lost, acknowledged entries; see {@link RaftOptions.logLoss}. */
  readonly logLoss?: 'maybe' | 'surely' | undefined
  /** Where the damaged log ended that this start has given up; see {@link RaftOptions.lostEnd}. */
  readonly lostEnd?: DamagedEnd | undefined
  /**
   * The members that the controller has assigned to the group. A replica that may have lost part of its log waits to
   * hear from these members before it votes again, even if its own log does not list them.
   */
  readonly intendedMembers?: readonly MemberId[]
  /** Called if this replica has lost log entries and no other replica has a copy. Return true to let it lead anyway. */
  readonly acceptsLoss?: (() => boolean) | undefined
  readonly markers?: LogLossEffects
  /** Whether a marker file on disk says that the replica has lost, or may have lost, part of its log. */
  readonly isMarked?: boolean
}
