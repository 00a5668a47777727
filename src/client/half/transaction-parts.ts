/** The implementation of a TransactionProducer: it stores half messages, decides them, and serves checks. */
import { halfPrepare } from '../../protocol/apis/half-prepare.ts'
import type { Admission } from '../admission.ts'
import type { RawMessage } from '../arguments.ts'
import type { DelayedMessage } from '../delayed/delayed-message.ts'
import type { DelayedMessages } from '../delayed/delayed-messages.ts'
import { DelayedWriter } from '../delayed/delayed-writer.ts'
import { parseMessageId } from '../delayed/message-id.ts'
import type { Handlers } from '../runs.ts'
import { runOutsideSpans } from '../tracing/spans.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import { type CheckOptions, TransactionChecks } from './transaction-checks.ts'
import type { Decision } from './transaction-state.ts'

export class TransactionParts {
  readonly handlers: Handlers
  readonly #router: TopicRouter
  readonly #writer: DelayedWriter
  readonly #messages: DelayedMessages

  constructor (router: TopicRouter, admission: Admission, messages: DelayedMessages, handlers: Handlers) {
    this.handlers = handlers
    this.#router = router
    this.#writer = new DelayedWriter(router, admission, halfPrepare)
    this.#messages = messages
  }

  /**
   * Resolves when the half message is stored.
   * @param transaction   `GROUP/TRANSACTION`
   * @param checkAfterMs  the delay before the first check; undefined uses the topic's setting
   */
  async prepare (message: RawMessage, transaction: string, checkAfterMs: number | undefined): Promise<{ id: string }> {
    const headers = checkAfterMs === undefined
      ? message.headers
      : { ...message.headers, 'ringmq-check-after-ms': String(checkAfterMs) }
    return await this.#writer.put(
      { ...message, headers },
      { header: 'ringmq-transaction', value: transaction, ownId: undefined }
    )
  }

  /** @param messageId  must be valid for {@link parseMessageId} */
  async decide (messageId: string, decision: Decision): Promise<DelayedMessage> {
    return await this.#messages.request(decision, parseMessageId(messageId)!)
  }

  /** Resolves when the client begins to close and the running checks have ended. */
  async serveChecks (options: Omit<CheckOptions, 'decide'>): Promise<void> {
    const checks = new TransactionChecks(this.#router.cluster, this.handlers, {
      ...options,
      decide: async (messageId, decision) => await this.decide(messageId, decision)
    })
    await runOutsideSpans(async () => await checks.run())
  }
}
