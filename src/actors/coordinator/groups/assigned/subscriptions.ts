/** Resolves the subscriptions of a group's members to the names of topics. */
import type { RosterMember } from './entries.ts'
import type { TopicIndex } from './topic-index.ts'
import { addTo, itemCost, type Work } from './work.ts'

export type Subscriptions = Array<readonly [names: readonly string[], subscribers: readonly RosterMember[]]>

/** Whether the member's pattern has been matched, and its rights are known. */
export function isResolved ({ pattern, caller }: RosterMember, index: TopicIndex): boolean {
  return index.matching(pattern) !== undefined && (caller === null || index.catalog.canDecide(caller))
}

/**
 * Returns each topic's subscribers, without those that may not describe it. Members with the same subscription and
 * rights are resolved together, and topics with the same subscribers share one list, because a pattern can give
 * hundreds of members thousands of topics.
 * @returns undefined if a subscription ceased to be resolved during a pause
 */
export function* subscribersByTopic (
  members: readonly RosterMember[],
  index: TopicIndex
): Work<Subscriptions | undefined> {
  const alike = new Map<string, RosterMember[]>()
  for (const member of members) {
    const key = JSON.stringify([member.topics, member.pattern, member.caller])
    addTo(alike, key, member)
    yield key.length + itemCost
  }
  const cohorts = [...alike.values()]
  const cohortsByName = new Map<string, number[]>()
  for (const [position, cohort] of cohorts.entries()) {
    const held = yield* heldNames(cohort)
    if (!isResolved(cohort[0]!, index)) return undefined
    const { topics, pattern, caller } = cohort[0]!
    // An earlier coordinator may have matched topics that this one does not know yet.
    const matchedEarlier = held.values().filter(name => !index.hasTried(pattern, name))
    const names = new Set([...topics, ...index.matching(pattern)!, ...matchedEarlier])
    for (const name of names) {
      if (caller === null || index.catalog.mayDescribe(caller, name)) addTo(cohortsByName, name, position)
    }
    yield names.size * itemCost
  }
  const byCohorts = new Map<string, string[]>()
  for (const [name, positions] of cohortsByName) {
    addTo(byCohorts, positions.join(), name)
    yield 5 * positions.length + itemCost
  }
  const subscriptions: Subscriptions = []
  for (const names of byCohorts.values()) {
    const subscribers = cohortsByName.get(names[0]!)!.flatMap(position => cohorts[position]!)
    subscriptions.push([names, subscribers])
    yield subscribers.length * itemCost
  }
  return subscriptions
}

function* heldNames (cohort: readonly RosterMember[]): Work<Set<string>> {
  const names = new Set<string>()
  for (const { assigned } of cohort) {
    for (const { name } of assigned) names.add(name)
    yield assigned.length * itemCost
  }
  return names
}
