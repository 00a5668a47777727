/**
 * Kafka acknowledges `acks=1` before it has replicated a message, and serves nothing beyond its high watermark. While a
 * follower is away, an import and a comparison could therefore both miss acknowledged messages.
 */
import { BackupError } from '../../backup-error.ts'
import type { KafkaPartition } from '../topics.ts'
import { nameOf, type PartitionEnd, type Survey } from './final-check.ts'
import { someNames } from './requests.ts'

/**
 * Describes the partitions that have too few in-sync replicas, or messages beyond their high watermark.
 * @returns undefined if there are none
 */
export function replicationProblem ({ state, ends }: Survey): string | undefined {
  const hidden = new Set(ends.filter(isBeyondHighWatermark).map(nameOf))
  const causes = state.topics.flatMap(({ name: topic, partitions, settings }) =>
    partitions.flatMap(partition => {
      const name = nameOf({ topic, partition: partition.index })
      const cause = causeOf(partition, Number(settings['min.insync.replicas']?.value ?? 1), hidden.has(name))
      return cause === undefined ? [] : { name, cause }
    })
  )
  if (causes.length === 0) return undefined
  const texts = Array.from(
    Map.groupBy(causes, ({ cause }) => cause),
    ([cause, alike]) => `${cause} (${someNames(alike.map(({ name }) => name))})`
  )
  return `Kafka may hold back acknowledged messages: ${texts.join('; ')}`
}

/** @throws BackupError  `rejected` */
export function checkReplicated (survey: Survey): void {
  const problem = replicationProblem(survey)
  if (problem !== undefined) throw new BackupError('rejected', problem)
}

const isBeyondHighWatermark = ({ logEnd, highWatermark }: PartitionEnd): boolean => logEnd > highWatermark

function causeOf (
  { leaderId, replicaNodes, isrNodes }: KafkaPartition,
  inSyncMin: number,
  hasHiddenMessages: boolean
): string | undefined {
  // Kafka lowers a minimum that exceeds the number of replicas.
  if (isrNodes.length < Math.min(inSyncMin, replicaNodes.length)) {
    const absent = replicaNodes.filter(node => !isrNodes.includes(node)).sort((a, b) => a - b).join(' and ')
    return `start broker ${absent} and wait until it is in sync, because partitions are below min.insync.replicas`
  }
  if (!hasHiddenMessages) return undefined
  const followers = replicaNodes.filter(node => node !== leaderId).sort((a, b) => a - b).join(' and ')
  const remedy = followers === '' ? '' : `, check that broker ${followers} is running`
  return `stop the producers${remedy} and try again, because leaders have messages beyond their high watermark`
}
