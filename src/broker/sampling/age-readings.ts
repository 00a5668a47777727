/** Asks a partition's leader when the first message from an offset on was written. */
import { offsetQuery } from '../../actors/partition/messages.ts'
import type { Clock } from '../../base/clock.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { askLeader } from '../../net/gateway/partition-leaders.ts'
import type { AskLog } from '../monitor/lag-ages.ts'

const silenceMsMax = 500
/** How long one reading of the offsets goes on asking. */
const askingMsMax = 500

/** Returns the means to ask during one reading of the offsets. Its time begins with the first question. */
export function askingLeaders (gateway: Gateway, clock: Clock): AskLog {
  const { metadata } = gateway
  let deadlineMs: number | undefined
  return {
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
