/** Runs the transactions of one transactional id one at a time: first the callback, then the commit or abort. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Admission } from '../admission.ts'
import { unlessAborted } from '../arguments.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { beforeDeadline } from '../deadlines.ts'
import { RingMQError } from '../errors/error.ts'
import { OpenTransaction } from './open-transaction.ts'
import type { BatchSettings } from '../producer/producer-options.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import {
  isEpochError,
  type TransactionIdentity,
  TransactionSession,
  type TransactionSessionOptions
} from './transaction-session.ts'

type Work<T> = (transaction: OpenTransaction) => T | Promise<T>

/**
 * Holds a transaction's last request to the coordinator. The caller may get an error before that request has completed,
 * but the next transaction must wait for it.
 */
interface Turn {
  lastRequest?: Promise<unknown>
}

/**
 * How long a caller waits for the abort after cancelling or losing its connection. After that the abort continues in
 * the background.
 */
const abortWaitMs = 1000

export class TransactionRunner {
  readonly transactionMs: number
  readonly #router: TopicRouter
  readonly #admission: Admission
  readonly #settings: BatchSettings
  readonly #session: TransactionSession
  /** Resolves when all transactions that are queued so far have ended. */
  #last: Promise<void> = Promise.resolve()
  /** Detects calls from within a transaction's callback, which would deadlock. */
  readonly #working = new AsyncLocalStorage<{ isOpen: boolean }>()

  constructor (router: TopicRouter, admission: Admission, options: TransactionSessionOptions, settings: BatchSettings) {
    this.#router = router
    this.#settings = settings
    this.#admission = admission
    this.#session = new TransactionSession(router.cluster, options)
    this.transactionMs = options.transactionMs
  }

  /**
   * See `Producer.transaction`.
   * @param isPart  whether this is part of a call that has already begun, so that a closing client still allows it
   */
  async run<T> (work: Work<T>, signal: AbortSignal | undefined, isPart = false): Promise<T> {
    if (this.#working.getStore()?.isOpen === true) {
      throw new RingMQError(
        'INVALID_ARGUMENT',
        'a producer cannot nest transactions, because it would wait for itself; ' +
          'send with the transaction that the callback was given'
      )
    }
    this.#admission.enter(0, isPart)
    const before = this.#last
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    this.#last = before.then(async () => await ended)
    const turn: Turn = {}
    try {
      await unlessAborted(signal, async () => await before)
      return await this.#run(work, signal, turn)
    } finally {
      // The caller returns now, but the next transaction and `close` wait until the last coordinator request ends.
      Promise.allSettled([turn.lastRequest]).then(() => {
        end()
        this.#admission.leave(0)
      })
    }
  }

  async #run<T> (work: Work<T>, signal: AbortSignal | undefined, turn: Turn): Promise<T> {
    const session = this.#session
    const identity = await unlessAborted(signal, () => (turn.lastRequest = session.identity()))
    const deadline = new AbortController()
    const timer = realTimers.setTimeout(() => {
      deadline.abort(
        new RingMQError(
          'TRANSACTION_TIMEOUT',
          `the transaction was aborted because it timed out after ${this.transactionMs} ms`,
          { canRetry: true }
        )
      )
    }, this.transactionMs)
    // Also abort when the client's `close` times out and drops the connections. The transaction can no longer commit
    // then, and its timer would keep the process alive.
    const { closed } = this.#router.cluster
    // Avoid AbortSignal.any, which would keep each transaction's signal alive while the callback has a listener on it.
    const causes = signal === undefined ? [closed] : [closed, signal]
    const abandon = (): void => deadline.abort(causes.find(({ aborted }) => aborted)!.reason)
    if (causes.some(({ aborted }) => aborted)) abandon()
    for (const cause of causes) cause.addEventListener('abort', abandon)
    const end = deadline.signal
    const transaction = new OpenTransaction(this.#router, this.#admission, this.#settings, session, identity, end)
    const state = { isOpen: true }
    let isCommitting = false
    try {
      const result = await unlessAborted(end, async () => {
        const result = await this.#working.run(state, async () => await work(transaction))
        await transaction.settle()
        return result
      })
      isCommitting = true
      if (transaction.isBegun) await this.#commit(transaction, identity)
      await transaction.untilVisible()
      return result
    } catch (error) {
      transaction.fail(error)
      // Do not abort if the commit itself has an unknown outcome, because it may have succeeded. An OUTCOME_UNKNOWN
      // that the callback threw comes from some other call, so the transaction is aborted as usual.
      if (!transaction.isBegun || (isCommitting && isUnknown(error))) throw error
      const aborting = turn.lastRequest = session.abort(identity, error, transaction.hasLostBatches)
      const isUrgent = error instanceof ConnectionError || (signal?.aborted === true && error === signal.reason)
      throw await (isUrgent ? beforeDeadline(aborting, systemClock.monotonicMs() + abortWaitMs, error) : aborting)
    } finally {
      state.isOpen = false
      // In Node 22, an enabled AsyncLocalStorage is never collected, and slows down every promise of the process.
      this.#working.disable()
      realTimers.clearTimeout(timer)
      for (const cause of causes) cause.removeEventListener('abort', abandon)
    }
  }

  async #commit (transaction: OpenTransaction, identity: TransactionIdentity): Promise<void> {
    try {
      await this.#session.commit(identity)
    } catch (error) {
      // One commit attempt had an unknown outcome, and the broker then rejected this producer as outdated. So the
      // transaction has ended. To learn whether it was committed, try to read one of its messages.
      if (!isUnknown(error) || !isEpochError(error.cause)) throw error
      const isCommitted = await transaction.isCommitted().catch(() => undefined)
      if (isCommitted !== true) throw isCommitted === undefined ? error : error.cause
    }
  }
}

const isUnknown = (error: unknown): error is RingMQError =>
  error instanceof RingMQError && error.code === 'OUTCOME_UNKNOWN'
