/** The messages that a retrying consumer has taken from one partition, until their outcomes are committed. */
import type { AssignedPartition } from '../consumer/assignment.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import type { FinishedOffsets } from '../consumer/finished-offsets.ts'
import type { Failure, RetriedMessage } from './failed-message.ts'
import type { Progress } from './failure-store.ts'

export interface TakenMessage {
  readonly message: ConsumedMessage
  readonly backlog: PartitionBacklog
  /** The offset after the previous message. There is nothing to process between it and this message. */
  readonly start: number
  /** Whether the message has crashed the process, and must not be processed again. */
  readonly isGivenUp: boolean
  isDone: boolean
  failure: Failure | undefined
  /** In `wait` mode, what the handler gets when it is called again. */
  retry: RetriedMessage | undefined
  nextInSequence: TakenMessage | undefined
}

/** The number of runs of finished messages after which no more are listed, so that the list fits the metadata. */
const runsMax = 150

const sizeOf = ({ key, value }: ConsumedMessage): number => (key?.length ?? 0) + (value?.length ?? 0)

export class PartitionBacklog implements AssignedPartition {
  readonly topic: string
  readonly partition: number
  messages: TakenMessage[] = []
  /** The size of their keys and values. */
  bytes = 0
  /** The offset that the feed has reached. Transaction markers may follow the last message. */
  end = 0
  /** Whether the last progress is not stored yet. Until it is, no message may start and nothing may be committed. */
  isHeld = false
  readonly #finished: FinishedOffsets
  #lastOffset = -1
  /** Whether the log has lost its tail, so that an offset may stand for two messages. */
  #isRewound = false

  constructor ({ topic, partition }: AssignedPartition, finished: FinishedOffsets) {
    this.topic = topic
    this.partition = partition
    this.#finished = finished
  }

  add (message: ConsumedMessage, isGivenUp: boolean): TakenMessage {
    if (message.offset <= this.#lastOffset) {
      this.#isRewound = true
      this.#finished.clear()
    }
    const taken = {
      message,
      backlog: this,
      start: this.#lastOffset + 1,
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
   * Removes the finished messages, and returns what must be committed for them. Those that follow an unfinished one are
   * added to the finished offsets.
   * @param isEnding  whether to remove them even if the list of finished offsets may be cut off
   */
  settle (isEnding: boolean): Progress {
    const open: TakenMessage[] = []
    const failures: Failure[] = []
    let hasLaterFailures = false
    let runs = 0
    for (const taken of this.messages) {
      const { message, start, isDone, failure } = taken
      const before = open.at(-1)
      if (!isDone || (before !== undefined && (this.#isRewound || (runs >= runsMax && !isEnding)))) {
        // Any gap may be a run, because the feed skips what an earlier owner has listed.
        if (before !== undefined && before.message.offset + 1 < message.offset) runs++
        open.push(taken)
        continue
      }
      this.bytes -= sizeOf(message)
      if (before !== undefined) this.#finished.add(message, start)
      if (failure === undefined) continue
      failures.push(failure)
      hasLaterFailures ||= before !== undefined
    }
    this.messages = open
    if (open.length === 0) this.#isRewound = false
    const { topic, partition } = this
    return { next: { topic, partition, offset: open[0]?.message.offset ?? this.end }, failures, hasLaterFailures }
  }
}
