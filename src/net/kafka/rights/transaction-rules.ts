/** The rules for the APIs of idempotent and transactional producers. */
import { Operation, ResourceType } from '../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { audited, changeOf, routine } from './changes.ts'
import {
  both,
  cluster,
  type Denial,
  depending,
  group,
  holds,
  named,
  type Need,
  needs,
  rightsOf,
  shows,
  topic,
  transaction,
  unless
} from './needs.ts'
import { deniedTopic, deniedTopics, eachTopic } from './partition-entries.ts'
import { amended, branch, chain, each, listing, type Rule, type Rules, sift, whole } from './rule.ts'

const { Read, Write, Alter, Describe, ClusterAction, IdempotentWrite } = Operation

const writesTransaction = needs(Write, transaction)
const commitsOffsets = both(writesTransaction, needs(Read, group))
const writesTopic = needs(Write, topic)
const actsAsBroker = needs(ClusterAction, cluster)
const showsTopic = shows(Describe, topic)

const writesNoTopic: Denial = {
  errorCode: cluster.errorCode,
  errorMessage: 'denied: an ACL must allow Write on some Topic'
}
const writesIdempotently: Need<unknown> = unless(
  holds(IdempotentWrite, cluster),
  ({ session, api }, _, context) =>
    rightsOf(context).allowsAny(session.caller, api.name, Write, ResourceType.Topic) ? undefined : writesNoTopic
)

/** If any topic is denied, no partition is added to the transaction, not even those of the allowed topics. */
const addsAllOrNone: Rule<'addPartitionsToTxn'> = next => (exchange, request, context) => {
  const sifted = sift(exchange, request.topics, writesTopic, context)
  if (sifted === undefined) return next(exchange, request, context)
  const others = sifted.allowed.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(index => ({
      index,
      errorCode: context.metadata.byName(name)?.partitions[index] === undefined
        ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        : ErrorCode.OPERATION_NOT_ATTEMPTED
    }))
  }))
  exchange.deny({ topics: sifted.merge<object>(others, deniedTopic) })
  return true
}

type TransactionApi =
  'initProducerId' |
  'addPartitionsToTxn' |
  'addOffsetsToTxn' |
  'txnOffsetCommit' |
  'endTxn' |
  'writeTxnMarkers' |
  'describeTransactions' |
  'listTransactions'

export const transactionRules: Rules<TransactionApi> = {
  initProducerId: chain(
    whole(
      depending(({ transactionalId }) => transactionalId === null ? writesIdempotently : writesTransaction),
      denial => ({ ...denial, producerEpoch: -1 })
    ),
    // This request is audited because it fences the previous producer, and operators use it to abort transactions.
    audited(({ transactionalId: id }) => id === null ? [] : [routine(changeOf(transaction, id))])
  ),
  // Kafka reserves versions 4 and later for its brokers, so they need ClusterAction.
  addPartitionsToTxn: branch(
    (_, version) => version < 4,
    chain(whole(writesTransaction, (denial, request) => deniedTopics(denial, request)), addsAllOrNone),
    whole(actsAsBroker, denial => denial)
  ),
  addOffsetsToTxn: whole(commitsOffsets, denial => denial),
  txnOffsetCommit: chain(
    whole(commitsOffsets, (denial, request) => deniedTopics(denial, request)),
    eachTopic(needs(Read, topic), {})
  ),
  endTxn: whole(writesTransaction, denial => denial),
  writeTxnMarkers: chain(
    whole(unless(holds(Alter, cluster), actsAsBroker), (denial, { markers }) => ({
      markers: markers.map(marker => ({ producerId: marker.producerId, ...deniedTopics(denial, marker) }))
    })),
    audited(
      ({ markers }) =>
        markers.flatMap(({ producerId, committed, topics }) =>
          topics.map(({ name }) =>
            changeOf(topic, name, `${committed ? 'commit' : 'abort'} the transaction of producer ${producerId}`)
          )
        ),
      ({ markers }) => markers.flatMap(({ topics }) => topics)
    )
  ),
  describeTransactions: chain(
    each(
      'transactionalIds',
      'transactions',
      needs(Describe, named(transaction, (id: string) => id)),
      (transactionalId, denial) => ({ transactionalId, ...denial })
    ),
    amended(({ transactions }, exchange, context) => ({
      transactions: transactions.map(entry => ({
        ...entry,
        topics: entry.topics?.filter(one => showsTopic(exchange, one, context))
      }))
    }))
  ),
  listTransactions: listing('transactions', shows(Describe, transaction))
}
