/** Sends a request to one partition, for those of RingMQ's own APIs that share a request and response layout. */
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { BrokerError, checkTopic } from '../errors/broker-error.ts'
import type { Outage } from '../deadlines.ts'
import { requestExtension } from './extension-apis.ts'
import type { KnownTopic, TopicRouter } from './topic-router.ts'

export type PartitionResponse<A extends AnyApi> = ResponseToRead<A>['topics'][number]['partitions'][number]
/** The partition's part of the request. Each API encodes only the fields that it defines. */
interface PartitionRequest {
  readonly index: number
  readonly messages?: readonly object[]
  readonly afterOffset?: number
}

/** The right on the topic that each API needs, for error messages. APIs that are not listed need Write. */
const rights: Readonly<Record<string, string>> = {
  delayedQuery: 'Read or Write',
  delayedList: 'Read',
  halfState: 'Read'
}

/** The feature to name in the error if a broker lacks an API. Unlisted APIs belong to delayed messages. */
const features: Readonly<Record<string, string>> = { delayedRelease: 'held messages' }

/**
 * Sends a request to the partition's leader, and retries after retriable errors.
 * @param onRetry  is called before each attempt but the first
 * @returns undefined if the topic was deleted, even if it has been recreated under the same name
 */
export async function requestPartition<A extends AnyApi> (
  router: TopicRouter,
  api: A,
  topic: KnownTopic,
  partition: PartitionRequest,
  more: Partial<RequestToWrite<A>> = {},
  outage?: Outage,
  onRetry?: () => void
): Promise<PartitionResponse<A> | undefined> {
  let attempts = 0
  try {
    return await router.requestLeader(topic.name, partition.index, true, async (connection, { id }) => {
      if (attempts++ > 0) onRetry?.()
      if (id !== topic.id) return undefined
      const request = {
        ...more,
        topics: [{ topicId: id.replaceAll('-', ''), partitions: [partition] }]
      } as RequestToWrite<A>
      const { topics } = await requestExtension(connection, api, request, features[api.name]) as {
        topics: ReadonlyArray<{ partitions: ReadonlyArray<PartitionResponse<A>> }>
      }
      const response = topics[0]!.partitions[0]!
      checkTopic(
        topic.name,
        response.errorCode,
        response.errorMessage,
        rights[api.name] ?? 'Write',
        router.cluster.username
      )
      return response
    }, outage)
  } catch (error) {
    if (error instanceof BrokerError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return undefined
    throw error
  }
}
