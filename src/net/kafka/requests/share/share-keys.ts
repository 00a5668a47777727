/** DescribeShareKeys: asks partition leaders which keys hold up a share group. Consumers tell them why. */
import type { BlockedKey, ShareFailed, ShareKeysDescribed } from '../../../../actors/partition/share/messages.ts'
import { cutText } from '../../../../base/text/cut.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { shareErrorBytesMax } from '../../../../protocol/domain/share-skip.ts'
import type { RequestOf, ResponseToRead } from '../../../../protocol/api.ts'
import type { describeShareKeys } from '../../../../protocol/apis/describe-share-keys.ts'
import type { shareAcknowledge } from '../../../../protocol/apis/share-acknowledge.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { askPartitions } from '../ask-partitions.ts'
import { locate, type ShareRequest } from './share-request.ts'

export type FailuresRequest = ShareRequest & RequestOf<typeof shareAcknowledge>
type Partition = ResponseToRead<typeof describeShareKeys>['topics'][number]['partitions'][number]

const partitionChainsMax = 100
const requestFailuresMax = 1000

export const handleDescribeShareKeys: Handler<'describeShareKeys'> = (
  exchange,
  { groupId, topics, chainsMax },
  context
) => {
  const keysMax = Math.min(Math.max(0, chainsMax), partitionChainsMax)
  exchange.session.holdForLargeResponse()
  askPartitions(exchange, context, {
    topics: topics.map(({ name, partitions }) => ({ name, partitions: partitions.map(index => ({ index })) })),
    request: () => ({ kind: 'share-describe-keys', groupId, keysMax }),
    emptyResult: ({ index }) => ({ index, errorCode: ErrorCode.NONE }),
    onReply: (reply, result, done) => {
      Object.assign(result, fieldsOf(reply))
      done()
    }
  })
  return true
}

/** Passes on the errors of released records. Rights were checked only for the topics that the request acknowledges. */
export function reportFailures (request: FailuresRequest, context: RequestContext): void {
  const member = { groupId: request.groupId!, memberId: request.memberId! }
  const checked = new Set(request.topics.map(({ topicId }) => topicId))
  const byActor = Map.groupBy(request.failures.slice(0, requestFailuresMax), ({ topicId, index }) => {
    const { actor, errorCode } = locate(topicId, index, request, context)
    return checked.has(topicId) && errorCode === ErrorCode.NONE ? actor : undefined
  })
  for (const [actor, same] of byActor) {
    const failures = same.map(({ offset, error }) => ({ offset, error: cutText(error, shareErrorBytesMax) }))
    if (actor !== undefined) context.gateway.tell<ShareFailed>(actor, { kind: 'share-failed', ...member, failures })
  }
}

function fieldsOf (reply: ShareKeysDescribed): Omit<Partition, 'index' | 'errorMessage'> {
  return {
    errorCode: reply.errorCode,
    isOpen: reply.windowMax > 0,
    windowRecords: reply.windowCount,
    windowRecordsMax: reply.windowMax,
    lockedRecords: reply.lockCount,
    waitReason: reply.waitReason,
    chains: reply.keys.map(chainOf),
    omittedChains: (reply.keyCount ?? 0) - reply.keys.length,
    parkedKeys: reply.parkedKeyCount ?? 0,
    parkedRecords: reply.parkedCount ?? 0
  }
}

function chainOf (key: BlockedKey): Partition['chains'][number] {
  return {
    headOffset: key.offset,
    length: Math.min(key.waitingCount + 1, 2 ** 31 - 1),
    attempts: key.deliveryCount,
    holder: key.memberId,
    state: key.memberId !== null ? 'locked' : key.remainingMs > 0 ? 'backoff' : 'available',
    // The field holds less than the longest wait.
    remainingMs: Math.min(Math.ceil(key.remainingMs), 2 ** 31 - 1),
    failingMs: Math.floor(key.failingMs),
    runningMs: key.runningMs ?? 0,
    lastError: key.lastError ?? null
  }
}
