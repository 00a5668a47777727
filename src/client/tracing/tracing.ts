/** Tells of what the SDK does: on diagnostics channels, and as OpenTelemetry spans. While nobody wants to know, work runs as it is. */
import type { RawMessage } from '../arguments.ts'
import { committing, processing, sending } from './diagnostics.ts'
import type { ConsumedMessage, NextOffset } from '../consumer/consumed-message.ts'
import type { MessageToSend } from '../producer/message-to-send.ts'
import { commitInSpan, hasTracer, processInSpan, sendInSpan, type SpanClient } from './spans.ts'

/** Whether somebody wants to know of messages that are sent: then {@link traceSend} sends them. */
export const tracesSends = (): boolean => sending.hasSubscribers || hasTracer()

/** Sends messages, with headers that carry the trace if there is one. */
export async function traceSend<M extends RawMessage, R> (
  client: SpanClient,
  messages: readonly M[],
  isBatch: boolean,
  send: (messages: readonly M[]) => Promise<R>
): Promise<R> {
  const tell = async (messages: readonly M[]): Promise<R> =>
    await sending.tracePromise(async () => await send(messages), { messages: messages as readonly MessageToSend[] })
  return hasTracer() ? await sendInSpan(client, messages, isBatch, tell) : await tell(messages)
}

/** Its arguments are a message or a portion, and maybe more. */
type AnyWork = (given: never, context: never) => unknown

/** The work of a consumer, for a message or a portion of them. It is called for each, so nothing is made while nobody wants to know. */
export function traced<Work extends AnyWork> (group: string, work: Work, client?: SpanClient): Work {
  const run: AnyWork = (given: ConsumedMessage | readonly ConsumedMessage[], context: unknown) => {
    if (!processing.hasSubscribers && !hasTracer()) return work(given as never, context as never)
    const isBatch = Array.isArray(given)
    const messages: readonly ConsumedMessage[] = isBatch ? given : [given]
    const tell = async (): Promise<unknown> =>
      await processing.tracePromise(async () => await work(given as never, context as never), { group, messages })
    return hasTracer() ? processInSpan(client, group, messages, isBatch, tell) : tell()
  }
  return run as Work
}

export async function traceCommit (
  group: string,
  offsets: readonly NextOffset[],
  commit: () => Promise<void>,
  client?: SpanClient
): Promise<void> {
  const tell = async (): Promise<void> => await committing.tracePromise(commit, { group, offsets })
  return hasTracer() ? await commitInSpan(client, group, offsets, tell) : await tell()
}
