/**
 * Kafka acknowledges `acks=1` before it has replicated a message, and serves nothing beyond its high watermark. While a
 * follower is away, an import and a comparison could therefore both miss acknowledged messages.
 */
import type { KafkaPartition } from '../topics.ts'
import type { Obstacle } from './obstacles.ts'
import { nameOf, type PartitionEnd, type Survey } from './survey.ts'

/** Names the partitions that have too few in-sync replicas, or messages beyond their high watermark. */
export function replicationObstacles ({ state, ends }: Survey): Obstacle[] {
  const hidden = new Set(ends.filter(isBeyondHighWatermark).map(nameOf))
  const found = state.topics.flatMap(({ name: topic, partitions, settings }) =>
    partitions.flatMap(partition => {
      const name = nameOf({ topic, partition: partition.index })
      const obstacle = obstacleOf(partition, Number(settings['min.insync.replicas']?.value ?? 1), hidden.has(name))
      return obstacle === undefined ? [] : { name, obstacle }
    })
  )
  return Array.from(
    Map.groupBy(found, ({ obstacle }) => obstacle.remedy).values(),
    alike => ({ ...alike[0]!.obstacle, names: alike.map(({ name }) => name) })
  )
}

/** Returns a warning for each broker that is down. That alone is no obstacle, because others may have everything. */
export function absentBrokers ({ state: { topics, brokers } }: Survey): string[] {
  const nodes = new Set(topics.flatMap(({ partitions }) => partitions.flatMap(({ replicaNodes }) => replicaNodes)))
  for (const { nodeId } of brokers) nodes.delete(nodeId)
  return Array.from(nodes, node => `Kafka's broker ${node} is down; start it before the switch if you can`)
}

const isBeyondHighWatermark = ({ logEnd, highWatermark }: PartitionEnd): boolean => logEnd > highWatermark

function obstacleOf (
  { leaderId, replicaNodes, isrNodes }: KafkaPartition,
  inSyncMin: number,
  hasHiddenMessages: boolean
): Obstacle | undefined {
  // Kafka lowers a minimum that exceeds the number of replicas.
  if (isrNodes.length < Math.min(inSyncMin, replicaNodes.length)) {
    const absent = replicaNodes.filter(node => !isrNodes.includes(node)).sort((a, b) => a - b).join(' and ')
    return {
      cause: 'partitions are below min.insync.replicas, and may hold back acknowledged messages',
      remedy: `start broker ${absent} and wait until it is in sync, or lower that setting if the broker is lost`
    }
  }
  if (!hasHiddenMessages) return undefined
  const followers = replicaNodes.filter(node => node !== leaderId).sort((a, b) => a - b).join(' and ')
  const check = followers === '' ? '' : `, and check that broker ${followers} is running`
  return {
    cause: 'leaders have messages beyond their high watermark',
    remedy: `stop the producers for the switch${check}`
  }
}
