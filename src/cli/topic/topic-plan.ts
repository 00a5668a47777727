/**
 * Finds out how the brokers would create a topic. It uses dry runs of the creation, because reading the brokers'
 * settings would need a right on the cluster.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import { outlastElection } from '../../client/cluster/elections.ts'
import { checkTopic } from '../../client/errors/broker-error.ts'
import { createTopics } from '../../protocol/apis/create-topics.ts'

/** As a partition or replica count, this asks for the broker's default. In a response, it means "not revealed". */
export const byDefault = -1
/** The replication factors to try in turn if the cluster has too few brokers for `default_replication_factor`. */
const fewerReplicas = [6, 5, 4, 3, 2, 1]

export interface TopicShape {
  readonly partitions: number
  readonly replicas: number
}

type Plan = TopicShape & { readonly isReduced: boolean }

/** Resolves default partition and replica counts. With too few brokers, it lowers the replicas (`isReduced`). */
export const planTopic = async (cluster: Cluster, name: string, wanted: TopicShape): Promise<Plan> =>
  await outlastElection(cluster, async () => await planOnce(cluster, name, wanted))

async function planOnce (cluster: Cluster, name: string, wanted: TopicShape): Promise<Plan> {
  if (wanted.partitions === byDefault || wanted.replicas === byDefault) {
    for (const replicas of wanted.replicas === byDefault ? [byDefault, ...fewerReplicas] : [wanted.replicas]) {
      const { topics: [result] } = await cluster.requestSlow(createTopics, 7, {
        topics: [{ name, numPartitions: wanted.partitions, replicationFactor: replicas }],
        timeoutMs: cluster.timeoutMs,
        validateOnly: true
      })
      const { errorCode, errorMessage, numPartitions: partitions, replicationFactor } = result!
      if (errorCode === ErrorCode.INVALID_REPLICATION_FACTOR) continue
      // The default partition count may be too high for the cluster. Do not fail yet, because a lower count may fit.
      if (errorCode === ErrorCode.INVALID_PARTITIONS) break
      checkTopic(name, errorCode, errorMessage, 'Create', cluster.username)
      return {
        partitions,
        replicas: replicas === byDefault ? replicationFactor : replicas,
        isReduced: replicas !== wanted.replicas
      }
    }
  }
  return { ...wanted, isReduced: false }
}
