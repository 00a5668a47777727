/** Samples the topics beyond `metrics.topics`, which have no counters. Their dead letters must still raise an alert. */
import { noNode, type TopicImage } from '../../actors/controller/messages.ts'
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

export async function readDeadLetterEnds (
  gateway: Gateway,
  counters: Counters,
  earlier: DeadLetterEnds | undefined
): Promise<DeadLetterEnds> {
  const topics = [...gateway.metadata.topics()].filter(topic => holdsDeadLetters(settingsInForce(topic, gateway)))
  const wanted = topics.filter(({ id }) => !counters.topics.has(id)).flatMap(topic => ledHere(topic, gateway))
  const ranges = await partitionRanges(gateway, wanted)
  return new Map(topics.map(({ id, partitions }) => [
    id,
    partitions.map((one, index) => {
      const mayBeOwn = !counters.topics.has(id) && [gateway.metadata.cluster.self, noNode].includes(one.leader)
      // A new topic may not respond yet. Without an end to compare with, its first dead letter would raise no alert.
      return ranges.get(one)?.end ?? (mayBeOwn ? endIn(earlier, id, index) : NaN)
    })
  ]))
}

/** A partition that the reading lacks has been created since. */
const endIn = (ends: DeadLetterEnds | undefined, id: string, index: number): number =>
  ends === undefined ? NaN : ends.get(id)?.[index] ?? 0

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
    const hasGrown = after?.get(id)?.some((end, index) => end > endIn(before, id, index))
    if (hasGrown === true) sample.set('deadLetters.topic', 1, name)
  }
}
