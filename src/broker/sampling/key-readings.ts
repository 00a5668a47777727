/** Asks partition leaders for the blocked keys of the share groups that this broker coordinates. */
import { remoteKeysMax } from '../../actors/partition/share/messages.ts'
import { forEach } from '../../base/overlap.ts'
import type { KeyReading } from '../monitor/blocked-keys.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { askLeader } from '../../net/gateway/partition-leaders.ts'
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
  const places = groups.filter(({ isOrdered }) => isOrdered !== undefined)
    .flatMap(({ groupId, isOrdered, members, topics }) =>
      topics.flatMap(({ topic, partitions }) =>
        partitions.filter(({ lag }) => lag !== 0)
          .map(({ index, committed, lag = 0 }) => ({
            groupId,
            isOrdered,
            isEmpty: members === 0,
            topic,
            partition: index,
            start: committed,
            lag
          }))
      )
    ).sort((a, b) => b.lag - a.lag)
  const readings: KeyReading[] = []
  await forEach(places, requestsAtOnce, async ({ lag, ...place }) => {
    // The lag is 0 here only if the leader has just failed to report it.
    const asks = lag > 0 && !place.isEmpty && hasTime()
    readings.push({ ...place, window: asks ? await readWindow(gateway, place) : undefined })
  })
  return readings
}

async function readWindow (gateway: Gateway, { groupId, topic, partition }: Place): Promise<KeyReading['window']> {
  const query = { kind: 'share-describe-keys', groupId, keysMax: remoteKeysMax, isMonitor: true } as const
  const reply = await askLeader(gateway, gateway.metadata.byName(topic), partition, query, silenceMsMax)
  return reply !== undefined && reply.windowCount > 0 && reply.isLoading !== true ? reply : undefined
}
