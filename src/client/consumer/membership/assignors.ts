/**
 * The partition assignors that this SDK offers when it joins a group. A group needs an assignor that all its members
 * offer, so this list decides which other Kafka clients can share a group with the SDK.
 */
import type { AssignedTopic } from '../assignment.ts'
import { assignRanges, byName, type Subscriber } from './range-assignor.ts'

/** The assignors by their names in the protocol, the preferred one first. */
export const assignors: ReadonlyMap<string, typeof assignRanges> = new Map([
  ['range', assignRanges],
  ['roundrobin', assignRoundRobin],
  // This is kafkajs's name for round robin, which is the only assignor that kafkajs offers by default.
  ['RoundRobinAssigner', assignRoundRobin]
])

/** Gives the partitions of all topics to the members in turn, and skips a member that does not read the topic. */
export function assignRoundRobin (
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>
): Map<string, AssignedTopic[]> {
  const assigned = new Map(members.map(({ id }): [string, AssignedTopic[]] => [id, []]))
  const sorted = members.toSorted(byName)
  let turn = 0
  for (const topic of [...partitionCounts.keys()].sort()) {
    const readers = [...sorted.slice(turn), ...sorted.slice(0, turn)].filter(({ topics }) => topics.includes(topic))
    const all = Array.from({ length: partitionCounts.get(topic)! }, (_, partition) => partition)
    if (readers.length === 0 || all.length === 0) continue
    const readerOf = (partition: number): Subscriber => readers[partition % readers.length]!
    for (const [{ id }, partitions] of Map.groupBy(all, readerOf)) assigned.get(id)!.push({ topic, partitions })
    turn = sorted.indexOf(readerOf(all.length - 1)) + 1
  }
  return assigned
}
