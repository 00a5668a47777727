/**
 * Detects messages that crash the process, for example by exhausting its memory. A crashed process cannot count the
 * failure, so before processing, the consumer records a start mark in the metadata of the committed offset:
 *
 * ```
 *  starts=1   a consumer has started at this offset once; a commit that moves the offset removes the mark
 *  starts=4   three starts made no progress: process one message at a time, and commit `working` before each
 *  working    this message is being processed; a consumer that finds this mark dead-letters the message
 * ```
 *
 * A consumer that stops or hands over its partitions commits their offsets without a mark, so only crashes count.
 */
import type { AssignedPartition } from '../consumer/assignment.ts'
import type { Reading } from '../consumer/reading.ts'
import { partitionName } from '../consumer/finished-offsets.ts'
import type { Generation } from '../consumer/membership/generation.ts'
import type { ConsumedMessage, NextOffset } from '../consumer/consumed-message.ts'

const startsMax = 3
const startsPrefix = 'starts='
const working = 'working'

const markAt = ({ topic, partition, offset }: NextOffset, metadata: string): NextOffset => ({
  topic,
  partition,
  offset,
  metadata
})

export class StartMarks {
  readonly #messagesMax: number
  #generation: Generation | undefined
  readonly #begun = new Set<string>()
  /** For each partition, the offset committed with a crash counter (`starts=N`) since it was assigned. */
  readonly #marks = new Map<string, NextOffset>()
  #oneAtATimeCount = 0
  /**
   * For each partition, the last offset at which this process recorded that it was starting work. Finding that record
   * again does not indicate a crash, because the process is still alive.
   */
  readonly #own = new Map<string, number>()

  /**
   * @param messagesMax  the maximum batch size. After repeated crashes this many messages are processed one at a time,
   *   because the one that crashes the process is among them
   */
  constructor (messagesMax: number) {
    this.#messagesMax = messagesMax
  }

  /** Whether messages must be processed one at a time, each after a call of {@link mark}. */
  get isOneAtATime (): boolean {
    return this.#oneAtATimeCount > 0
  }

  /**
   * Increments the `starts` counter that is stored with each partition's committed offset, so that repeated crashes
   * there can be detected. This happens once each time that a partition is assigned.
   * @returns the messages that crashed the process, and must not be processed again
   */
  async begin (
    messages: readonly ConsumedMessage[],
    { generation, member, offsets }: Reading
  ): Promise<ReadonlySet<ConsumedMessage>> {
    if (generation !== this.#generation) {
      this.#oneAtATimeCount = 0
      this.#generation = generation
    }
    const givenUp = new Set<ConsumedMessage>()
    const marks: NextOffset[] = []
    for (const message of messages) {
      const name = partitionName(message)
      if (this.#begun.has(name)) continue
      this.#begun.add(name)
      const { offset, metadata = '' } = offsets.startOf(message) ?? {}
      const [mark = ''] = metadata.split(' ')
      const starts = mark.startsWith(startsPrefix) ? Number(mark.slice(startsPrefix.length)) + 1 || 1 : 1
      const isGivenUp = mark === working && offset === message.offset && this.#own.get(name) !== offset
      if (isGivenUp) givenUp.add(message)
      // Count this start, unless the message crashed the process. That stays recorded until it is a dead letter.
      else {
        const started = markAt(message, startsPrefix + starts)
        this.#marks.set(name, started)
        marks.push(offsets.finished.listedIn(started))
      }
      if (isGivenUp || starts > startsMax) this.#oneAtATimeCount = this.#messagesMax
    }
    if (marks.length > 0) await member.commit(generation, marks)
    return givenUp
  }

  /** Keeps the crash count in a commit if the offset has not moved, because that message may yet crash the process. */
  keptIn (next: NextOffset): NextOffset {
    const mark = this.#marks.get(partitionName(next))
    return mark?.offset === next.offset ? mark : next
  }

  forget (partition: AssignedPartition): void {
    this.#marks.delete(partitionName(partition))
  }

  revoked (partition: AssignedPartition): void {
    this.forget(partition)
    this.#begun.delete(partitionName(partition))
  }

  async unmark (message: ConsumedMessage, { generation, member, offsets }: Reading): Promise<void> {
    await member.commit(generation, [offsets.finished.listedIn(markAt(message, ''))])
  }

  async mark (message: ConsumedMessage, { generation, member, offsets }: Reading): Promise<void> {
    this.#oneAtATimeCount--
    this.#own.set(partitionName(message), message.offset)
    await member.commit(generation, [offsets.finished.listedIn(markAt(message, working))])
  }
}
