/** TxnOffsetCommit: offsets that take effect when the producer's transaction commits. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import type { txnOffsetCommit } from '../../../../protocol/apis/txn-offset-commit.ts'
import type { Exchange } from '../../session.ts'
import type { Handler } from '../../request-context.ts'
import { askGroup, groupDeadlineMs } from '../groups/ask-groups.ts'
import { currentMs, offsetsToCommit } from '../groups/offsets-to-commit.ts'
import { closeIfLate } from './transactions.ts'
import { endsStreams } from './streams-errors.ts'

/** From this API version on, the partition that stores the group's offsets joins the transaction automatically. */
const firstThatAdds = 5
const firstWithAbortable = 4

export const handleTxnOffsetCommit: Handler<'txnOffsetCommit'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof txnOffsetCommit>
  const {
    groupId,
    transactionalId,
    producerId,
    producerEpoch: epoch,
    generationIdOrMemberEpoch: generation,
    memberId,
    groupInstanceId: instanceId
  } = request
  const { version } = exchange
  const offsets = offsetsToCommit(request.topics, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, context)
  const respond = (codeOf: (part: number) => number): Response =>
    offsets.respond(part => errorFor(exchange, codeOf(part)))
  const problem = problemOf(request)
  if (problem !== ErrorCode.NONE) {
    exchange.respond(respond(() => problem))
    return true
  }
  askGroup(
    exchange,
    context,
    {
      kind: 'transaction-offset-commit',
      groupId,
      generation,
      memberId,
      instanceId,
      topics: offsets.topics,
      transactionalId,
      producerId,
      epoch,
      connection: exchange.session.openedAt,
      adds: version >= firstThatAdds
    },
    groupDeadlineMs,
    errorCode => respond(() => errorCode),
    ({ errorCodes }) => {
      closeIfLate(exchange, errorCodes[0] ?? ErrorCode.NONE)
      return respond(offsets.isLost() ? () => ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : part => errorCodes[part]!)
    },
    exchange.startedAt - context.metadata.currentAtMs >= currentMs
  )
  return true
}

function problemOf (
  { groupId, producerEpoch, producerId, transactionalId }: RequestOf<typeof txnOffsetCommit>
): number {
  if (groupId === '') return ErrorCode.INVALID_GROUP_ID
  if (transactionalId === '') return ErrorCode.INVALID_REQUEST
  return producerId < 0 || producerEpoch < 0 ? ErrorCode.INVALID_PRODUCER_ID_MAPPING : ErrorCode.NONE
}

/** Maps the coordinator's error code to one that the client's version knows. */
function errorFor (exchange: Exchange, errorCode: number): number {
  const { version } = exchange
  if (endsStreams(exchange, errorCode)) return ErrorCode.INVALID_PRODUCER_EPOCH
  switch (errorCode) {
    case ErrorCode.PRODUCER_FENCED:
      return ErrorCode.INVALID_PRODUCER_EPOCH
    case ErrorCode.TRANSACTION_ABORTABLE:
      return version < firstWithAbortable ? ErrorCode.INVALID_TXN_STATE : errorCode
    // Many clients give up on CONCURRENT_TRANSACTIONS here, and on every error for an unreachable transaction
    // coordinator. All clients retry on UNKNOWN_TOPIC_OR_PARTITION, so older versions get that instead.
    case ErrorCode.CONCURRENT_TRANSACTIONS:
      return version < firstThatAdds ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : errorCode
    // This error is fatal to a Java producer, although the coordinator may soon have room for the offsets again. So
    // newer Java producers are told to abort the transaction instead, and older ones to retry.
    case ErrorCode.INVALID_COMMIT_OFFSET_SIZE:
      if (!exchange.session.isJava) return errorCode
      if (version < firstWithAbortable) return ErrorCode.COORDINATOR_NOT_AVAILABLE
      return errorFor(exchange, ErrorCode.TRANSACTION_ABORTABLE)
    default:
      return errorCode
  }
}
