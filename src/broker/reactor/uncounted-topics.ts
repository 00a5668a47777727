/** Samples the topics beyond `metrics.topics`, which have no counters. Their dead letters must still raise an alert. */
import type { TopicImage } from '../../actors/controller/messages.ts'
import { holdsDeadLetters } from '../../protocol/domain/dead-letters.ts'
import { isInternal } from '../../protocol/domain/internal-topics.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { partitionRanges } from '../../net/gateway/partition-ranges.ts'
import { settingsInForce } from '../../net/gateway/retry-owners.ts'
import type { Counters } from '../monitor/counter-samples.ts'
import type { Sample } from '../monitor/sample.ts'

/** The end offsets of each dead-letter topic, by topic id. They are NaN unless this broker leads without counting. */
export type DeadLetterEnds = ReadonlyMap<string, readonly number[]>

const ledHere = (topic: TopicImage, { metadata }: Gateway) =>
  topic.partitions.flatMap(({ leader }, index) => leader === metadata.cluster.self ? { topic, index } : [])

export async function readDeadLetterEnds (gateway: Gateway, counters: Counters): Promise<DeadLetterEnds> {
  const topics = [...gateway.metadata.topics()].filter(topic => holdsDeadLetters(settingsInForce(topic, gateway)))
  const wanted = topics.filter(({ id }) => !counters.topics.has(id)).flatMap(topic => ledHere(topic, gateway))
  const ranges = await partitionRanges(gateway, wanted)
  return new Map(topics.map(({ id, partitions }) => [id, partitions.map(one => ranges.get(one)?.end ?? NaN)]))
}

/** Marks the rates of this broker's uncounted topics as unknown, and notes their new dead letters. */
export function sampleUncounted (
  sample: Sample,
  gateway: Gateway,
  counters: Counters,
  [before, after]: ReadonlyArray<DeadLetterEnds | undefined>
): void {
  const uncounted = [...gateway.metadata.topics()]
    .filter(topic => !counters.topics.has(topic.id) && !isInternal(topic) && ledHere(topic, gateway).length > 0)
  sample.omitted.set('topic', uncounted.length)
  for (const { id, name } of uncounted) {
    sample.set('topic.messagesIn', NaN, name)
    const hasGrown = before !== undefined && after?.get(id)?.some((end, index) => end > (before.get(id)?.[index] ?? 0))
    if (hasGrown === true) sample.set('deadLetters.topic', 1, name)
  }
}
