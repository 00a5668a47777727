/**
 * The transaction APIs. The handlers convert topic names to ids. The coordinator replies with the error codes of the
 * newest protocol version, and the handlers map them to codes that the client's version knows.
 */
import { noActor, type TopicImage } from '../../../../actors/controller/messages.ts'
import type {
  DescribedTransaction,
  EndTransaction,
  Participants
} from '../../../../actors/coordinator/transactions/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { groupPartition } from '../../../../protocol/domain/group-partition.ts'
import type { ActorId } from '../../../../base/ids.ts'
import { groupsTopic, isInternal } from '../../../../protocol/domain/internal-topics.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import type { addOffsetsToTxn } from '../../../../protocol/apis/add-offsets-to-txn.ts'
import type { addPartitionsToTxn } from '../../../../protocol/apis/add-partitions-to-txn.ts'
import type { describeTransactions } from '../../../../protocol/apis/describe-transactions.ts'
import type { endTxn } from '../../../../protocol/apis/end-txn.ts'
import type { initProducerId } from '../../../../protocol/apis/init-producer-id.ts'
import { type AnswerTo, type BodyOf, isUndeliverable, type ReplyOf } from '../../../gateway/actor-request.ts'
import type { Exchange, Session } from '../../session.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { controllerDeadlineMs } from '../ask-controller.ts'
import { askOne, callForClient } from '../ask-one.ts'
import { type Addressed, askSeveral } from '../ask-several.ts'
import { endsStreams } from './streams-errors.ts'
import { undeliverableCode } from '../undeliverable.ts'
import { coordinatorError } from '../groups/ask-groups.ts'

/** A coordinator that has not replied within this time is considered gone. */
const deadlineMs = 30_000
/**
 * How long the coordinator holds a request to add partitions while the previous transaction is still completing. If it
 * were rejected, clients would have to retry, and some would give up.
 */
const waitMs = 2000
const makeTopicMs = 5000
/**
 * A request that seems delayed may come from a connection that its client has abandoned, in which case the close
 * arrives right behind it. This is how long to wait for that close, allowing for one TCP retransmission. A delayed
 * InitProducerId whose connection stays open fences the producer between two transactions, as it would in Kafka.
 */
const closeFollowsMs = 250
/** Connections that have taken over a transactional id from a newer connection. Pooled producers do this routinely. */
const pooled = new WeakSet<Session>()

/** For each request, the first versions that know PRODUCER_FENCED and TRANSACTION_ABORTABLE. */
const newErrors = {
  initProducerId: { fenced: 4, abortable: Infinity },
  addPartitionsToTxn: { fenced: 2, abortable: 5 },
  addOffsetsToTxn: { fenced: 2, abortable: 4 },
  endTxn: { fenced: 2, abortable: 4 }
} as const

function errorFor (exchange: Exchange, errorCode: number): number {
  const { api, version } = exchange
  const { fenced, abortable } = newErrors[api.name as keyof typeof newErrors]
  // Older clients do not know TRANSACTION_ABORTABLE. If their transaction timed out, tell them, as Kafka does, that a
  // newer producer has replaced (fenced) them. Kafka Streams recovers from that, but not from INVALID_TXN_STATE.
  const isFenced = errorCode === ErrorCode.PRODUCER_FENCED || endsStreams(exchange, errorCode) ||
    (errorCode === ErrorCode.TRANSACTION_ABORTABLE && version < abortable)
  if (!isFenced) return errorCode
  return version < fenced ? ErrorCode.INVALID_PRODUCER_EPOCH : ErrorCode.PRODUCER_FENCED
}

interface ProducerFields {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}

/** Returns the fields that identify the producer and its connection to the coordinator. */
function requester (
  { session }: Exchange,
  { transactionalId, producerId, producerEpoch }: ProducerFields
): Pick<EndTransaction, 'transactionalId' | 'producerId' | 'epoch' | 'connection'> {
  return { transactionalId, producerId, epoch: producerEpoch, connection: session.openedAt }
}

