/**
 * The parts of a partition's replica and log that pending messages use. The model checker in
 * `test/actors/partition/pending/model` substitutes both.
 */
import type { ConditionAction } from '../../../protocol/domain/conditions.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { Replica } from '../../../replication/replica/replica.ts'

interface LogFile {
  readonly base: number
  readonly size: number
}

export interface PendingLog extends
  Pick<
    Log,
    'firstOffset' |
    'logStartOffset' |
    'logEndOffset' |
    'durableEndOffset' |
    'syncedEndOffset' |
    'bytes' |
    'readStored' |
    'freeBytes' |
    'newestStore' |
    'saveStore' |
    'isSavingStore' |
    'awaitsJobs' |
    'saveLastStore' |
    'onAppend'
  >
{
  /** All segments, oldest first. The last one is the active segment. */
  readonly segments: readonly LogFile[]
  /** The segments that clients can still fetch records from. */
  readonly readableSegments: readonly LogFile[]
  readonly config: { readonly segmentBytesMax: number }
}

export interface PendingState {
  /** Notifies the partition's state that a batch visible to consumers was appended at `offset`. */
  remember(batch: Uint8Array, offset: number): void
}

export interface ConditionMetrics {
  /** Counts a processed cancellation, release or replacement. `hasTarget` says whether it found its message. */
  carriedOut(action: ConditionAction, hasTarget: boolean): void
}

export interface PendingReplica extends
  Pick<
    Replica,
    'role' |
    'term' |
    'established' |
    'canAppend' |
    'highWatermark' |
    'confirmedRound' |
    'readIndex' |
    'append' |
    'cannotRead'
  >
{
  readonly log: PendingLog
}
