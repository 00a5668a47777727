/** Checks rights before a command of several steps begins, so that a denial does not leave it half done. */
import type { Cluster } from '../client/cluster/cluster.ts'
import { isDenied } from '../client/cluster/own-rights.ts'
import { brokerError } from '../client/errors/broker-error.ts'
import { clusterResource, Operation, ResourceType } from '../protocol/domain/acl.ts'
import { ErrorCode } from '../protocol/domain/error-code.ts'

/**
 * @param topic  the topic on which the right is needed; the cluster by default
 * @throws BrokerError  if the client lacks the right
 */
export async function requireRight (cluster: Cluster, right: keyof typeof Operation, topic?: string): Promise<void> {
  const question = {
    resourceType: topic === undefined ? ResourceType.Cluster : ResourceType.Topic,
    resourceName: topic ?? clusterResource,
    operation: Operation[right],
    isAttempt: true
  }
  if (!await isDenied(cluster, question)) return
  const user = cluster.username
  throw topic === undefined
    ? brokerError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, null, { cluster: right, user })
    : brokerError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, null, { topic: [right, topic], user })
}
