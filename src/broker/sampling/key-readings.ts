/** Asks partition leaders for the blocked keys of the ordered share groups that this broker coordinates. */
import { remoteKeysMax, type ShareKeysDescribed } from '../../actors/partition/share/messages.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { KeyReading } from '../monitor/blocked-keys.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { addressTo, leaderOf } from '../../net/gateway/partition-leaders.ts'
import type { GroupLag } from '../../net/http/group-lines.ts'

/** A leader walks its whole window to respond, so few requests are in flight at once. */
const requestsAtOnce = 16
const silenceMsMax = 1000

type Place = Omit<KeyReading, 'window'>

/**
 * Reads the partitions with unfinished records, those with the most first.
 * @param hasTime  whether more requests may be sent; the remaining partitions count as unknown
 */
export async function readKeys (
  gateway: Gateway,
  groups: readonly GroupLag[],
  hasTime: () => boolean
): Promise<KeyReading[]> {
  const places = groups.filter(({ isOrdered }) => isOrdered === true)
    .flatMap(({ groupId, members, topics }) =>
      topics.flatMap(({ topic, partitions }) =>
        partitions.filter(({ lag }) => lag !== 0)
          .map(({ index, committed, lag = 0 }) => ({
            groupId,
            isEmpty: members === 0,
            topic,
            partition: index,
            start: committed,
            lag
          }))
      )
    ).sort((a, b) => b.lag - a.lag).values()
  const readings: KeyReading[] = []
  await Promise.all(Array.from({ length: requestsAtOnce }, async () => {
    for (const { lag, ...place } of places) {
      // The lag is 0 here only if the leader has just failed to report it.
      const asks = lag > 0 && !place.isEmpty && hasTime()
      readings.push({ ...place, window: asks ? await askLeader(gateway, place) : undefined })
    }
  }))
  return readings
}

async function askLeader (gateway: Gateway, { groupId, topic, partition }: Place): Promise<KeyReading['window']> {
  const leader = leaderOf(gateway.metadata, gateway.metadata.byName(topic), partition)
  if (leader === undefined) return undefined
  const query = { kind: 'share-describe-keys', groupId, keysMax: remoteKeysMax, isMonitor: true } as const
  const { target, request } = addressTo(leader, gateway.links, query, silenceMsMax)
  const reply = await gateway.callAsync(target, request, silenceMsMax)
  if (reply.kind !== 'share-keys-described') return undefined
  const described = reply as ShareKeysDescribed
  const { errorCode, windowCount, isLoading = false } = described
  return errorCode === ErrorCode.NONE && windowCount > 0 && !isLoading ? described : undefined
}
