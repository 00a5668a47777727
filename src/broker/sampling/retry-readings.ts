/** Asks the leaders of retry topics how many messages wait there for the groups that this broker coordinates. */
import type { TopicImage } from '../../actors/controller/messages.ts'
import { forEach } from '../../base/overlap.ts'
import { retrySourceKey, isDerivedName, parseRetrySource, retrySuffix } from '../../protocol/domain/dead-letters.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { askLeader } from '../../net/gateway/partition-leaders.ts'
import type { GroupLag } from '../../net/http/group-lines.ts'

const requestsAtOnce = 250
const silenceMsMax = 1000

/**
 * Returns the waiting retries of each consumer group that has a retry topic, or NaN if a leader has not told.
 * @param hasTime  whether more requests may be sent; the remaining partitions count as unknown
 */
export async function readRetries (
  gateway: Gateway,
  groups: readonly GroupLag[],
  hasTime: () => boolean
): Promise<Map<string, number>> {
  const retryTopics = Map.groupBy(gateway.metadata.topics(), retryingGroupOf)
  // Only a share group has `isOrdered`. Its retries wait in their own partitions, and are part of its lag.
  const retrying = groups.filter(({ groupId, isOrdered }) => isOrdered === undefined && retryTopics.has(groupId))
  const counts = new Map(retrying.map(({ groupId, retriesInPlace = 0 }) => [groupId, retriesInPlace]))
  const places = retrying.flatMap(({ groupId }) =>
    retryTopics.get(groupId)!.flatMap(topic => topic.partitions.map((_, index) => ({ groupId, topic, index })))
  )
  await forEach(places, requestsAtOnce, async ({ groupId, topic, index }) => {
    const query = { kind: 'count-pending' } as const
    const reply = hasTime() ? await askLeader(gateway, topic, index, query, silenceMsMax) : undefined
    counts.set(groupId, counts.get(groupId)! + (reply?.pending ?? NaN))
  })
  return counts
}

function retryingGroupOf ({ name, config }: TopicImage): string | undefined {
  const source = name.endsWith(retrySuffix) ? parseRetrySource(config[retrySourceKey] ?? '') : undefined
  return source !== undefined && isDerivedName(name, source) ? source.group : undefined
}
