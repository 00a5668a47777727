/** The rules for the APIs that describe, create and delete topics. */
import { Operation } from '../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { isInternal, jobsTopic } from '../../../protocol/domain/internal-topics.ts'
import { zeroUuid } from '../../../protocol/schema.ts'
import type { RequestContext } from '../request-context.ts'
import { listedTopics, namesToCreate } from '../requests/admin/metadata.ts'
import type { Exchange } from '../session.ts'
import { allowedOperations, withClusterOperations } from './authorized-operations.ts'
import { audited, changeOf, nameOrId, topicEntries } from './changes.ts'
import { withRetryOwner } from './retry-source-rules.ts'
import {
  both,
  cluster,
  type Condition,
  depending,
  holds,
  type NamedTopic,
  needs,
  shows,
  topic,
  unless
} from './needs.ts'
import { amended, branch, chain, each, listing, type Rule, type Rules, sift } from './rule.ts'

const { Create, Delete, Alter, Describe, DescribeConfigs } = Operation

const describes = needs(Describe, topic)
const creates = unless<NamedTopic>(holds(Create, cluster), needs(Create, topic))
const isShown = shows(Describe, topic)
const showsConfigs = shows(DescribeConfigs, topic)

const exists: Condition<NamedTopic> = (_, { name, topicId = zeroUuid }, { metadata }) =>
  metadata.find(name ?? '', topicId) !== undefined

/** Anyone may look up the job queue's topic, because job clients must find its leader but have rights only on tubes. */
const isJobQueue: Condition<NamedTopic> = (_, { name }, { metadata }) => {
  const image = metadata.byName(jobsTopic.name)
  return name === jobsTopic.name && (image === undefined || isInternal(image))
}

const looksUp = unless(isJobQueue, describes)
const looksUpOrCreates = unless(isJobQueue, both(describes, unless(exists, creates)))

/** Checks a Metadata request's topics. Even if all are denied, the handler still runs in order to list the brokers. */
const namedTopics: Rule<'metadata'> = next => (exchange, request, context) => {
  const need = request.allowAutoTopicCreation && context.options.autoCreateTopics ? looksUpOrCreates : looksUp
  const sifted = sift(exchange, request.topics!, need, context)
  if (sifted === undefined) return next(exchange, request, context)
  exchange.amend<{ topics: readonly object[] }>(response => ({
    ...response,
    // If all topics were denied, drop the handler's result, because in version 0 an empty list requests all topics.
    topics: sifted.merge(sifted.allowed.length === 0 ? [] : response.topics, ({ name, topicId }, { errorCode }) => ({
      name,
      topicId: name ? zeroUuid : topicId,
      errorCode,
      partitions: []
    }))
  }))
  return next(exchange, { ...request, topics: sifted.allowed }, context)
}

/** Filters out forbidden topics before the handler runs, so that its paging cursor cannot reveal one's name. */
const visibleTopics: Rule<'describeTopicPartitions'> = next => (exchange, request, context) => {
  const topics = listedTopics(exchange, context).filter(({ name }) => isShown(exchange, { name }, context))
  if (topics.length > 0) return next(exchange, { ...request, topics }, context)
  exchange.respond({ topics: [] })
  return true
}

function withTopicOperations<
  Entry extends { name?: string | null | undefined, topicAuthorizedOperations?: number | undefined }
> (
  entries: readonly Entry[],
  exchange: Exchange,
  context: RequestContext
): Entry[] {
  return entries.map(entry => ({
    ...entry,
    topicAuthorizedOperations: allowedOperations(entry.topicAuthorizedOperations, topic, entry, exchange, context)
  }))
}

const deletesTopic = needs(Delete, topic)
const unknownTopic = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: 'there is no such topic' }

/** Checks the right to delete. If the topic is missing and the client may describe it, the error says so. */
const deletesByName = both<NamedTopic, NamedTopic>(describes, (exchange, subject, context) => {
  const denial = deletesTopic(exchange, subject, context)
  return denial === undefined || exists(exchange, subject, context) ? denial : unknownTopic
})
const deletes = unless<NamedTopic>(
  holds(Delete, cluster),
  depending(({ name }) => name === null ? deletesTopic : deletesByName)
)

type TopicApi = 'metadata' | 'describeTopicPartitions' | 'createTopics' | 'createPartitions' | 'deleteTopics'

export const topicRules: Rules<TopicApi> = {
  metadata: chain(
    branch(({ topics }) => topics === null || topics.length === 0, listing('topics', isShown), namedTopics),
    amended((response, exchange, context) => ({
      ...withClusterOperations(response, exchange, context),
      topics: withTopicOperations(response.topics, exchange, context)
    })),
    audited(
      (request, context) => namesToCreate(request, context).map(name => changeOf(topic, name, 'created automatically')),
      ({ topics }) => topics
    )
  ),
  describeTopicPartitions: chain(
    branch(
      ({ topics }) => topics.length === 0,
      visibleTopics,
      each('topics', 'topics', describes, ({ name }, denial) => ({
        name,
        topicId: zeroUuid,
        ...denial,
        partitions: []
      }))
    ),
    amended((response, exchange, context) => ({
      ...response,
      topics: withTopicOperations(response.topics, exchange, context)
    }))
  ),
  createTopics: chain(
    each('topics', 'topics', creates, ({ name }, denial) => ({ name, ...denial, configs: [] })),
    amended(({ topics }, exchange, context) => ({
      topics: topics.map(entry =>
        entry.errorCode !== ErrorCode.NONE || showsConfigs(exchange, entry, context)
          ? entry
          : { ...entry, topicConfigErrorCode: topic.errorCode, numPartitions: -1, replicationFactor: -1, configs: [] }
      )
    })),
    audited(({ topics }) => topics.map(({ name }) => changeOf(topic, name)), ({ topics }) => topics),
    next => (exchange, request, context) => {
      const topics = request.topics.map(one => ({
        ...one,
        configs: withRetryOwner(exchange, one.name, one.configs, context)
      }))
      return next(exchange, { ...request, topics }, context)
    }
  ),
  createPartitions: chain(
    each('topics', 'results', needs(Alter, topic), ({ name }, denial) => ({ name, ...denial })),
    audited(
      ({ topics }) => topics.map(({ name, count }) => changeOf(topic, name, `${count} partitions`)),
      ({ results }) => results
    )
  ),
  deleteTopics: chain(
    // Older versions send `topicNames`. Move those into `topics`, which the handler accepts in every version.
    next => (exchange, { topics, topicNames, timeoutMs }, context) => {
      const all = [...topics, ...topicNames.map(name => ({ name, topicId: zeroUuid }))]
      return next(exchange, { topics: all, topicNames: [], timeoutMs }, context)
    },
    // The error for a denied deletion by id has no topic name. Add the name if the client may describe the topic.
    amended(({ topics }, exchange, context) => ({
      topics: topics.map(entry =>
        entry.name === null && isShown(exchange, entry, context)
          ? { ...entry, name: topic.nameOf(entry, context) }
          : entry
      )
    })),
    each('topics', 'topics', deletes, (entry, denial) => ({ ...entry, ...denial })),
    audited(
      ({ topics }, context) => topics.map(entry => changeOf(topic, nameOrId(entry, context))),
      topicEntries
    )
  )
}
