/** Asks a partition's leader when the first message from an offset on was written. */
import { type ListedOffset, offsetQuery } from '../../actors/partition/messages.ts'
import type { Clock } from '../../base/clock.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { addressTo, leaderOf } from '../../net/gateway/partition-leaders.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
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
      const leader = leaderOf(metadata, metadata.byName(topic), index)
      if (leader === undefined) return undefined
      const query = { kind: 'list-offset', timestamp: offsetQuery.latest, leaderEpoch: -1, firstFrom } as const
      const { target, request } = addressTo(leader, gateway.links, query, silenceMsMax)
      const reply = await gateway.callAsync(target, request, silenceMsMax) as Partial<ListedOffset>
      const { errorCode, offset, timestamp } = reply
      if (errorCode !== ErrorCode.NONE || timestamp === undefined) return undefined
      return { offset: offset!, atMs: timestamp < 0 ? NaN : timestamp - clock.wallMs() + clock.monotonicMs() }
    }
  }
}
