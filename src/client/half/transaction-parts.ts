/** Implements TransactionProducer: stores half messages, commits or rolls them back, and answers broker checks. */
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
   * @param checkAfterMs  how long the broker waits before it asks for the outcome; the topic's setting if undefined
   */
  async prepare (message: RawMessage, transaction: string, checkAfterMs: number | undefined): Promise<{ id: string }> {
    const headers = checkAfterMs === undefined
      ? message.headers
      : { ...message.headers, 'ringmq-check-after-ms': String(checkAfterMs) }
    return await this.#writer.put(
      { ...message, headers },
      { header: 'ringmq-transaction', value: transaction }
    )
  }

  /** Commits or rolls back a half message. The caller must have validated the id with {@link parseMessageId}. */
  async decide (messageId: string, decision: Decision): Promise<DelayedMessage> {
    return await this.#messages.request(decision, parseMessageId(messageId)!)
  }

  /** Answers brokers that ask about undecided transactions. Resolves once the client closes and all checks are done. */
  async serveChecks (options: Omit<CheckOptions, 'decide'>): Promise<void> {
    const checks = new TransactionChecks(this.#router.cluster, this.handlers, {
      ...options,
      decide: async (messageId, decision) => await this.decide(messageId, decision)
    })
    await runOutsideSpans(async () => await checks.run())
  }
}
