/**
 * Traces the SDK's operations on diagnostics channels and as OpenTelemetry spans. If there is neither a subscriber nor
 * a tracer, operations run directly.
 */
import type { RawMessage } from '../arguments.ts'
import { committing, processing, sending } from './diagnostics.ts'
import type { ConsumedMessage, NextOffset } from '../consumer/consumed-message.ts'
import type { MessageToSend } from '../producer/message-to-send.ts'
import { commitInSpan, hasTracer, processInSpan, sendInSpan, type SpanClient } from './spans.ts'

/** Whether sends are being traced, and so must go through {@link traceSend}. */
export const tracesSends = (): boolean => sending.hasSubscribers || hasTracer()

/** Sends messages, with headers that carry the trace if there is one. */
export async function traceSend<M extends RawMessage, R> (
  client: SpanClient,
  messages: readonly M[],
  isBatch: boolean,
  send: (messages: readonly M[]) => Promise<R>
): Promise<R> {
  const publish = async (messages: readonly M[]): Promise<R> =>
    await sending.tracePromise(async () => await send(messages), { messages: messages as readonly MessageToSend[] })
  return hasTracer() ? await sendInSpan(client, messages, isBatch, publish) : await publish(messages)
}

/** A handler whose first argument is a message or a batch. */
type AnyWork = (given: never, context: never) => unknown

/**
 * Wraps a consumer's handler with tracing. The wrapper runs for every message or batch, so it allocates nothing while
 * tracing is off.
 */
export function traced<Work extends AnyWork> (group: string, work: Work, client?: SpanClient): Work {
  const run: AnyWork = (given: ConsumedMessage | readonly ConsumedMessage[], context: unknown) => {
    if (!processing.hasSubscribers && !hasTracer()) return work(given as never, context as never)
    const isBatch = Array.isArray(given)
    const messages: readonly ConsumedMessage[] = isBatch ? given : [given]
    const publish = async (): Promise<unknown> =>
      await processing.tracePromise(async () => await work(given as never, context as never), { group, messages })
    return hasTracer() ? processInSpan(client, group, messages, isBatch, publish) : publish()
  }
  return run as Work
}

export async function traceCommit (
  group: string,
  offsets: readonly NextOffset[],
  commit: () => Promise<void>,
  client?: SpanClient
): Promise<void> {
  const publish = async (): Promise<void> => await committing.tracePromise(commit, { group, offsets })
  return hasTracer() ? await commitInSpan(client, group, offsets, publish) : await publish()
}
