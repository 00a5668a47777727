/** Finds dead-letter topics by their setting `ringmq.retry.of`, whatever their names are. */
import { isDerivedName, parseRetrySource } from '../../protocol/domain/dead-letters.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { describeConfigs } from '../../protocol/apis/describe-configs.ts'
import { check } from '../errors/broker-error.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { type RetryNames, retryNames, retryOf } from './retry-names.ts'
import { defaultDeadSuffix } from './retry-policy.ts'

/** The resource type of a topic in DescribeConfigs. */
const topicResource = 2
const configurationKeys = ['ringmq.retry.of', 'ringmq.delay']
/** The maximum number of topics in one DescribeConfigs request. */
const topicsAtOnce = 1000

/**
 * Returns the names of the dead-letter topics of one topic or of all, sorted by original topic and group.
 * @param narrow  chooses the topics whose settings are read
 */
export async function findDeadLetters (
  cluster: Cluster,
  topic?: string,
  narrow = async (topics: TopicInfo[]) => topics
): Promise<RetryNames[]> {
  const topics = await narrow(await cluster.userTopics(topic === undefined ? [] : [`${topic}/`]))
  const found: RetryNames[] = []
  while (topics.length > 0) {
    const resources = topics.splice(0, topicsAtOnce).map(({ name: resourceName }) => ({
      resourceType: topicResource,
      resourceName,
      configurationKeys
    }))
    for (
      const { errorCode, errorMessage, resourceName: deadLetters, configs }
        of (await (await cluster.any()).request(describeConfigs, 4, { resources })).results
    ) {
      if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue // the topic has just been deleted
      if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) continue // the client may not use this topic's letters
      check(errorCode, errorMessage)
      const [setting, delay] = configurationKeys.map(key => configs.find(({ name }) => name === key)?.value)
      const of = parseRetrySource(setting ?? '')
      // Skip retry topics. They also have `ringmq.retry.of`, but differ from dead-letter topics by enabling delays.
      if (of === undefined || delay === 'true' || of.topic !== (topic ?? of.topic)) continue
      found.push({ ...retryNames(of.topic, of.group), deadLetters })
    }
  }
  return [...Map.groupBy(found, retryOf).values()]
    .sort(([a], [b]) => (a!.topic === b!.topic ? a!.group < b!.group : a!.topic < b!.topic) ? -1 : 1)
    .flatMap(preferOwn)
}

/**
 * Chooses among dead-letter topics that name the same source topic and group, as stored ones without an owner can.
 * Topics named after the source and group win, because consumers write there. The default suffix comes first.
 */
function preferOwn (rivals: RetryNames[]): RetryNames[] {
  const own = rivals.filter(names => isDerivedName(names.deadLetters, names))
  const rankOf = ({ deadLetters }: RetryNames): number => deadLetters.endsWith(defaultDeadSuffix) ? 0 : 1
  return own.length === 0 ? rivals : own.sort((a, b) => rankOf(a) - rankOf(b))
}
