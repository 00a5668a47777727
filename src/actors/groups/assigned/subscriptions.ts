/** Resolves the subscriptions of a group's members to the names of topics. */
import type { RosterMember } from './entries.ts'
import type { TopicIndex } from './topic-index.ts'

/**
 * Returns each topic's subscribers, without those that may not describe it. Members with the same subscription and
 * rights are resolved together, and topics with the same subscribers share one list, because a pattern can give
 * hundreds of members thousands of topics.
 */
export function subscribersByTopic (
  members: readonly RosterMember[],
  index: TopicIndex
): Array<readonly [name: string, subscribers: readonly RosterMember[]]> {
  const cohorts = [
    ...Map.groupBy(members, ({ topics, pattern, caller }) => JSON.stringify([topics, pattern, caller])).values()
  ]
  const cohortsByName = new Map<string, number[]>()
  for (const [position, cohort] of cohorts.entries()) {
    for (const name of namesOf(cohort, index)) {
      if (cohortsByName.has(name)) cohortsByName.get(name)!.push(position)
      else cohortsByName.set(name, [position])
    }
  }
  return [...Map.groupBy(cohortsByName, ([, positions]) => positions.join()).values()].flatMap(same => {
    const subscribers = same[0]![1].flatMap(position => cohorts[position]!)
    return same.map(([name]) => [name, subscribers] as const)
  })
}

function namesOf (cohort: readonly RosterMember[], index: TopicIndex): string[] {
  const { topics, pattern, caller } = cohort[0]!
  // An earlier coordinator may have matched topics that this one does not know yet.
  const matchedEarlier = cohort.flatMap(({ assigned }) => assigned.map(({ name }) => name))
    .filter(name => !index.hasTried(pattern, name))
  return [...new Set([...topics, ...index.matching(pattern)!, ...matchedEarlier])]
    .filter(name => caller === null || index.catalog.mayDescribe(caller, name))
}
