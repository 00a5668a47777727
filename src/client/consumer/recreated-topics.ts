/**
 * Tracks how far a consumer has read in topics that were recreated during its life. `commitOffset` takes a bare number,
 * and one that lies further ahead was read from the old topic.
 */
import type { TopicIds } from '../cluster/topic-ids.ts'
import type { NextOffset } from './consumed-message.ts'

export class RecreatedTopics {
  readonly #ids = new Map<string, string>()
  /** For each recreated topic, the highest offset reached in each partition. */
  readonly #reached = new Map<string, number[]>()

  learn (topicIds: TopicIds): void {
    for (const [topic, id] of topicIds) {
      if ((this.#ids.get(topic) ?? id) !== id) this.#reached.set(topic, [])
      this.#ids.set(topic, id)
    }
  }

  reach (offsets: Iterable<NextOffset>): void {
    for (const { topic, partition, offset } of offsets) {
      const reached = this.#reached.get(topic)
      if (reached !== undefined) reached[partition] = Math.max(reached[partition] ?? 0, offset)
    }
  }

  isOld ({ topic, partition, offset }: NextOffset): boolean {
    const reached = this.#reached.get(topic)
    return reached !== undefined && offset > (reached[partition] ?? 0)
  }
}
