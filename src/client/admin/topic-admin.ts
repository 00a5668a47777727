/** Operations on an existing topic: adding partitions and deleting its oldest messages. */
import { createPartitions } from '../../protocol/apis/create-partitions.ts'
import { ErrorCode } from '../../domain/error-code.ts'
import { deleteRecords } from '../../protocol/apis/delete-records.ts'
import { BrokerError, checkTopic } from '../errors/broker-error.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { retrying } from '../deadlines.ts'

/** The text for POLICY_VIOLATION. The client supplies it, because a DeleteRecords response has no error message. */
const compactedOnly =
  'messages can be deleted by offset only if the cleanup.policy of a compacted topic includes delete'

/** @throws BrokerError  POLICY_VIOLATION if the topic's policy would make {@link deleteBelow} fail */
export async function checkDeletable (cluster: Cluster, topic: string): Promise<void> {
  const policy = (await cluster.effectiveSettings(topic, ['cleanup.policy'])).get('cleanup.policy') ?? ''
  if (policy.includes('compact') && !policy.includes('delete')) {
    checkTopic(topic, ErrorCode.POLICY_VIOLATION, compactedOnly)
  }
}

/** @param total  the new number of partitions, including the existing ones */
export async function addPartitions (cluster: Cluster, topic: string, total: number): Promise<void> {
  await retrying(cluster.timeoutMs, async () => {
    const { results } = await cluster.requestSlow(createPartitions, 3, {
      topics: [{ name: topic, count: total, assignments: null }],
      timeoutMs: cluster.timeoutMs,
      validateOnly: false
    })
    for (const { errorCode, errorMessage } of results) checkTopic(topic, errorCode, errorMessage, 'Alter')
  }, error => error instanceof BrokerError && error.code === 'NOT_CONTROLLER')
}

/**
 * Deletes all messages below the given offset of each partition. The request is idempotent, so it is retried after a
 * leader change.
 * @returns the new log start offset of each partition
 * @throws BrokerError  for the first partition that rejects the request; other partitions may have deleted their
 *   messages
 */
export async function deleteBelow (
  cluster: Cluster,
  topic: string,
  offsets: ReadonlyMap<number, number>
): Promise<Map<number, number>> {
  const starts = new Map<number, number>()
  await retrying(cluster.timeoutMs, async inTime => {
    const { partitions } = await inTime(cluster.topic(topic))
    const left = [...offsets].filter(([partition]) => !starts.has(partition))
    for (const [leader, requested] of Map.groupBy(left, ([partition]) => partitions[partition]?.leader ?? -1)) {
      const wanted = requested.map(([index, offset]) => ({ index, offset }))
      const request = { topics: [{ name: topic, partitions: wanted }], timeoutMs: cluster.timeoutMs }
      const response = await inTime(cluster.requestSlow(deleteRecords, 2, request, leader))
      for (const { index, errorCode, lowWatermark } of response.topics.flatMap(({ partitions }) => partitions)) {
        checkTopic(topic, errorCode, errorCode === ErrorCode.POLICY_VIOLATION ? compactedOnly : null, 'Delete')
        starts.set(index, lowWatermark)
      }
    }
  }, error => error instanceof BrokerError && error.canRetry)
  return starts
}
