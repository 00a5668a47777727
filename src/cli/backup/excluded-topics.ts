/** Parses the flag `--exclude`. */
import { topicNameProblem } from '../../config/topic-config.ts'
import { internalTopic } from '../../domain/internal-topics.ts'
import { reject } from '../terminal/times.ts'

export function excludedTopics (values: readonly string[], { fromKafka }: { readonly fromKafka: boolean }): string[] {
  const excluded = [...new Set(values.flatMap(names => names.match(/[^,\s]+/g) ?? []))]
  for (const name of excluded) {
    // A backup of RingMQ only warns about an impossible name, so that a scheduled one keeps running.
    if (fromKafka && topicNameProblem(name) !== undefined) reject('--exclude', name, 'whole topic names, not patterns')
    if (!fromKafka && internalTopic(name) !== undefined) reject('--exclude', name, 'any topic that is not internal')
  }
  return excluded
}
