/** The rules for the APIs that write and read the records of partitions. */
import { Operation } from '../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { ReleaseStep } from '../../../protocol/apis/ordered-release.ts'
import type { RequestContext } from '../request-context.ts'
import { audited, type Change, changeOf, nameOrId, routine, topicEntries } from './changes.ts'
import {
  both,
  cluster,
  depending,
  holds,
  named,
  type NamedTopic,
  needs,
  shows,
  topic,
  transaction,
  unless
} from './needs.ts'
import { deniedTopic, deniedTopics, eachTopic } from './partition-entries.ts'
import { branch, chain, each, type Request, type Response, type Rule, type Rules, whole } from './rule.ts'

const { Read, Write, Delete, Alter, Describe, ClusterAction } = Operation

const reads = needs(Read, topic)
const writes = needs(Write, topic)
const describes = needs(Describe, topic)

const notProduced = { baseOffset: -1 }
export const notFetched = { highWatermark: -1, abortedTransactions: [], records: new Uint8Array(0) }

/** With acks=0 there is no response, so closing the connection is the only way to signal a denial. */
const closesIfUnacknowledged: Rule<'produce'> = next => (exchange, request, context) => {
  if (!next(exchange, request, context)) return false
  if (exchange.isDenied && request.acks === 0) {
    exchange.pass()
    exchange.session.end('a batch with acks=0 was denied')
  }
  return true
}

/**
 * In a fetch session the broker remembers the client's partitions, so later fetches omit them and skip the ACL check. A
 * fetch with a denied partition therefore opens no session, and ends any existing one. Leaving out only that partition
 * would mislead the client. Without a session, the client names all its partitions again.
 */
const guardsSession: Rule<'fetch'> = next => {
  const checked = eachTopic<'fetch'>(reads, notFetched)((exchange, request, context) => {
    if (!exchange.isDenied) return next(exchange, request, context)
    exchange.session.endFetchSession()
    return next(exchange, request.sessionEpoch === 0 ? { ...request, sessionEpoch: -1 } : request, context)
  })
  return (exchange, request, context) => {
    const isTaken = checked(exchange, request, context)
    // If all partitions are denied, the callback above never runs, so the fetch session must be dropped here too.
    if (exchange.isDenied) exchange.session.endFetchSession()
    return isTaken
  }
}

const showsContent = shows<NamedTopic>(Read, topic)
/** A client that may only write learns the state of a message, but not its content. */
const guardsContent: Rule<'delayedQuery'> = next => (exchange, request, context) => {
  if (!request.withContent || request.topics.every(named => showsContent(exchange, named, context))) {
    return next(exchange, request, context)
  }
  exchange.amend(({ topics }: Response<'delayedQuery'>) => ({
    topics: topics.map(result => ({
      ...result,
      partitions: result.partitions.map(({ messages = [], ...partition }) => ({
        ...partition,
        messages: messages.map(message => ({ ...message, contentError: ErrorCode.TOPIC_AUTHORIZATION_FAILED }))
      }))
    }))
  }))
  return next(exchange, { ...request, withContent: false }, context)
}

const isTotalsOnly = ({ limit }: { readonly limit: number }): boolean => limit <= 0
/** HalfCheck reveals a producer group's uncommitted messages, so the group needs the ACLs of a transactional id. */
const producerGroup = named<Request<'halfCheck'>>(transaction, ({ groupId }) => groupId)

/** Changes to undelivered messages are frequent, so mark them as routine, which lets the audit log merge them. */
const pendingChanges = ({ topics }: { readonly topics: readonly NamedTopic[] }, context: RequestContext): Change[] =>
  topics.map(entry => routine(changeOf(topic, nameOrId(entry, context))))

type RecordApi =
  'produce' |
  'fetch' |
  'listOffsets' |
  'offsetForLeaderEpoch' |
  'deleteRecords' |
  'describeProducers' |
  `delayed${'Produce' | 'Query' | 'Cancel' | 'Reschedule' | 'Release' | 'List'}` |
  `half${'Prepare' | 'Commit' | 'Rollback' | 'Check' | 'State'}` |
  `ordered${'Produce' | 'Slots' | 'Release'}`

export const recordRules: Rules<RecordApi> = {
  produce: chain(
    closesIfUnacknowledged,
    whole(
      unless((_, { transactionalId }) => transactionalId === null, needs(Write, transaction)),
      (denial, request) => deniedTopics<typeof notProduced>(denial, request, notProduced)
    ),
    eachTopic(writes, notProduced)
  ),
  fetch: guardsSession,
  listOffsets: eachTopic(describes, {}),
  offsetForLeaderEpoch: eachTopic(unless(holds(ClusterAction, cluster), describes), {}),
  describeProducers: eachTopic(reads, { activeProducers: [] }),
  deleteRecords: chain(
    eachTopic(needs(Delete, topic), { lowWatermark: -1 }),
    audited(
      ({ topics }) =>
        topics.map(({ name, partitions }) =>
          changeOf(topic, name, partitions.map(({ index, offset }) => `${index} below ${offset}`).join(', '))
        ),
      ({ topics }) => topics
    )
  ),

  delayedProduce: eachTopic(writes, {}),
  delayedQuery: chain(eachTopic(unless(holds(Write, topic), reads), {}), guardsContent),
  delayedCancel: chain(eachTopic(writes, {}), audited(pendingChanges, topicEntries)),
  delayedReschedule: chain(eachTopic(writes, {}), audited(pendingChanges, topicEntries)),
  delayedRelease: chain(eachTopic(writes, {}), audited(pendingChanges, topicEntries)),
  delayedList: branch(isTotalsOnly, eachTopic(describes, {}), eachTopic(reads, {})),

  halfPrepare: eachTopic(writes, {}),
  halfCommit: chain(eachTopic(writes, {}), audited(pendingChanges, topicEntries)),
  halfRollback: chain(eachTopic(writes, {}), audited(pendingChanges, topicEntries)),
  halfCheck: chain(
    whole(needs(Write, producerGroup), (denial, request) => deniedTopics(denial, request)),
    eachTopic(writes, {})
  ),
  halfState: branch(isTotalsOnly, eachTopic(describes, {}), eachTopic(reads, {})),

  orderedProduce: each(
    'topics',
    'topics',
    writes,
    ({ name, topicId, groups }, denial) => deniedTopic({ name, topicId, partitions: groups.map(() => -1) }, denial)
  ),
  // Asking for specific slots (hash buckets of message groups) may assign them to partitions, so it needs Write. A
  // request without slots only reads the existing assignments.
  orderedSlots: whole(depending(({ slots }) => slots.length === 0 ? describes : writes), denial => denial),
  // Before ordered messages may move to other partitions, the client must check that every consumer group has read the
  // earlier ones. Listing all groups needs Describe on the cluster.
  orderedRelease: chain(
    whole(both(needs(Alter, topic), reads), denial => denial),
    whole(needs(Describe, cluster), denial => denial),
    audited((request, context) =>
      (['begin', 'finish'] as const).filter(step => request.step === ReleaseStep[step])
        .map(step => changeOf(topic, nameOrId(request, context), `${step} the release of slots`))
    )
  )
}
