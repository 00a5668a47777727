/** Asks whether the client has a right on topics, without using it. */
import { metadata } from '../../protocol/apis/metadata.ts'
import { Operation } from '../../protocol/domain/acl.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { lookUp } from '../deadlines.ts'
import { type BrokerError, isDenial, topicError } from '../errors/broker-error.ts'
import type { Cluster } from './cluster.ts'

/** Returns the error for the first topic on which the client lacks the right, or which the broker cannot describe. */
export async function rightProblem (
  cluster: Cluster,
  right: 'Read' | 'Write' | 'DescribeConfigs',
  names: readonly string[]
): Promise<BrokerError | undefined> {
  const request = {
    topics: names.map(name => ({ name })),
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: true
  }
  const { topics } = await lookUp(cluster, () => cluster.lookups.ask(broker => broker.request(metadata, 12, request)))
  for (const { name, errorCode, topicAuthorizedOperations: operations } of topics) {
    // A negative number means that the broker does not say.
    const isDenied = operations >= 0 && (operations & 1 << Operation[right]) === 0
    if (errorCode !== ErrorCode.NONE || isDenied) {
      return topicError(name!, errorCode || ErrorCode.TOPIC_AUTHORIZATION_FAILED, null, right, cluster.username)
    }
  }
  return undefined
}

/** For reads that only add detail to a view, whose denials would fill the audit log. */
export const mayRead = async (cluster: Cluster, topic: string): Promise<boolean> =>
  !isDenial(await rightProblem(cluster, 'Read', [topic]))
