/**
 * Finds the topics that the members of groups read, which the offsets show only after a commit.
 *
 * Kafka describes no assignments during a rebalance, so the run waits for such a group unless its offsets show what it
 * reads.
 */
import { assignedTopics } from '../../../client/consumer/assignment.ts'
import { BrokerError } from '../../../client/errors/broker-error.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { consumerGroupDescribe } from '../../../protocol/apis/consumer-group-describe.ts'
import { describeGroups } from '../../../protocol/apis/describe-groups.ts'
import { shareGroupDescribe } from '../../../protocol/apis/share-group-describe.ts'
import type { KafkaIo } from '../kafka-io.ts'
import { checkCoordinator } from './coordinators.ts'
import { inParts, someNames } from './requests.ts'

/**
 * Returns topic names by group id. A group that Kafka does not describe has none, as when it reads a hidden topic. A
 * final import then warns about that group.
 * @param assumedTopics  returns the topics to assume for a group that is rebalancing, or undefined to await it
 */
export async function assignmentsOf (
  io: KafkaIo,
  node: number,
  groups: ReadonlyArray<Record<'id' | 'type' | 'protocolType', string>>,
  assumedTopics: (groupId: string) => string[] | undefined
): Promise<Map<string, string[]>> {
  const assigned = new Map<string, string[]>()
  const classic = groups.filter(one => one.type === 'classic' && one.protocolType === 'consumer').map(({ id }) => id)
  const described = await inParts(
    classic,
    async groups => (await io.request(node, describeGroups, { groups })).groups
  )
  for (const { groupId, errorCode, groupState, members } of described) {
    checkCoordinator(errorCode)
    // Kafka describes no assignments during a rebalance.
    const topics = groupState.endsWith('Rebalance')
      ? assumedTopics(groupId)
      : members.flatMap(one => assignedTopics(one.memberAssignment) ?? []).map(({ topic }) => topic)
    if (topics === undefined) {
      const text = `the group ${someNames([groupId])} is rebalancing, so its topics are unknown`
      throw new BrokerError(ErrorCode.REBALANCE_IN_PROGRESS, text, true)
    }
    assigned.set(groupId, topics)
  }
  for (const [type, api] of [['consumer', consumerGroupDescribe], ['share', shareGroupDescribe]] as const) {
    const ids = groups.filter(one => one.type === type).map(({ id }) => id)
    const described = await inParts(ids, async groupIds => [...(await io.request(node, api, { groupIds })).groups])
    for (const { groupId, errorCode, members } of described) {
      checkCoordinator(errorCode)
      const names = members.flatMap(one => one.assignment.topicPartitions).map(({ topicName }) => topicName)
      assigned.set(groupId, names.concat(members.flatMap(one => one.subscribedTopicNames)))
    }
  }
  return assigned
}
