/** Asks the leaders of retry topics how many messages wait there for the groups that this broker coordinates. */
import type { TopicImage } from '../../actors/controller/messages.ts'
import type { PendingCounted } from '../../actors/partition/messages.ts'
import { retrySourceKey, isDerivedName, parseRetrySource, retrySuffix } from '../../protocol/domain/dead-letters.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { addressTo, leaderOf } from '../../net/gateway/partition-leaders.ts'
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
  const unasked = places.values()
  await Promise.all(Array.from({ length: Math.min(requestsAtOnce, places.length) }, async () => {
    for (const { groupId, topic, index } of unasked) {
      const pending = hasTime() ? await askLeader(gateway, topic, index) : NaN
      counts.set(groupId, counts.get(groupId)! + pending)
    }
  }))
  return counts
}

function retryingGroupOf ({ name, config }: TopicImage): string | undefined {
  const source = name.endsWith(retrySuffix) ? parseRetrySource(config[retrySourceKey] ?? '') : undefined
  return source !== undefined && isDerivedName(name, source) ? source.group : undefined
}

async function askLeader (gateway: Gateway, topic: TopicImage, index: number): Promise<number> {
  const leader = leaderOf(gateway.metadata, topic, index)
  if (leader === undefined) return NaN
  const { target, request } = addressTo(leader, gateway.links, { kind: 'count-pending' }, silenceMsMax)
  const { errorCode, pending } = await gateway.callAsync(target, request, silenceMsMax) as Partial<PendingCounted>
  return errorCode === ErrorCode.NONE ? pending! : NaN
}
