/**
 * Divides the partitions of each topic into ranges among its subscribers. It matches the `range` assignor of other
 * Kafka clients, so a group can mix clients. Only the small topics of retrying consumers are placed differently.
 */
import { rangeShifts } from '../../../protocol/domain/dead-letters.ts'
import type { AssignedTopic } from '../assignment.ts'

export interface Subscriber {
  readonly id: string
  /** The static member id. It survives a restart, so the member gets the same partitions again. */
  readonly instanceId: string | null
  readonly topics: readonly string[]
}

/**
 * @param partitionCounts  the number of partitions of each existing topic
 * @param group  spreads the small topics of this group. It is unset for a list of names, because such a program may
 *   rely on getting the same partitions of all its topics.
 */
export function assignRanges (
  members: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
  group?: string
): Map<string, AssignedTopic[]> {
  const assigned = new Map(members.map(({ id }): [string, AssignedTopic[]] => [id, []]))
  const sorted = [...members].sort(byName)
  const readersOf = (topic: string): Subscriber[] => sorted.filter(({ topics }) => topics.includes(topic))
  const small = [...partitionCounts].filter(([topic, count]) => count < readersOf(topic).length)
  const shifts = group === undefined ? undefined : rangeShifts(group, new Map(small))
  for (const [topic, count] of partitionCounts) {
    const readers = readersOf(topic)
    readers.push(...readers.splice(0, (shifts?.get(topic) ?? 0) % readers.length))
    const share = Math.floor(count / readers.length)
    /** The number of members that get one extra partition. */
    const rest = count % readers.length
    let next = 0
    for (const [i, { id }] of readers.entries()) {
      const length = share + (i < rest ? 1 : 0)
      if (length > 0) assigned.get(id)!.push({ topic, partitions: Array.from({ length }, () => next++) })
    }
  }
  return assigned
}

/** Sorts the members that have a fixed `instanceId` first, by that id, and the others by member id. */
export function byName (a: Subscriber, b: Subscriber): number {
  if ((a.instanceId === null) !== (b.instanceId === null)) return a.instanceId === null ? 1 : -1
  const [nameOfA, nameOfB] = [a.instanceId ?? a.id, b.instanceId ?? b.id]
  return nameOfA < nameOfB ? -1 : nameOfA > nameOfB ? 1 : 0
}