/** Returns the local coordinator of this transactional id, or the error code if there is none. */
function coordinatorOf (
  transactionalId: string,
  { gateway: { transactions } }: RequestContext
): { readonly target: ActorId } | { readonly errorCode: number } {
  if (transactionalId === '') return { errorCode: ErrorCode.INVALID_REQUEST }
  const target = transactions.actorOf(transactionalId)
  return target === noActor ? { errorCode: ErrorCode.NOT_COORDINATOR } : { target }
}

function askCoordinator<Kind extends 'init-producer' | 'join-transaction' | 'end-transaction', Response> (
  exchange: Exchange,
  context: RequestContext,
  body: BodyOf<Kind> & { readonly transactionalId: string },
  failed: (errorCode: number) => Response,
  succeeded: (reply: ReplyOf<Kind>) => Response,
  /** Handles a request that the coordinator suspects is stale. By default, the connection is closed. */
  onLate?: () => void
): void {
  const found = coordinatorOf(body.transactionalId, context)
  if ('errorCode' in found) return exchange.respond(failed(found.errorCode))
  callForClient<Kind>(exchange, context, found.target, body, deadlineMs, reply => {
    if (isUndeliverable(reply)) return exchange.respond(failed(coordinatorError(undeliverableCode(reply))))
    const { errorCode } = reply
    if (errorCode === ErrorCode.NETWORK_EXCEPTION && onLate !== undefined) return onLate()
    closeIfLate(exchange, errorCode)
    exchange.respond(succeeded(reply))
  })
}

/** Calls `proceed` after {@link closeFollowsMs}, unless the client has closed the connection by then. */
function unlessAbandoned (exchange: Exchange, { gateway }: RequestContext, proceed: () => void): void {
  const timer = gateway.onTimer(closeFollowsMs, {
    timeUp: () => {
      exchange.work = undefined
      // A disconnect cancels this timer, but it may fire anyway, so check that the client is still connected.
      if (!exchange.session.connection.closed) proceed()
    }
  })
  exchange.work = { abandoned: () => gateway.cancelTimer(timer), release: () => {} }
}

/**
 * Closes the connection if the coordinator has seen the producer on a newer one. If the producer still uses this
 * connection after all, it reconnects and retries.
 */
export function closeIfLate ({ session }: Exchange, errorCode: number): void {
  if (errorCode === ErrorCode.NETWORK_EXCEPTION) {
    session.connection.destroy('a transactional request arrived after its producer moved to a newer connection')
  }
}

/** Gives a producer its id and epoch, with or without transactions. */
export const handleInitProducerId: Handler<'initProducerId'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof initProducerId>
  // This error means that another producer has taken over the transactional id, which clients know as "fenced".
  const mapErrorCode = (errorCode: number): number =>
    errorCode === ErrorCode.INVALID_PRODUCER_ID_MAPPING ? ErrorCode.PRODUCER_FENCED : errorCode
  const failed = (errorCode: number): Response => ({
    errorCode: errorFor(exchange, mapErrorCode(errorCode)),
    producerId: -1,
    producerEpoch: -1
  })
  const { transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch } = request
  if ((producerId === -1) !== (producerEpoch === -1)) exchange.respond(failed(ErrorCode.INVALID_REQUEST))
  else if (transactionalId === null) {
    askOne(
      exchange,
      context,
      context.gateway.controller,
      { kind: 'allocate-producer-id' },
      deadlineMs,
      failed,
      ({ errorCode, producerId }): Response => ({
        errorCode,
        producerId,
        producerEpoch: errorCode === ErrorCode.NONE ? 0 : -1
      })
    )
  } else {
    // To catch delayed requests, the coordinator rejects those from any connection older than the producer's newest.
    // Pass 0 to skip this check if the request has a producer id: its epoch already shows whether it is stale, and it
    // may come from an operator, who must not lock out the producer's connection. Some clients send id 0 to mean none.
    const connection = producerId > 0 ? 0 : exchange.session.openedAt
    const fields = { ...requester(exchange, { ...request, transactionalId }), connection, timeoutMs }
    const ask = (isConnectionLive: boolean): void =>
      askCoordinator(
        exchange,
        context,
        { kind: 'init-producer', ...fields, ...isConnectionLive && { isConnectionLive } },
        failed,
        ({ errorCode, producerId, epoch }): Response => {
          if (errorCode !== ErrorCode.NONE) return failed(errorCode)
          // The client has proved that it still uses this older connection. Remember that to skip the `closeFollowsMs`
          // wait next time, because Flink sends such a request at each checkpoint.
          if (isConnectionLive) pooled.add(exchange.session)
          return { errorCode, producerId, producerEpoch: epoch }
        },
        isConnectionLive ? undefined : () => unlessAbandoned(exchange, context, () => ask(true))
      )
    ask(pooled.has(exchange.session))
  }
  return true
}

