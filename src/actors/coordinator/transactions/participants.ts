/** The partitions that a transaction writes to, by topic. */
import { assert } from '../../../base/assert.ts'
import type { TopicId } from '../../../base/ids.ts'
import type { Participants } from './transaction-entry.ts'

export class ParticipantSet {
  readonly #topics = new Map<TopicId, Set<number>>()
  #count = 0

  constructor (topics: Participants = []) {
    this.add(topics)
  }

  get count (): number {
    return this.#count
  }

  add (topics: Participants): void {
    for (const [topic, partitions] of topics) {
      let known = this.#topics.get(topic)
      if (known === undefined) this.#topics.set(topic, known = new Set())
      this.#count -= known.size
      for (const partition of partitions) known.add(partition)
      this.#count += known.size
    }
  }

  /** Returns the partitions in `topics` that are not in this set. */
  without (topics: Participants): Participants {
    return topics
      .map(([topic, partitions]) =>
        [topic, partitions.filter(partition => this.#topics.get(topic)?.has(partition) !== true)] as const
      )
      .filter(([, partitions]) => partitions.length > 0)
  }

  list (): Participants {
    return Array.from(this.#topics, ([topic, partitions]) => [topic, [...partitions]])
  }

  checkInvariants (): void {
    const count = this.#topics.values().reduce((sum, { size }) => sum + size, 0)
    assert(count === this.#count, 'the count of participants matches their topics')
  }
}
