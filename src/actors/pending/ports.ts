/** What pending messages need of their partition's replica, and of its log: the model in `test/actors/pending/model` stands in for both. */
import type { Log } from '../../log/log.ts'
import type { Replica } from '../../replica/replica.ts'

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
    'newestRows' |
    'saveRows' |
    'saveLastRows' |
    'onAppend'
  >
{
  /** Oldest first; the last one takes the appends. */
  readonly segments: readonly LogFile[]
  /** Those of them that clients get something of. */
  readonly readableSegments: readonly LogFile[]
  readonly config: { readonly segmentBytesMax: number }
}

export interface PendingState {
  /** A batch for readers stands in the log. */
  remember(batch: Uint8Array, offset: number): void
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
