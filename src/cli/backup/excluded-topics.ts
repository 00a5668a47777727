/** Parses the flags that name topics. */
import { topicNameProblem } from '../../config/topic-config.ts'
import { internalTopic } from '../../protocol/domain/internal-topics.ts'
import { reject } from '../terminal/times.ts'

export const topicsIn = (values: readonly string[]): string[] => [
  ...new Set(values.flatMap(names => names.match(/[^,\s]+/g) ?? []))
]

export function excludedTopics (values: readonly string[], { fromKafka }: { readonly fromKafka: boolean }): string[] {
  const excluded = topicsIn(values)
  for (const name of excluded) {
    // A backup of RingMQ only warns about an impossible name, so that a scheduled one keeps running.
    if (fromKafka && topicNameProblem(name) !== undefined) reject('--exclude', name, 'whole topic names, not patterns')
    if (!fromKafka && internalTopic(name) !== undefined) reject('--exclude', name, 'any topic that is not internal')
  }
  return excluded
}
