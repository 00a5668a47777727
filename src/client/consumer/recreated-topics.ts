/**
 * Tracks how far a consumer has read in each topic, and in deleted topics of the same name. `commitOffset` gets no
 * topic id, so it uses this to recognize an offset from a deleted topic, which it must not commit to the new one.
 */
import type { TopicIds } from '../cluster/topic-ids.ts'
import type { NextOffset } from './consumed-message.ts'
import { keepRecent } from './membership/topic-patterns.ts'

interface Reached {
  readonly id: string
  /** The highest offset reached in each partition of the topic that exists now, which `id` identifies. */
  readonly present: number[]
  /** The highest offset reached in each partition of any topic of this name, including deleted topics. */
  readonly ever: number[]
}

export class RecreatedTopics {
  readonly #topics = new Map<string, Reached>()

  learn (topicIds: TopicIds): void {
    const current = Array.from(topicIds, ([topic, id]): [string, Reached] => {
      const known = this.#topics.get(topic)
      return [topic, known?.id === id ? known : { id, present: [], ever: known?.ever ?? [] }]
    })
    keepRecent(this.#topics, current)
  }

  /** Treats all topics as recreated. Those of a restored cluster keep their ids, but reuse offsets. */
  replaceAll (): void {
    for (const { present } of this.#topics.values()) present.length = 0
  }

  reach (offsets: Iterable<NextOffset>): void {
    for (const { topic, partition, offset } of offsets) {
      const known = this.#topics.get(topic)
      if (known === undefined) continue
      known.present[partition] = Math.max(known.present[partition] ?? 0, offset)
      known.ever[partition] = Math.max(known.ever[partition] ?? 0, offset)
    }
  }

  isOld ({ topic, partition, offset }: NextOffset): boolean {
    const known = this.#topics.get(topic)
    return offset > (known?.present[partition] ?? 0) && offset <= (known?.ever[partition] ?? 0)
  }
}
