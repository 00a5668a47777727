/** Holds the messages that a retrying consumer has fetched from one partition, until their outcomes are committed. */
import { retryingMark } from '../../protocol/domain/dead-letters.ts'
import type { MessageAttempt } from '../attempts/message-attempt.ts'
import type { AssignedPartition } from '../consumer/assignment.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { type FinishedOffsets, partitionName } from '../consumer/finished-offsets.ts'
import type { PartitionHandlers } from '../consumer/partition-handlers.ts'
import type { Failure, RetriedMessage } from './failed-message.ts'
import type { Progress } from './failure-store.ts'

export interface TakenMessage {
  readonly message: ConsumedMessage
  readonly backlog: PartitionBacklog
  /** The offset after the previous message. Any offsets from there up to this message hold nothing to process. */
  readonly start: number
  /** Whether the message has crashed the process, and must not be processed again. */
  readonly isGivenUp: boolean
  isDone: boolean
  failure: Failure | undefined
  /** In the retry mode `wait`, which retries in place, the message to pass to the handler at its next attempt. */
  retry: RetriedMessage | undefined
  nextInSequence: TakenMessage | undefined
}

/** The unfinished messages of one partition or key, which are processed in order. */
export interface Sequence {
  readonly name: string
  first: TakenMessage
  last: TakenMessage
  /** The running attempt at the first message. */
  attempt: MessageAttempt | undefined
}

/** The most ranges of finished messages to list in an offset commit, so that the list fits into its metadata. */
const runsMax = 150

const sizeOf = ({ key, value }: ConsumedMessage): number => (key?.length ?? 0) + (value?.length ?? 0)

export class PartitionBacklog implements AssignedPartition {
  readonly topic: string
  readonly partition: number
  readonly name: string
  readonly handlers: PartitionHandlers
  /** The sequences that are waiting for a worker. */
  readonly ready = new Set<Sequence>()
  messages: TakenMessage[] = []
  /** The total size of the keys and values in `messages`. */
  bytes = 0
  /** The offset that reading has reached. It may be past commit or abort records that follow the last message. */
  end = 0
  /** Whether a failed commit is being retried. Until it succeeds, no message may start and no other commit may run. */
  isHeld = false
  readonly #finished: FinishedOffsets
  #lastOffset = -1

  constructor ({ topic, partition }: AssignedPartition, finished: FinishedOffsets, handlers: PartitionHandlers) {
    this.handlers = handlers
    this.topic = topic
    this.partition = partition
    this.name = partitionName(this)
    this.#finished = finished
  }

  add (message: ConsumedMessage, isGivenUp: boolean): TakenMessage {
    const taken = {
      message,
      backlog: this,
      start: Math.min(this.#lastOffset + 1, message.offset), // offsets go back after a loss
      isGivenUp,
      isDone: false,
      failure: undefined,
      retry: undefined,
      nextInSequence: undefined
    }
    this.#lastOffset = message.offset
    this.messages.push(taken)
    this.bytes += sizeOf(message)
    return taken
  }

  /**
   * Removes the finished messages, and returns the offset to commit and the failures to store. The offset cannot pass
   * an unfinished message, so later ones that have finished are listed in the commit's metadata (`#finished`).
   * @param isEnding  whether this is the last commit, which lists them all even if the metadata may be truncated
   */
  settle (isEnding: boolean): Progress {
    const open: TakenMessage[] = []
    const failures: Failure[] = []
    let hasLaterFailures = false
    let hasLostFailures = false
    let runs = 0
    for (const taken of this.messages) {
      const { message, start, isDone, failure } = taken
      const before = open.at(-1)
      if (!isDone || (before !== undefined && (this.#mustWait(message) || (runs >= runsMax && !isEnding)))) {
        // `runs` counts the ranges of finished messages that the commit must list. Count every gap between offsets as
        // one, because the partition's previous consumer may have finished the messages in it.
        if (before !== undefined && before.message.offset + 1 < message.offset) runs++
        open.push(taken)
        continue
      }
      this.bytes -= sizeOf(message)
      if (before !== undefined) this.#finished.add(message, start)
      if (failure === undefined) continue
      failures.push(failure)
      hasLaterFailures ||= before !== undefined
      hasLostFailures ||= this.#finished.predatesRestart(message)
    }
    this.messages = open
    const { topic, partition } = this
    const next = { topic, partition, offset: this.#finished.offsetToCommit(this, open[0]?.message) }
    // Nothing else tells the console of a retry in place.
    const isRetrying = !isEnding && open.some(({ isDone, retry }) => !isDone && retry !== undefined)
    return {
      next: isRetrying ? { ...next, metadata: retryingMark } : next,
      failures,
      hasLaterFailures,
      hasReusedOffsets: hasLostFailures || this.#finished.isReused(next)
    }
  }

  /** Whether only the committed offset can show that a message is finished. */
  #mustWait (message: ConsumedMessage): boolean {
    return !this.#finished.canList(message) && !this.#finished.predatesRestart(message)
  }
}