type AddPartitions = RequestOf<typeof addPartitionsToTxn>
type RequestedTopics = AddPartitions['topics']
type TopicResults = Array<{ name: string, partitions: Array<{ index: number, errorCode: number }> }>

/** A request has one transaction up to version 3, and several in later versions. */
export const handleAddPartitionsToTxn: Handler<'addPartitionsToTxn'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof addPartitionsToTxn>
  const requested = exchange.version < 4 ? [{ ...request, verifyOnly: false }] : request.transactions
  const results: TopicResults[] = []
  const requests: Array<Addressed<'join-transaction'>> = []
  /** For each entry of `requests`, the index of its transaction in `requested`. */
  const parts: number[] = []
  for (const [at, one] of requested.entries()) {
    const coordinator = coordinatorOf(one.transactionalId, context)
    const found = 'errorCode' in coordinator
      ? resultsForAll(one.topics, () => coordinator.errorCode)
      : participantsOf(one.topics, context)
    if ('target' in coordinator && 'participants' in found) {
      parts.push(at)
      requests.push({
        target: coordinator.target,
        body: {
          kind: 'join-transaction',
          ...requester(exchange, one),
          topics: found.participants,
          adds: !one.verifyOnly,
          waitMs
        }
      })
    } else results[at] = found as TopicResults
  }
  askSeveral(exchange, context, requests, deadlineMs, (replies): Response => {
    for (const [part, reply] of replies.entries()) {
      results[parts[part]!] = joinedTopics(exchange, requested[parts[part]!]!.topics, reply, context)
    }
    return exchange.version < 4
      ? { topics: results[0]! }
      : { transactions: requested.map(({ transactionalId }, at) => ({ transactionalId, topics: results[at]! })) }
  })
  return true
}

function resultsForAll (topics: RequestedTopics, codeOf: (name: string, index: number) => number): TopicResults {
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(index => ({ index, errorCode: codeOf(name, index) }))
  }))
}

/**
 * Returns the partitions by topic id. If any partition cannot be added, none is, and the error results are returned.
 */
function participantsOf (
  topics: RequestedTopics,
  { metadata }: RequestContext
): { participants: Participants } | TopicResults {
  const problemOf = (image: TopicImage | undefined, index: number): number => {
    if (image?.partitions[index] === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return isInternal(image) ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : ErrorCode.NONE
  }
  const problems = resultsForAll(topics, (name, index) => problemOf(metadata.byName(name), index))
  if (problems.some(({ partitions }) => partitions.some(({ errorCode }) => errorCode !== ErrorCode.NONE))) {
    for (const { partitions } of problems) {
      for (const entry of partitions) entry.errorCode ||= ErrorCode.OPERATION_NOT_ATTEMPTED
    }
    return problems
  }
  return { participants: topics.map(({ name, partitions }) => [metadata.byName(name)!.id, partitions]) }
}

function joinedTopics (
  exchange: Exchange,
  topics: RequestedTopics,
  reply: AnswerTo<'join-transaction'>,
  { metadata }: RequestContext
): TopicResults {
  if (reply.kind === 'undeliverable') return resultsForAll(topics, () => ErrorCode.COORDINATOR_NOT_AVAILABLE)
  const { errorCode, missing } = reply
  closeIfLate(exchange, errorCode)
  const absent = new Set(missing.flatMap(([id, partitions]) => partitions.map(partition => `${id}/${partition}`)))
  const absentCode = exchange.version < newErrors.addPartitionsToTxn.abortable
    ? ErrorCode.INVALID_TXN_STATE
    : ErrorCode.TRANSACTION_ABORTABLE
  return resultsForAll(
    topics,
    (name, index) =>
      errorCode === ErrorCode.NONE && absent.has(`${metadata.byName(name)?.id}/${index}`)
        ? absentCode
        : errorFor(exchange, errorCode)
  )
}

/** Adds the partition that stores the group's offsets to the transaction. */
export const handleAddOffsetsToTxn: Handler<'addOffsetsToTxn'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof addOffsetsToTxn>
  const respond = (errorCode: number): Response => ({ errorCode: errorFor(exchange, errorCode) })
  const join = (): void => {
    const offsets = context.metadata.byName(groupsTopic.name)
    if (offsets === undefined || !isInternal(offsets)) {
      return exchange.respond(respond(ErrorCode.COORDINATOR_NOT_AVAILABLE))
    }
    const topics: Participants = [[offsets.id, [groupPartition(request.groupId, offsets.partitions.length)]]]
    askCoordinator(
      exchange,
      context,
      { kind: 'join-transaction', ...requester(exchange, request), topics, adds: true, waitMs },
      respond,
      ({ errorCode }) => respond(errorCode)
    )
  }
  if (context.gateway.coordinators.isMissing) makeOffsetsTopic(exchange, context, join)
  else join()
  return true
}

