/** Finds the partitions that hold delayed messages, messages that await their producer's commit, or schedules. */
import { ErrorCode, errorName } from '../../../protocol/domain/error-code.ts'
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import { idOf, idsOf } from '../../../client/cluster/topic-ids.ts'
import type { PartitionTotals } from '../../../client/delayed/delayed-list.ts'
import { delayedList } from '../../../protocol/apis/delayed-list.ts'
import type { RouteContext } from '../../route-context.ts'
import { invalid } from '../problem.ts'
import { askLeaders } from './partitions.ts'
import { type Survey, topicOf } from './survey.ts'

export async function userTopic (context: RouteContext, name: string): Promise<TopicInfo> {
  const topic = await topicOf(context, name)
  if (topic.internal) {
    throw invalid(`topic ${name} is internal, and has no delayed messages, half messages or schedules`)
  }
  return topic
}

/** Returns each partition's counts of delayed messages. Unlike the SDK, it asks for 1,000 partitions per request. */
export async function allTotals (
  survey: Survey,
  topics: readonly TopicInfo[]
): Promise<Array<PartitionTotals & { topic: string }>> {
  const ids = idsOf(topics)
  const names = new Map(topics.map(topic => [idOf(topic), topic.name]))
  const found: Array<PartitionTotals & { topic: string }> = []
  await askLeaders(survey, 'the delayed messages', topics, async (led, leader) => {
    const wanted = led.map(({ name, partitions }) => ({
      topicId: ids.get(name)!,
      partitions: partitions.map(index => ({ index }))
    }))
    const response = await survey.context.request(delayedList, 0, { limit: 0, topics: wanted }, leader)
    for (const { topicId, partitions } of response.topics) {
      const topic = names.get(topicId)!
      for (const { index, errorCode, ...totals } of partitions) {
        if (errorCode === ErrorCode.NONE) found.push({ ...totals, topic, partition: index })
        else if (errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) {
          survey.note(errorName(errorCode), `broker ${leader} did not report all delayed messages of topic ${topic}`)
        }
      }
    }
  })
  return found
}
