/** Set operations on lists of partitions. A list may name a topic more than once. */
import type { TopicId } from '../../../../base/ids.ts'

export interface Partitions {
  readonly id: TopicId
  readonly partitions: readonly number[]
}

/** Includes the topic's name, because members subscribe by name and a coordinator's metadata may lack the topic. */
export interface NamedPartitions extends Partitions {
  readonly name: string
}

/** Returns the partitions that pass the test, and omits topics without any. */
export function select<Topic extends Partitions> (
  list: readonly Topic[],
  passes: (id: TopicId, partition: number) => boolean
): Topic[] {
  return list
    .map(topic => ({ ...topic, partitions: topic.partitions.filter(partition => passes(topic.id, partition)) }))
    .filter(({ partitions }) => partitions.length > 0)
}

export function intersection<Topic extends Partitions> (list: readonly Topic[], other: readonly Partitions[]): Topic[] {
  const index = indexOf(other)
  return select(list, (id, partition) => index.get(id)?.has(partition) === true)
}

export function difference<Topic extends Partitions> (list: readonly Topic[], other: readonly Partitions[]): Topic[] {
  const index = indexOf(other)
  return select(list, (id, partition) => index.get(id)?.has(partition) !== true)
}

export function isSubset (list: readonly Partitions[], other: readonly Partitions[]): boolean {
  return difference(list, other).length === 0
}

export function areSame (list: readonly Partitions[], other: readonly Partitions[]): boolean {
  return isSubset(list, other) && isSubset(other, list)
}

/** Returns each topic once, with its partitions in ascending order. */
export function merged (list: readonly NamedPartitions[]): NamedPartitions[] {
  return Array.from(Map.groupBy(list, ({ id }) => id), ([id, same]) => ({
    id,
    name: same[0]!.name,
    partitions: same.flatMap(({ partitions }) => partitions).sort((a, b) => a - b)
  }))
}

function indexOf (list: readonly Partitions[]): Map<TopicId, Set<number>> {
  const index = new Map<TopicId, Set<number>>()
  for (const { id, partitions } of list) {
    const set = index.get(id) ?? new Set()
    for (const partition of partitions) set.add(partition)
    index.set(id, set)
  }
  return index
}
