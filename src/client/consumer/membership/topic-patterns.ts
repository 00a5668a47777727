/** Matches topics by patterns, and bounds what a consumer remembers of them, since any number can come and go. */

const formerTopicsMax = 10_000

/** Uses `search`, because with the flags `g` and `y`, `test` would continue where its last match ended. */
export const matchesAny = (patterns: readonly RegExp[], topic: string): boolean =>
  patterns.some(pattern => topic.search(pattern) >= 0)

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
