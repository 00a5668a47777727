/** Lists the topics of a Kafka cluster. */
import type { TopicId } from '../../base/ids.ts'
import { zeroUuid } from '../../protocol/schema.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { checkCode, type KafkaIo } from './kafka-io.ts'

export interface KafkaPartition {
  readonly index: number
  /** It is -1 while the partition has no leader. */
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly replicaNodes: readonly number[]
  readonly isrNodes: readonly number[]
}

export interface KafkaTopic {
  readonly name: string
  readonly topicId: TopicId
  readonly isInternal: boolean
  /** In the order of their numbers. */
  readonly partitions: readonly KafkaPartition[]
}

export interface KafkaTopics {
  readonly clusterId: string
  /** The live brokers. */
  readonly brokers: ReadonlyArray<{ readonly nodeId: number, readonly rack: string | null }>
  /** All that the login may see, including the internal ones, in the order of their names. */
  readonly topics: readonly KafkaTopic[]
}

export async function listTopics (io: KafkaIo): Promise<KafkaTopics> {
  return await io.retrying('list the topics', async () => {
    const { clusterId, brokers, topics: listed } = await io.metadata(null)
    const topics = listed.map(({ errorCode, name, topicId, isInternal, partitions }): KafkaTopic => {
      checkCode(errorCode, `describe the topic ${name}`)
      if (topicId === zeroUuid) {
        throw new BackupError(
          'rejected',
          `the topic ${name} has no id; set inter.broker.protocol.version to 3.1 or more`
        )
      }
      const sorted = partitions.toSorted((a, b) => a.index - b.index)
      return { name: name!, topicId: topicId as TopicId, isInternal, partitions: sorted }
    })
    return { clusterId: clusterId ?? '', brokers, topics: topics.sort((a, b) => a.name < b.name ? -1 : 1) }
  })
}