/**
 * Creates the offsets topic, which is missing if the cluster's first group commits only in transactions. The request
 * waits for the topic, because kafkajs gives up on a retriable error here.
 */
function makeOffsetsTopic (exchange: Exchange, context: RequestContext, then: () => void): void {
  const request = { kind: 'create-internal-topic', name: groupsTopic.name, timeoutMs: makeTopicMs } as const
  callForClient(exchange, context, context.gateway.controller, request, controllerDeadlineMs(makeTopicMs), then)
}

export const handleEndTxn: Handler<'endTxn'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof endTxn>
  const failed = (errorCode: number): Response => ({
    errorCode: errorFor(exchange, errorCode),
    producerId: -1,
    producerEpoch: -1
  })
  askCoordinator(
    exchange,
    context,
    {
      kind: 'end-transaction',
      ...requester(exchange, request),
      isCommit: request.committed,
      raisesEpoch: exchange.version >= 5
    },
    failed,
    ({ errorCode, producerId, epoch }): Response =>
      errorCode === ErrorCode.NONE ? { errorCode, producerId, producerEpoch: epoch } : failed(errorCode)
  )
  return true
}

export const handleDescribeTransactions: Handler<'describeTransactions'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof describeTransactions>
  const { metadata, transactions } = context.gateway
  const ids = [...new Set(request.transactionalIds)]
  const requested = [...Map.groupBy(ids.filter(id => id !== ''), id => transactions.actorOf(id))].filter(([target]) =>
    target !== noActor
  )
  const requests = requested.map(([target, transactionalIds]) => ({
    target,
    body: { kind: 'describe-transactions', transactionalIds } as const
  }))
  const entryOf = (
    { errorCode, transactionalId, state, timeoutMs, startedAt, producerId, epoch, topics }: DescribedTransaction
  ): Response['transactions'][number] => ({
    errorCode,
    transactionalId,
    state,
    timeoutMs,
    startTimeMs: startedAt,
    producerId,
    producerEpoch: epoch,
    // A deleted topic has no name any more, so its id is shown.
    topics: topics.map(([id, partitions]) => ({ name: metadata.byId(id)?.name ?? id, partitions: [...partitions] }))
  })
  askSeveral(exchange, context, requests, deadlineMs, (replies): Response => {
    const entries = new Map<string, Response['transactions'][number]>()
    for (const reply of replies) {
      if (reply.kind !== 'undeliverable') {
        for (const one of reply.transactions) entries.set(one.transactionalId, entryOf(one))
      }
    }
    const missing = new Set(requested.flatMap(([, ids]) => ids))
    const errorOf = (id: string): number =>
      id === ''
        ? ErrorCode.INVALID_REQUEST
        : missing.has(id)
        ? ErrorCode.COORDINATOR_NOT_AVAILABLE
        : ErrorCode.NOT_COORDINATOR
    return {
      transactions: ids.map(transactionalId =>
        entries.get(transactionalId) ?? { transactionalId, errorCode: errorOf(transactionalId) }
      )
    }
  })
  return true
}
