/** DescribeShareKeys: asks partition leaders which keys hold up a share group. */
import type { BlockedKey, ShareKeysDescribed } from '../../../../actors/share/messages.ts'
import { ErrorCode } from '../../../../domain/error-code.ts'
import type { RequestOf, ResponseToRead } from '../../../../protocol/api.ts'
import type { describeShareKeys } from '../../../../protocol/apis/describe-share-keys.ts'
import type { RequestContext } from '../../request-context.ts'
import type { Exchange } from '../../session.ts'
import { askPartitions } from '../ask-partitions.ts'

type Partition = ResponseToRead<typeof describeShareKeys>['topics'][number]['partitions'][number]

const partitionChainsMax = 100

export function handleDescribeShareKeys (
  exchange: Exchange,
  { groupId, topics, chainsMax }: RequestOf<typeof describeShareKeys>,
  context: RequestContext
): boolean {
  const keysMax = Math.min(Math.max(0, chainsMax), partitionChainsMax)
  exchange.session.holdForLargeResponse()
  askPartitions(exchange, context, {
    topics: topics.map(({ name, partitions }) => ({ name, partitions: partitions.map(index => ({ index })) })),
    request: () => ({ kind: 'share-describe-keys', groupId, keysMax }),
    emptyResult: ({ index }) => ({ index, errorCode: ErrorCode.NONE }),
    onReply: (reply, result, done) => {
      Object.assign(result, fieldsOf(reply as ShareKeysDescribed))
      done()
    }
  })
  return true
}

function fieldsOf (reply: ShareKeysDescribed): Omit<Partition, 'index' | 'errorMessage'> {
  return {
    errorCode: reply.errorCode,
    isOpen: reply.windowMax > 0,
    windowRecords: reply.windowCount,
    windowRecordsMax: reply.windowMax,
    lockedRecords: reply.lockCount,
    waitReason: reply.waitReason,
    chains: reply.keys.map(chainOf)
  }
}

function chainOf (key: BlockedKey): Partition['chains'][number] {
  return {
    headOffset: key.offset,
    length: key.waitingCount + 1,
    attempts: key.deliveryCount,
    holder: key.memberId,
    state: key.memberId !== null ? 'locked' : key.remainingMs > 0 ? 'backoff' : 'available',
    remainingMs: Math.ceil(key.remainingMs),
    failingMs: Math.floor(key.failingMs)
  }
}
