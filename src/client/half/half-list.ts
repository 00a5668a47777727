/** Lists the half messages that still await a commit or rollback, by partition and then in the order of storage. */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { halfState } from '../../protocol/apis/half-state.ts'
import { requestPartition } from '../cluster/partition-request.ts'
import { BrokerError } from '../errors/broker-error.ts'
import { stateNames } from '../delayed/delayed-message.ts'
import { messageIdPrefix } from '../delayed/message-id.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'

/** A message that is stored but not delivered, because the broker has seen no commit or rollback for it yet. */
export interface HalfMessage {
  readonly id: string
  /** The producer group. */
  readonly group: string
  readonly transactionId: string
  readonly topic: string
  readonly partition: number
  /**
   * `prepared` while the broker still asks the producer group for the outcome, and `inDoubt` once it has given up and
   * an operator must decide.
   */
  readonly state: 'prepared' | 'inDoubt'
  /**
   * When the broker will next ask the producer group for the outcome, or later if no producer is connected. For a
   * message in the state `inDoubt`, this is roughly when it entered that state.
   */
  readonly due: Date
  /** The number of times that the broker has asked the producer group for the outcome. */
  readonly checks: number
  /** The size of the key, value and headers. */
  readonly bytes: number
}

const pageMessages = 1000

export async function* listHalves (
  router: TopicRouter,
  topic: KnownTopic,
  inDoubtOnly: boolean,
  after = -1
): AsyncGenerator<HalfMessage, void, undefined> {
  for (const { index: partition } of topic.partitions) {
    for (let afterOffset = after, isLast = false; !isLast;) {
      const page = await requestPartition(
        router,
        halfState,
        topic,
        { index: partition, afterOffset },
        { inDoubtOnly, limit: pageMessages }
      )
      if (page === undefined) {
        throw new BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${topic.name} was deleted`, false)
      }
      for (const { offset, ownId, state, dueMs, attempts: checks, bytes } of page.messages) {
        const slash = ownId!.indexOf('/')
        yield {
          id: messageIdPrefix(topic.id, partition) + offset,
          group: ownId!.slice(0, slash),
          transactionId: ownId!.slice(slash + 1),
          topic: topic.name,
          partition,
          state: stateNames[state] as HalfMessage['state'],
          due: new Date(dueMs),
          checks,
          bytes
        }
        afterOffset = offset
      }
      isLast = page.messages.length < pageMessages
    }
  }
}
