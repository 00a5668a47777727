/** Rules for the many APIs whose requests and responses list topics with partitions. */
import type { ApiName } from '../../../protocol/apis.ts'
import type { Denial, NamedTopic, Need } from './needs.ts'
import { each, type Response, type Rule } from './rule.ts'

/** A topic with its partitions, in any of the forms that requests have. */
export type RequestedTopic =
  { readonly name: string, readonly topicId?: string | undefined } &
  (
    { readonly partitions: ReadonlyArray<number | { readonly index: number }> } |
    { readonly partitionIndexes: readonly number[] }
  )

interface DeniedTopic<Fields> {
  readonly name: string
  readonly topicId: string | undefined
  readonly partitions: Array<Fields & Denial & { readonly index: number }>
}

type PartitionEntry<Name extends ApiName> = Response<Name> extends
  { readonly topics: ReadonlyArray<{ readonly partitions: ReadonlyArray<infer Entry> }> } ? Entry : never

/** Builds the result for a denied topic. Each requested partition gets the error and the given `fields`. */
export function deniedTopic<Fields extends object = object> (
  topic: RequestedTopic,
  denial: Denial,
  fields?: Fields
): DeniedTopic<Fields> {
  const partitions = 'partitions' in topic ? topic.partitions : topic.partitionIndexes
  return {
    name: topic.name,
    topicId: topic.topicId,
    partitions: partitions.map(one => ({ index: typeof one === 'number' ? one : one.index, ...denial, ...fields! }))
  }
}

/** Returns a response in which every partition of the request has the error. */
export function deniedTopics<Fields extends object = object> (
  denial: Denial,
  { topics }: { readonly topics: readonly RequestedTopic[] | null },
  fields?: NoInfer<Fields>
): { topics: Array<DeniedTopic<Fields>> } {
  return { topics: topics?.map(topic => deniedTopic(topic, denial, fields)) ?? [] }
}

/** Checks each of a request's `topics`. The partitions of a denied topic get the error, plus the given `fields`. */
export function eachTopic<Name extends ApiName> (
  need: Need<NamedTopic>,
  fields: Omit<PartitionEntry<NoInfer<Name>>, 'index' | keyof Denial>
): Rule<Name> {
  const entryOf = (topic: RequestedTopic, denial: Denial): unknown => deniedTopic(topic, denial, fields)
  return each<Name, never, never>('topics' as never, 'topics' as never, need as Need<unknown>, entryOf as never)
}
