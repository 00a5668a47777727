/** The rules for the APIs of consumer groups and their offsets. */
import { Operation } from '../../../protocol/domain/acl.ts'
import type { RequestContext } from '../request-context.ts'
import { distinctGroups } from '../requests/groups/groups.ts'
import { checkSubscription } from '../requests/groups/members.ts'
import type { Exchange } from '../session.ts'
import { allowedOperations } from './authorized-operations.ts'
import { audited, changeOf, nameOrId, routine, topicEntries } from './changes.ts'
import {
  both,
  cluster,
  type Denial,
  denialOf,
  group,
  named,
  type Need,
  needs,
  shows,
  topic,
  transaction
} from './needs.ts'
import { deniedTopic, deniedTopics, eachTopic, type RequestedTopic } from './partition-entries.ts'
import {
  amended,
  branch,
  chain,
  each,
  listing,
  type Request,
  type Response,
  type Rule,
  type Rules,
  sift,
  whole
} from './rule.ts'

const { Read, Delete, Describe, ClusterAction } = Operation

const itself = (name: string): string => name
const readsGroup = needs(Read, group)
const readsTopic = needs(Read, topic)
const describesGroup = needs(Describe, group)
const describesTopic = needs(Describe, topic)
const showsTopic = shows(Describe, topic)
const showsGroup = shows(Describe, group)
const showsAllGroups = shows(Describe, cluster)

/** The right that FindCoordinator needs, by key type (0 group, 1 transaction). Other types are for brokers only. */
const findsByType: ReadonlyArray<Need<string>> = [group, transaction].map(type => needs(Describe, named(type, itself)))
const findsOther = needs(ClusterAction, cluster)
const noCoordinator = { nodeId: -1, host: '', port: -1 }

const findsOne: Need<Request<'findCoordinator'>> = (exchange, { keyType, key }, context) =>
  (findsByType[keyType] ?? findsOther)(exchange, key, context)
const findsEach = (need: Need<string>): Rule<'findCoordinator'> =>
  each('coordinatorKeys', 'coordinators', need, (key, denial) => ({ key, ...denial, ...noCoordinator }))

const noOffset = { committedOffset: -1, metadata: '' }
const deniedOffsets = (entry: RequestedTopic, denial: Denial): FetchedTopic => deniedTopic(entry, denial, noOffset)

type FetchedTopic = NonNullable<Response<'offsetFetch'>['topics']>[number]

/** The topics whose offsets the client may fetch. `complete` adds errors for the others, or filters them out. */
interface CheckedTopics<Topic> {
  readonly topics: Topic[] | null
  complete(entries: readonly FetchedTopic[]): readonly FetchedTopic[]
}

/** @param topics  null for all topics in which the group has offsets */
function checkTopics<Topic extends RequestedTopic> (
  exchange: Exchange,
  topics: Topic[] | null,
  context: RequestContext
): CheckedTopics<Topic> {
  if (topics === null) {
    return { topics, complete: entries => entries.filter(entry => showsTopic(exchange, entry, context)) }
  }
  const sifted = sift<Topic>(exchange, topics, describesTopic, context)
  return { topics: sifted?.allowed ?? topics, complete: entries => sifted?.merge(entries, deniedOffsets) ?? entries }
}

/** The rule for OffsetFetch up to version 7. Version 1 has no group-level error, so each partition gets the denial. */
const fetchesOneGroup: Rule<'offsetFetch'> = chain(
  whole(describesGroup, (denial, { topics }, { version }) => ({
    ...denial,
    topics: version < 2 ? topics!.map(entry => deniedOffsets(entry, denial)) : []
  })),
  next => (exchange, request, context) => {
    const { topics, complete } = checkTopics(exchange, request.topics, context)
    exchange.amend((response: Response<'offsetFetch'>) => ({ ...response, topics: complete(response.topics!) }))
    return next(exchange, { ...request, topics }, context)
  }
)

const fetchesGroups: Rule<'offsetFetch'> = chain(
  each('groups', 'groups', describesGroup, ({ groupId }, denial) => ({ groupId, ...denial, topics: [] })),
  next => (exchange, request, context) => {
    // A request may list a group several times but gets one result for it, so merge duplicates before checking ACLs.
    const checked = new Map(
      distinctGroups(request.groups).map(({ groupId, topics }) => [
        groupId,
        checkTopics(exchange, topics, context)
      ])
    )
    exchange.amend(({ groups }: Response<'offsetFetch'>) => ({
      groups: groups!.map(entry => ({
        ...entry,
        topics: checked.get(entry.groupId)!.complete(entry.topics as FetchedTopic[])
      }))
    }))
    const groups = Array.from(checked, ([groupId, { topics }]) => ({
      groupId,
      topics,
      memberId: null,
      memberEpoch: -1
    }))
    return next(exchange, { ...request, groups }, context)
  }
)

/** Audits offset commits from outside a group's membership: by reset tools and by manually assigned consumers. */
const auditedReset: Rule<'offsetCommit'> = branch(
  request => request.generationIdOrMemberEpoch >= 0,
  next => next,
  audited<'offsetCommit'>(
    ({ groupId, topics }, context) =>
      topics.map(entry => {
        const name = nameOrId(entry, context)
        const offsets = entry.partitions.map(({ index, committedOffset }) => `${index} to ${committedOffset}`)
        return routine({ ...changeOf(group, groupId, `set offsets in ${name}: ${offsets.join(', ')}`), name })
      }),
    topicEntries
  )
)

/** Audits a tool's removal of group members. A request with one member id is just a consumer leaving, so is skipped. */
const auditedRemoval = audited<'leaveGroup'>(({ groupId, members }) =>
  members.length > 1 || members[0]?.memberId === ''
    ? [
      routine(changeOf(group, groupId, `remove ${members.map(one => one.groupInstanceId ?? one.memberId).join(', ')}`))
    ]
    : []
)

