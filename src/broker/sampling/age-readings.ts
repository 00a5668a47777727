/** Asks a partition's leader when the first message from an offset on was written, and tells how long it is kept. */
import { offsetQuery } from '../../actors/partition/messages.ts'
import { partitionConfig } from '../../actors/partition/partition-config.ts'
import type { Clock } from '../../base/clock.ts'
import { withOthersRetention } from '../../config/agreed-retention.ts'
import { withInherited } from '../../config/cluster-defaults.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { askLeader } from '../../net/gateway/partition-leaders.ts'
import type { AskLog } from '../monitor/lag-ages.ts'

const silenceMsMax = 500
/** How long one reading of the offsets goes on asking. */
const askingMsMax = 500

/** Returns a clock whose monotonic time also moves with a test's manual clock, because retention follows that. */
export const ageingClock = (clock: Clock & { readonly isManual?: boolean }): Clock =>
  clock.isManual === true
    ? { wallMs: () => clock.wallMs(), monotonicMs: () => clock.monotonicMs() + clock.wallMs() }
    : clock

/** Returns the means to ask during one reading of the offsets. Its time begins with the first question. */
export function askingLeaders (gateway: Gateway, clock: Clock, config: BrokerConfig): AskLog {
  const { metadata } = gateway
  let deadlineMs: number | undefined
  const retentions = new Map<string, number>()
  const retentionOf = (topic: string): number => {
    const { cluster } = metadata
    const settings = withInherited(metadata.byName(topic)?.config ?? {}, cluster)
    const { retentionMs, retryGroup } = partitionConfig(config, withOthersRetention(settings, cluster.othersRetention))
    return retentionMs < 0 || retryGroup !== undefined ? Infinity : retentionMs
  }
  return {
    retentionMs: topic => retentions.get(topic) ?? retentions.set(topic, retentionOf(topic)).get(topic)!,
    hasTime: () => clock.monotonicMs() < (deadlineMs ??= clock.monotonicMs() + askingMsMax),
    async firstMessage (topic, index, firstFrom) {
      const query = { kind: 'list-offset', timestamp: offsetQuery.latest, leaderEpoch: -1, firstFrom } as const
      const reply = await askLeader(gateway, metadata.byName(topic), index, query, silenceMsMax)
      if (reply?.timestamp === undefined) return undefined
      const { offset, timestamp } = reply
      return { offset, atMs: timestamp < 0 ? NaN : timestamp - clock.wallMs() + clock.monotonicMs() }
    }
  }
}
