/** Passes each batch to a handler together with a transaction, which also commits the batch's offsets. */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { type WorkContext, workContext } from '../attempts/contexts.ts'
import type { Reading, ReadingWork } from '../consumer/reading.ts'
import { RingMQError } from '../errors/error.ts'
import { isGenerationError } from '../consumer/membership/generation.ts'
import type { MessageBatch } from '../reader/message-feed.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { PassingFailure } from '../consumer/failure-policy.ts'
import type { BatchSize } from '../consumer/batches/batch-size.ts'
import type { OpenTransaction } from './open-transaction.ts'
import type { Transaction } from './transaction.ts'
import type { TransactionRunner } from './transaction-runner.ts'

/** The handler of `transactionalConsumer.run`. The transaction is committed when the handler resolves. */
export type TransactionalWorker<Key = Buffer, Value = Buffer> = (
  messages: ReadonlyArray<ConsumedMessage<Key, Value>>,
  transaction: Transaction,
  context: WorkContext
) => void | Promise<void>

/** Calls the handler with a deserialized batch. */
export type PreparedBatch = (transaction: Transaction, context: WorkContext) => unknown
/** Deserializes a batch. It returns undefined if the signal has ended a wait for a deserializer. */
export type PrepareBatch = (
  messages: readonly ConsumedMessage[],
  until: AbortSignal
) => PreparedBatch | undefined | Promise<PreparedBatch | undefined>

export class TransactionalWork implements ReadingWork {
  readonly #reading: Reading
  readonly #size: BatchSize
  readonly #transactions: TransactionRunner
  readonly #prepare: PrepareBatch

  constructor (reading: Reading, size: BatchSize, transactions: TransactionRunner, prepare: PrepareBatch) {
    this.#reading = reading
    this.#size = size
    this.#transactions = transactions
    this.#prepare = prepare
  }

  get messagesMax (): number {
    return this.#size.messagesMax
  }

  async process ({ messages, next }: MessageBatch): Promise<void> {
    const { generation, offsets, cutoff, refuse } = this.#reading
    // A deserializer may wait for longer than a transaction can stay open.
    const work = await this.#prepare(messages, this.#reading.over)
    if (work === undefined) return
    let deadline: AbortSignal | undefined
    let watchdog: HandlerWatchdog | undefined
    const { transactionMs } = this.#transactions
    this.#size.begin()
    try {
      await this.#transactions.run(async transaction => {
        deadline = transaction.signal
        if (messages.length === 1) watchdog = new HandlerWatchdog(transaction, transactionMs)
        try {
          await work(transaction, workContext({ cutoff: transaction.signal }, refuse))
          transaction.signal.throwIfAborted()
        } finally {
          watchdog?.end()
        }
        await transaction.sendOffsets(generation, next.map(offset => offsets.finished.listedIn(offset)))
      }, cutoff)
    } catch (error) {
      const isLate = deadline?.aborted === true && error === deadline.reason
      // An abort can also be a timeout: if the event loop was blocked, the brokers' timer may have fired first.
      const isAborted = error instanceof RingMQError && error.code === 'TRANSACTION_ABORTED'
      if (isLate || isAborted || isGenerationError(error)) this.#size.lost()
      if ((isLate || isAborted) && watchdog?.wasTooSlow === true) {
        const { topic, partition, offset } = messages[0]!
        const message = `the transaction was aborted because it timed out after ${transactionMs} ms, ` +
          `in the handler for offset ${offset} in partition ${partition} of ${topic}`
        throw new RingMQError('TRANSACTION_TIMEOUT', message, { canRetry: true, cause: error })
      }
      // If the transaction timed out and no single message is to blame, do not count that against the retry limit. The
      // next attempt may succeed with a smaller batch, or once an outage is over.
      throw isLate && !cutoff.aborted ? new PassingFailure(error) : error
    }
    this.#size.succeeded(messages.length)
  }
}

const stalledMs = 1000

/**
 * Determines whether a transaction timed out because of a slow handler or slow brokers. The brokers are to blame if one
 * send was pending throughout the last {@link stalledMs} before the deadline (at most half the timeout).
 */
class HandlerWatchdog {
  wasTooSlow = false
  readonly #transaction: OpenTransaction
  readonly #deadlineMs: number
  readonly #timer: NodeJS.Timeout
  #openNearEnd: object | undefined
  #hasEnded = false

  constructor (transaction: OpenTransaction, transactionMs: number) {
    this.#transaction = transaction
    this.#deadlineMs = systemClock.monotonicMs() + transactionMs
    this.#timer = realTimers.setTimeout(() => {
      this.#openNearEnd = transaction.oldestOperation
    }, Math.max(transactionMs / 2, transactionMs - stalledMs))
    transaction.signal.addEventListener('abort', () => this.end())
  }

  end (): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    realTimers.clearTimeout(this.#timer)
    const { signal: { reason }, oldestOperation } = this.#transaction
    const isLate = (reason instanceof RingMQError && reason.code === 'TRANSACTION_TIMEOUT') ||
      systemClock.monotonicMs() >= this.#deadlineMs
    this.wasTooSlow = isLate && (oldestOperation === undefined || oldestOperation !== this.#openNearEnd)
  }
}