/** The coordinator checks the topics that a pattern matches, and all topics again whenever the ACLs change. */
const joinsGroup = both(
  readsGroup,
  (exchange, request: Omit<Request<'shareGroupHeartbeat'>, 'isStopping'>, context) =>
    // The handler rejects a subscription that is too large, whatever its topics are.
    checkSubscription(request) !== undefined
      ? undefined
      : request.subscribedTopicNames?.values().map(name => describesTopic(exchange, { name }, context)).find(Boolean)
)

type Assignment = { readonly topicPartitions: ReadonlyArray<{ readonly topicName: string }> }
interface GroupEntry {
  readonly groupId: string
  readonly members?:
    ReadonlyArray<{ readonly assignment: Assignment, readonly targetAssignment?: Assignment }> |
    undefined
  readonly authorizedOperations?: number | undefined
}

const describesNamedGroup = needs(Describe, named(group, itself))
const deniedGroup = (groupId: string, denial: Denial): Denial & { groupId: string } => ({ groupId, ...denial })

/** As in Kafka, a group is not described at all if it is assigned a topic that the client may not see. */
function shownGroups<Entry extends GroupEntry> (
  { groups }: { readonly groups: readonly Entry[] },
  exchange: Exchange,
  context: RequestContext
): { groups: Array<Entry | ReturnType<typeof deniedGroup>> } {
  const isShown = (assignment?: Assignment): boolean =>
    assignment?.topicPartitions.every(({ topicName: name }) => showsTopic(exchange, { name }, context)) ?? true
  return {
    groups: groups.map(entry =>
      entry.members?.every(({ assignment, targetAssignment }) => isShown(assignment) && isShown(targetAssignment)) ===
        false
        ? deniedGroup(entry.groupId, denialOf(Describe, topic))
        : {
          ...entry,
          authorizedOperations: allowedOperations(entry.authorizedOperations, group, entry, exchange, context)
        }
    )
  }
}

type GroupApi =
  `${'consumer' | 'share'}Group${'Heartbeat' | 'Describe'}` |
  'findCoordinator' |
  'heartbeat' |
  `${'join' | 'sync' | 'leave'}Group` |
  `offset${'Commit' | 'Fetch' | 'Delete'}` |
  `${'describe' | 'list' | 'delete'}Groups`

export const groupRules: Rules<GroupApi> = {
  findCoordinator: branch(
    (_, version) => version < 4,
    whole(findsOne, denial => denial),
    next => {
      const [byType, other] = [findsByType.map(need => findsEach(need)(next)), findsEach(findsOther)(next)]
      return (exchange, request, context) => (byType[request.keyType] ?? other)(exchange, request, context)
    }
  ),
  joinGroup: whole(readsGroup, (denial, _, { version }) => ({
    ...denial,
    protocolName: version >= 7 ? null : '',
    leader: '',
    memberId: '',
    members: []
  })),
  syncGroup: whole(readsGroup, denial => ({ ...denial, assignment: new Uint8Array(0) })),
  heartbeat: whole(readsGroup, denial => denial),
  leaveGroup: chain(whole(readsGroup, denial => denial), auditedRemoval),
  consumerGroupHeartbeat: whole(joinsGroup, denial => denial),
  shareGroupHeartbeat: whole(joinsGroup, denial => denial),
  consumerGroupDescribe: chain(
    each('groupIds', 'groups', describesNamedGroup, deniedGroup),
    amended<'consumerGroupDescribe'>(shownGroups)
  ),
  shareGroupDescribe: chain(
    each('groupIds', 'groups', describesNamedGroup, deniedGroup),
    amended<'shareGroupDescribe'>(shownGroups)
  ),
  offsetCommit: chain(
    whole(readsGroup, (denial, request) => deniedTopics(denial, request)),
    eachTopic(readsTopic, {}),
    auditedReset
  ),
  offsetFetch: branch((_, version) => version < 8, fetchesOneGroup, fetchesGroups),
  offsetDelete: chain(
    whole(needs(Delete, group), denial => ({ ...denial, topics: [] })),
    eachTopic(readsTopic, {}),
    audited(
      ({ groupId, topics }) => topics.map(({ name, partitions }) => ({
        ...changeOf(group, groupId, `delete offsets in ${name}: ${partitions.map(({ index }) => index).join(', ')}`),
        name
      })),
      ({ topics }) => topics
    )
  ),
  describeGroups: chain(
    each('groups', 'groups', describesNamedGroup, (groupId, denial) => ({
      groupId,
      ...denial,
      groupState: '',
      protocolType: '',
      protocolData: '',
      members: []
    })),
    amended(({ groups }, exchange, context) => ({
      groups: groups.map(entry => ({
        ...entry,
        authorizedOperations: allowedOperations(entry.authorizedOperations, group, entry, exchange, context)
      }))
    }))
  ),
  listGroups: chain(
    branch(
      ({ topicFilter }) => topicFilter === null,
      chain(),
      whole(needs(Describe, named(topic, ({ topicFilter }) => topicFilter!)), ({ errorCode }) => ({
        errorCode,
        groups: []
      }))
    ),
    listing(
      'groups',
      (exchange, entry, context) => showsAllGroups(exchange, entry, context) || showsGroup(exchange, entry, context)
    )
  ),
  deleteGroups: chain(
    each('groupNames', 'results', needs(Delete, named(group, itself)), deniedGroup),
    audited(
      ({ groupNames }) => groupNames.map(name => changeOf(group, name)),
      ({ results }) => results.map(({ groupId, errorCode }) => ({ name: groupId, errorCode }))
    )
  )
}
