/** Finds the topics that the members of groups read, which the offsets show only after a commit. */
import { assignedTopics } from '../../../client/consumer/assignment.ts'
import { consumerGroupDescribe } from '../../../protocol/apis/consumer-group-describe.ts'
import { describeGroups } from '../../../protocol/apis/describe-groups.ts'
import { shareGroupDescribe } from '../../../protocol/apis/share-group-describe.ts'
import type { KafkaPort } from '../kafka-port.ts'
import { inParts } from './requests.ts'

/**
 * Returns topic names by group id. A group that Kafka does not describe has none, as when it reads a hidden topic. A
 * final import then warns about that group.
 */
export async function assignmentsOf (
  port: KafkaPort,
  node: number,
  groups: ReadonlyArray<Record<'id' | 'type' | 'protocolType', string>>
): Promise<Map<string, string[]>> {
  const assigned = new Map<string, string[]>()
  const classic = groups.filter(one => one.type === 'classic' && one.protocolType === 'consumer').map(({ id }) => id)
  const described = await inParts(
    classic,
    async groups => (await port.request(node, describeGroups, { groups })).groups
  )
  for (const { groupId, members } of described) {
    assigned.set(groupId, members.flatMap(one => assignedTopics(one.memberAssignment) ?? []).map(({ topic }) => topic))
  }
  for (const [type, api] of [['consumer', consumerGroupDescribe], ['share', shareGroupDescribe]] as const) {
    const ids = groups.filter(one => one.type === type).map(({ id }) => id)
    const described = await inParts(ids, async groupIds => [...(await port.request(node, api, { groupIds })).groups])
    for (const { groupId, members } of described) {
      assigned.set(groupId, members.flatMap(one => one.assignment.topicPartitions).map(({ topicName }) => topicName))
    }
  }
  return assigned
}
