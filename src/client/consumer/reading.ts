/** The contract between a consumer's loop and the kinds of work that pass its messages to handlers. */
import type { RunSignals } from '../runs.ts'
import type { MessageBatch, MessageFeed } from '../reader/message-feed.ts'
import type { AssignedPartition } from './assignment.ts'
import type { AssignmentOffsets } from './assignment-offsets.ts'
import type { EventLoopTurns } from './event-loop-turns.ts'
import type { GroupMember } from './group-member.ts'
import type { Generation } from './membership/generation.ts'
import type { WaitingRetries } from './waiting-retries.ts'

/** The partitions that a consumer owns in one group generation, and the objects that commit their offsets. */
export interface Assignment {
  readonly generation: Generation
  readonly member: GroupMember
  readonly offsets: AssignmentOffsets
  /** Unlike the other members, it outlasts the generation. */
  readonly waiting: WaitingRetries
}

/** One pass over an assignment, starting at the committed offsets. A failure, pause or seek starts a new pass. */
export interface Reading extends Assignment, Pick<RunSignals, 'expired' | 'refuse'> {
  readonly feed: MessageFeed
  /** The handlers' signal. It says that `close` has timed out, or that the partitions belong to other consumers. */
  readonly cutoff: AbortSignal
  /** Aborted when the consumer stops or gives up its partitions. A handler's error then uses up no retry. */
  readonly ending: AbortSignal
  readonly turns: EventLoopTurns
  /** Aborted when this `Reading` ends, e.g. on a pause or seek. No message may be given to a handler after that. */
  readonly over: AbortSignal
  /** Whether the partition is paused. A throw then uses up no retry, and the pause takes the place of the back-off. */
  readonly isPaused: (partition: AssignedPartition) => boolean
  /** Like `isPaused`, but also true if the program has resumed the partition since. */
  readonly wasPaused: (partition: AssignedPartition) => boolean
}

export interface ReadingWork {
  /** The maximum number of messages in the next batch. If it is absent, the consumer's own limit applies. */
  readonly messagesMax?: number
  /** Processes or queues a batch, and resolves when the caller may pass the next one. */
  process(batch: MessageBatch): Promise<void>
  /** Resolves when the handlers have run for the queued messages, or the signal is aborted. */
  drain?(until: AbortSignal): Promise<void>
  /** Resolves when no handler is running and the offsets of all finished messages are committed. */
  finish?(): Promise<void>
  /** Commits a partition's progress again after it has lost its tail, since a commit from before may arrive late. */
  recommit?(partition: AssignedPartition): void
  /** Like `finish`, for partitions that the feed no longer delivers. The handlers of the others continue. */
  release?(partitions: readonly AssignedPartition[]): Promise<void>
}

export type BeginWork = (reading: Reading) => ReadingWork
