/**
 * The events that the SDK publishes on `node:diagnostics_channel`. Publishers check `hasSubscribers` first, so a
 * channel without subscribers costs no allocation.
 */
import { channel, tracingChannel } from 'node:diagnostics_channel'
import type { MessageToSend, SentMessage } from '../producer/message-to-send.ts'
import type { ConsumedMessage, NextOffset } from '../consumer/consumed-message.ts'

/** The event of `ringmq:send`, which traces a send call until its messages are stored or have failed. */
export interface SendEvent {
  /** The outgoing messages, with trace headers added. If the caller gave a header a list of values, it stays a list. */
  readonly messages: readonly MessageToSend[]
  /** The call's result: where the messages were stored, or the id of a delayed message. */
  readonly result?: SentMessage | readonly SentMessage[] | { readonly id: string }
  readonly error?: unknown
}

/** The event of `ringmq:process`, which traces a consumer's handler for one message or one batch. */
export interface ProcessEvent {
  readonly group: string
  readonly messages: readonly ConsumedMessage[]
  /** The error that the handler threw. */
  readonly error?: unknown
}

/** The event of `ringmq:commit`, which traces an automatic or manual offset commit of a consumer group. */
export interface CommitEvent {
  readonly group: string
  /** The next offset to read in each partition. Offsets sent in a transaction take effect only when it commits. */
  readonly offsets: readonly NextOffset[]
  readonly error?: unknown
}

/**
 * The event of `ringmq:message:retry` and `ringmq:message:dead-letter`: a message failed, and will be retried or has
 * become a dead letter.
 */
export interface FailureEvent {
  readonly group: string
  /** The message as it was originally sent. */
  readonly message: ConsumedMessage
  /** The number of failed attempts. */
  readonly attempts: number
  /** The error that the handler threw. */
  readonly error: unknown
  /** The time of the next attempt, or null for a dead letter. */
  readonly due: Date | null
}

/** The event of `ringmq:connection:open` and `ringmq:connection:close`. */
export interface ConnectionEvent {
  /** The broker's address as `HOST:PORT`. */
  readonly address: string
  /** Why the connection ended or could not be opened; undefined if the client closed it. */
  readonly error?: Error | undefined
}

/** The event of `ringmq:request:retry`: a request to a broker failed and will be retried. */
export interface RequestRetryEvent {
  readonly error: unknown
}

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
