/** Passes each batch to a handler together with a transaction, which also commits the batch's offsets. */
import type { Reading, ReadingWork, WorkContext } from '../consumer/consumer-loop.ts'
import { RingMQError } from '../errors/error.ts'
import { isGenerationError } from '../consumer/group-member.ts'
import type { MessageBatch } from '../reader/message-feed.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { PassingFailure } from '../consumer/failure-policy.ts'
import type { BatchSize } from '../consumer/batch-size.ts'
import type { Transaction } from './transaction.ts'
import type { TransactionRunner } from './transaction-runner.ts'

/** The handler of `transactionalConsumer.run`. The transaction is committed when the handler resolves. */
export type TransactionalWorker<Key = Buffer, Value = Buffer> = (
  messages: ReadonlyArray<ConsumedMessage<Key, Value>>,
  transaction: Transaction,
  context: WorkContext
) => void | Promise<void>

export class TransactionalWork implements ReadingWork {
  readonly #reading: Reading
  readonly #size: BatchSize
  readonly #transactions: TransactionRunner
  readonly #work: TransactionalWorker

  constructor (reading: Reading, size: BatchSize, transactions: TransactionRunner, work: TransactionalWorker) {
    this.#reading = reading
    this.#size = size
    this.#transactions = transactions
    this.#work = work
  }

  get messagesMax (): number {
    return this.#size.messagesMax
  }

  async process ({ messages, next }: MessageBatch): Promise<void> {
    const { generation, offsets, context } = this.#reading
    let deadline: AbortSignal | undefined
    this.#size.begin()
    try {
      await this.#transactions.run(async transaction => {
        deadline = transaction.signal
        await this.#work(messages, transaction, context)
        await transaction.sendOffsets(generation, next.map(offset => offsets.finished.listedIn(offset)))
      }, context.abandoned)
    } catch (error) {
      const isLate = deadline?.aborted === true && error === deadline.reason
      // If the event loop was blocked, the brokers may abort the transaction before this process's timer fires.
      const isAborted = error instanceof RingMQError && error.code === 'TRANSACTION_ABORTED'
      if (isLate || isAborted || isGenerationError(error)) this.#size.lost()
      // A timeout uses up no retry, because the time may have been spent waiting for brokers.
      throw isLate ? new PassingFailure(error) : error
    }
    this.#size.succeeded(messages.length)
  }
}
