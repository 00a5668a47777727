/**
 * What the SDK tells of itself, on channels of `node:diagnostics_channel`. While nobody listens to one, nothing is made for it: whoever publishes asks
 * for `hasSubscribers` first.
 */
import { channel, tracingChannel } from 'node:diagnostics_channel'
import type { MessageToSend, SentMessage } from '../producer/message-to-send.ts'
import type { ConsumedMessage, NextOffset } from '../consumer/consumed-message.ts'

/** `ringmq:send`: a call that sends messages, until they are stored or have failed. */
export interface SendEvent {
  /** As they are sent, with the headers that carry a trace. A header that the program sent as a list is a list here too. */
  readonly messages: readonly MessageToSend[]
  /** What the call returned: where the messages are, or the id of one that is delivered later. */
  readonly result?: SentMessage | readonly SentMessage[] | { readonly id: string }
  readonly error?: unknown
}

/** `ringmq:process`: the work of a consumer for a message, or for a portion of messages. */
export interface ProcessEvent {
  readonly group: string
  readonly messages: readonly ConsumedMessage[]
  /** What the work threw. */
  readonly error?: unknown
}

/** `ringmq:commit`: a consumer group's offsets are committed, by the consumer or by the program. */
export interface CommitEvent {
  readonly group: string
  /** In each partition the offset of the next message to read. In a transaction they count once that is committed. */
  readonly offsets: readonly NextOffset[]
  readonly error?: unknown
}

/** `ringmq:message:retry` and `ringmq:message:dead-letter`: a message failed, and is tried again later, or not any more. */
export interface FailureEvent {
  readonly group: string
  /** As it was first sent. */
  readonly message: ConsumedMessage
  /** How often it has failed. */
  readonly attempts: number
  /** What the work threw. */
  readonly error: unknown
  /** When it is tried again; null for a dead letter. */
  readonly due: Date | null
}

/** `ringmq:connection:open` and `ringmq:connection:close`. */
export interface ConnectionEvent {
  /** `HOST:PORT` of the broker. */
  readonly address: string
  /** Why the connection ended or could not be opened; undefined if the client closed it. */
  readonly error?: Error | undefined
}

/** `ringmq:request:retry`: a request to a broker failed, and is sent again. */
export interface RequestRetryEvent {
  readonly error: unknown
}

/** A channel that takes events of one type. */
interface EventChannel<E> {
  readonly hasSubscribers: boolean
  publish(event: E): void
}
const eventChannel = <E>(name: string): EventChannel<E> => channel(name)

export const sending = tracingChannel<SendEvent>('ringmq:send')
export const processing = tracingChannel<ProcessEvent>('ringmq:process')
export const committing = tracingChannel<CommitEvent>('ringmq:commit')
export const messageRetried = eventChannel<FailureEvent>('ringmq:message:retry')
export const messageGivenUp = eventChannel<FailureEvent>('ringmq:message:dead-letter')
export const connectionOpened = eventChannel<ConnectionEvent>('ringmq:connection:open')
export const connectionClosed = eventChannel<ConnectionEvent>('ringmq:connection:close')
const requestRetried = eventChannel<RequestRetryEvent>('ringmq:request:retry')

export function publishRetry (error: unknown): void {
  if (requestRetried.hasSubscribers) requestRetried.publish({ error })
}
