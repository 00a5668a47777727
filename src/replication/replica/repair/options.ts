/** What a replica's repairs need from the replica and the broker, and what they report. */
import type { MemberId, Offset, Term } from '../../../base/ids.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { Configuration } from '../../raft/configuration.ts'
import type { InSyncSet } from '../../raft/in-sync.ts'
import type { Role } from '../../raft/member.ts'
import type { ReplicaState } from '../replica-state.ts'
import type { ThreadRepairs } from './thread-repairs.ts'

export interface RepairedReplica {
  readonly log: Log
  readonly self: MemberId
  readonly state: ReplicaState
  readonly role: Role
  readonly configuration: Configuration
  readonly inSyncSet: InSyncSet
  readonly highWatermark: Offset
  readonly hasLogLoss: boolean
  readonly isAlone: boolean
  readonly term: Term
  readonly leader: MemberId
  readIndex(out: Outbox): number
  canSpare(member: MemberId, round: number): boolean
  discardLog(reason: string, out: Outbox): void
}

/**
 * `readable` means that the damage has gone by itself, `busy` that other work on the log must end first, `whole-log`
 * that only a new copy of the whole log can help, and `deleted` that the segment is deleted, as on all other replicas.
 */
export type RepairOutcome =
  'repaired' |
  'readable' |
  'busy' |
  'no-copy' |
  'other-version' |
  'whole-log' |
  'full' |
  'deleted'

export interface RepairReport {
  readonly outcome: RepairOutcome | 'failed'
  readonly segmentBase: Offset
  /** The first offset that the repair needed, or still lacks. */
  readonly offset: Offset
  readonly error?: unknown
}

export interface RepairOptions {
  readonly repairs: ThreadRepairs
  /**
   * Whether this thread has its metadata. A broker opens its replicas before that, and their repairs wait for it. For
   * the metadata log itself, it tells whether the feature level allows a repair.
   */
  readonly hasMetadata: () => boolean
  /** Called when an attempt for a segment ends differently from the one before. */
  readonly onRepair: (report: RepairReport) => void
}
