/** Bounds what a consumer remembers about topics. With a pattern, any number of them can come and go. */

const formerTopicsMax = 10_000

/** Stores the entries of the topics that are read now, and forgets the oldest of the others if there are too many. */
export function keepRecent<T> (byTopic: Map<string, T>, current: ReadonlyArray<readonly [string, T]>): void {
  for (const [topic, value] of current) {
    byTopic.delete(topic)
    byTopic.set(topic, value)
  }
  for (const topic of byTopic.keys()) {
    if (byTopic.size <= current.length + formerTopicsMax) break
    byTopic.delete(topic)
  }
}
