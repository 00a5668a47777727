/** Runs the transactions of one transactional id, of which only one at a time can be open: work, then commit or abort. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { systemClock } from '../../base/clock.ts'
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

/** A transaction's turn. Its caller may be told of a failure before the last request to the coordinator has ended. */
interface Turn {
  lastRequest?: Promise<unknown>
}

/** A caller that has given up, or whose broker is away, waits this long for the abort. Then it goes on without it. */
const abortWaitMs = 1000

export class TransactionRunner {
  readonly #router: TopicRouter
  readonly #admission: Admission
  readonly #settings: BatchSettings
  readonly #session: TransactionSession
  readonly #transactionMs: number
  /** Resolves when all transactions have ended that were asked for so far. */
  #last: Promise<void> = Promise.resolve()
  /** Tells the work of a transaction from other callers. */
  readonly #working = new AsyncLocalStorage<{ isOpen: boolean }>()

  constructor (router: TopicRouter, admission: Admission, options: TransactionSessionOptions, settings: BatchSettings) {
    this.#router = router
    this.#settings = settings
    this.#admission = admission
    this.#session = new TransactionSession(router.cluster, options)
    this.#transactionMs = options.transactionMs
  }

  /**
   * See `Producer.transaction`.
   * @param isPart  of a call that is under way: it is finished also when the client is being closed
   */
  async run<T> (work: Work<T>, signal: AbortSignal | undefined, isPart = false): Promise<T> {
    if (this.#working.getStore()?.isOpen === true) {
      throw new RingMQError(
        'INVALID_ARGUMENT',
        'a transaction was begun within the work of another one of the same producer, which would wait for itself; send with the one that the work was given'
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
      // The next transaction, and `close`, still wait for the request.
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
    const timer = setTimeout(() => {
      deadline.abort(
        new RingMQError(
          'TRANSACTION_TIMEOUT',
          `the transaction was aborted, as its work took longer than ${this.#transactionMs} ms`,
          { canRetry: true }
        )
      )
    }, this.#transactionMs)
    // After the timeout of a `close` the transaction cannot be committed, and its timer must not keep the process alive.
    const { closed } = this.#router.cluster
    // AbortSignal.any would keep each transaction's signal alive for as long as a listener of the work is on it.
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
      return result
    } catch (error) {
      transaction.fail(error)
      // The work can throw OUTCOME_UNKNOWN too, from another call. Only the commit's own rules out an abort.
      if (!transaction.isBegun || (isCommitting && isUnknown(error))) throw error
      const aborting = turn.lastRequest = session.abort(identity, error, transaction.hasLostBatches)
      const isUrgent = error instanceof ConnectionError || (signal?.aborted === true && error === signal.reason)
      throw await (isUrgent ? beforeDeadline(aborting, systemClock.monotonicMs() + abortWaitMs, error) : aborting)
    } finally {
      state.isOpen = false
      clearTimeout(timer)
      for (const cause of causes) cause.removeEventListener('abort', abandon)
    }
  }

  async #commit (transaction: OpenTransaction, identity: TransactionIdentity): Promise<void> {
    try {
      await this.#session.commit(identity)
    } catch (error) {
      // Another producer ended it, unless it was committed just before.
      if (!isUnknown(error) || !isEpochError(error.cause)) throw error
      const isCommitted = await transaction.isCommitted().catch(() => undefined)
      if (isCommitted !== true) throw isCommitted === undefined ? error : error.cause
    }
  }
}

const isUnknown = (error: unknown): error is RingMQError =>
  error instanceof RingMQError && error.code === 'OUTCOME_UNKNOWN'
