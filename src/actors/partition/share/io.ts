/** What share groups need from their partition and its thread. */
import type { ActorId, TopicId } from '../../../base/ids.ts'
import type { DueMs, UnconfirmedJump } from '../../../base/timing/dates.ts'
import type { AcknowledgeType } from '../../../protocol/record/acknowledge-type.ts'
import type { Log, ReadPlan } from '../../../storage/log/log.ts'
import type { ReadDone } from '../../../storage/log/reading/segment-reading.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { ShareMemory } from './memory.ts'
import type { RecordsExpiry } from './messages.ts'

export interface ShareReplica
  extends
    Pick<Replica, 'role' | 'term' | 'established' | 'highWatermark' | 'confirmedRound' | 'readIndex' | 'cannotRead'>
{
  readonly log: Pick<Log, 'firstOffset' | 'visibleStart' | 'termAt' | 'epochEndOffset' | 'skipHidden'>
}

/** The log as clients see it. */
export interface VisibleLog {
  readonly logStart: number
  /** The offsets from here to `logStart` held no messages. */
  readonly visibleStart: number
  readonly visibleEnd: number
  readonly visibleLastStableOffset: number
  plan(read: { offset: number, bytesMax: number, committedOnly: boolean }, end: number): ReadPlan | undefined
  /** Tells the cache of archived records that a read has ended at `position`. */
  reached?(position: number): void
}

export interface ShareEvents {
  acquired(count: number): void
  acknowledged(type: AcknowledgeType, count: number): void
  expired(count: number): void
  /** Reports unfinished offsets below `logStart` that retention or DeleteRecords has removed. */
  lost(groupId: string, count: number, logStart: number): void
  /** Reports a record that the group gives up for a member's rejection, its last failure, or an operator. */
  skipped(groupId: string, offset: number, reason: 'rejected' | 'exhausted' | 'operator'): void
}

export interface ShareClock {
  readonly dueMs: () => DueMs
  readonly unconfirmedJump: () => UnconfirmedJump | undefined
}

export interface ShareServices {
  readonly clock: ShareClock
  readonly memory: ShareMemory
  readonly events: ShareEvents
  /** Reads whole batches from the partition's files, at least one. */
  readonly read: (plan: ReadPlan, bytesMax: number, done: ReadDone) => void
}

export interface ShareIo extends ShareServices {
  readonly topicId: TopicId
  readonly partition: number
  readonly replica: ShareReplica
  readonly visible: VisibleLog
  /** The network actor of this thread, which routes requests to group coordinators. */
  readonly leaders: ActorId
  /** Whether no locks may be granted, because the leader is about to change. */
  readonly isDraining: () => boolean
  readonly expiryFrom: (offset: number, now: number) => RecordsExpiry | undefined
}
