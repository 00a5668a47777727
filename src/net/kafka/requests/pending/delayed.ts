/**
 * The APIs for messages that are stored but not yet visible to consumers. They query, reschedule, cancel and list
 * delayed messages, and commit or roll back half messages (the prepared messages of a two-phase send).
 */
import type { PendingCommand } from '../../../../actors/partition/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { delayedList } from '../../../../protocol/apis/delayed-list.ts'
import type { delayedQuery } from '../../../../protocol/apis/delayed-query.ts'
import type { Exchange } from '../../session.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { askPartitions } from '../ask-partitions.ts'

/** The most messages per partition in one request. The partition handles them all in one step, blocking its thread. */
const messagesMax = 10_000
export const pageMessagesMax = 1000

interface RequestedPartition {
  readonly index: number
  readonly messages: PendingCommand['messages']
}
type PartitionResult = ResponseOf<typeof delayedQuery>['topics'][number]['partitions'][number]
type ListResult = ResponseOf<typeof delayedList>['topics'][number]['partitions'][number]
export type Writable<T> = { -readonly [K in keyof T]: T[K] }

interface PendingRequest {
  readonly withContent?: boolean
  readonly topics: ReadonlyArray<
    { readonly name: string, readonly topicId: string, readonly partitions: readonly RequestedPartition[] }
  >
}

/** Returns the handler for an API that applies `action` to each pending message in the request. */
export function pendingHandler (action: PendingCommand['action']) {
  return (exchange: Exchange, { topics, withContent }: PendingRequest, context: RequestContext): boolean => {
    // Message contents may be requested from only one partition, since their size limit applies per partition.
    const isTooWide = withContent === true && (topics.length > 1 || topics.some(topic => topic.partitions.length > 1))
    askPartitions(exchange, context, {
      topics,
      problem: ({ messages }) =>
        isTooWide || messages.length > messagesMax ? ErrorCode.INVALID_REQUEST : ErrorCode.NONE,
      request: ({ messages }) => ({ kind: 'pending-command', action, messages, ...withContent && { withContent } }),
      emptyResult: ({ index }): Writable<PartitionResult> => ({ index, errorCode: ErrorCode.NONE }),
      onReply: (reply, result, done) => {
        const { errorCode, messages } = reply
        result.errorCode = errorCode
        // The bytes of a reply are valid only during this call.
        result.messages = messages.map(entry =>
          entry.content ? { ...entry, content: new Uint8Array(entry.content) } : entry
        )
        done()
      }
    })
    return true
  }
}

export const handleDelayedList: Handler<'delayedList'> = (exchange, { topics, fromMs, untilMs, limit }, context) => {
  askPartitions(exchange, context, {
    topics,
    request: ({ afterOffset }) => ({
      kind: 'pending-list',
      fromMs,
      untilMs,
      afterOffset,
      limit: Math.min(Math.max(limit, 0), pageMessagesMax)
    }),
    emptyResult: ({ index }): Writable<ListResult> => ({ index, errorCode: ErrorCode.NONE }),
    onReply: ({ kind: _kind, correlation: _correlation, ...listed }, result, done) => {
      Object.assign(result, listed)
      done()
    }
  })
  return true
}
