/**
 * Finds messages that end the process, as by running out of memory: nobody is left to count their failures.
 *
 * ```
 *  committed offset 17, with the metadata
 *  starts=1   work began here, once since the last progress; progress commits an offset without metadata
 *  starts=4   three starts were without progress: from now on one message at a time, and before each
 *  working    this very message is worked on. Whoever reads that after an assignment gives it up
 * ```
 *
 * A consumer that stops or hands its partitions over commits their offsets without a mark, so that only crashes count.
 */
import type { Reading } from '../consumer/consumer-loop.ts'
import { partitionName } from '../consumer/finished-offsets.ts'
import type { Generation } from '../consumer/group-member.ts'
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
  /** As they were after the assignment, by partition. */
  #committed: ReadonlyMap<string, NextOffset> = new Map()
  readonly #begun = new Set<string>()
  #oneAtATimeCount = 0
  /** Offsets with a mark of this process, by partition: it lives, so the message did not end it. */
  readonly #own = new Map<string, number>()

  /** @param messagesMax  that are worked on before their offsets are committed: one of these ends the process */
  constructor (messagesMax: number) {
    this.#messagesMax = messagesMax
  }

  /** Messages must be worked on one at a time, each after {@link mark}. */
  get isOneAtATime (): boolean {
    return this.#oneAtATimeCount > 0
  }

  /** Notes that work begins. @returns those that must not be worked on again */
  async begin (
    messages: readonly ConsumedMessage[],
    { generation, member, offsets }: Reading
  ): Promise<ReadonlySet<ConsumedMessage>> {
    if (generation !== this.#generation) {
      this.#committed = new Map((await member.offsets(generation)).map(next => [partitionName(next), next]))
      this.#begun.clear()
      this.#oneAtATimeCount = 0
      this.#generation = generation
    }
    const givenUp = new Set<ConsumedMessage>()
    const marks: NextOffset[] = []
    for (const message of messages) {
      const name = partitionName(message)
      if (this.#begun.has(name)) continue
      this.#begun.add(name)
      const { offset, metadata = '' } = this.#committed.get(name) ?? {}
      const [mark = ''] = metadata.split(' ')
      const starts = mark.startsWith(startsPrefix) ? Number(mark.slice(startsPrefix.length)) + 1 || 1 : 1
      const isGivenUp = mark === working && offset === message.offset && this.#own.get(name) !== offset
      if (isGivenUp) givenUp.add(message)
      // The mark of a message that is given up stays until the message is stored elsewhere.
      else marks.push(offsets.finished.listedIn(markAt(message, startsPrefix + starts)))
      if (isGivenUp || starts > startsMax) this.#oneAtATimeCount = this.#messagesMax
    }
    if (marks.length > 0) await member.commit(generation, marks)
    return givenUp
  }

  async mark (message: ConsumedMessage, { generation, member, offsets }: Reading): Promise<void> {
    this.#oneAtATimeCount--
    this.#own.set(partitionName(message), message.offset)
    await member.commit(generation, [offsets.finished.listedIn(markAt(message, working))])
  }
}
