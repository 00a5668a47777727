/** An attempt in a retrying consumer or a share consumer. */
import { systemClock } from '../../base/clock.ts'
import { programClock } from '../../base/host/program-time.ts'
import { exactDuration } from '../../base/text/units.ts'
import type { Duration } from '../arguments.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { RingMQError } from '../errors/error.ts'
import { TryAgainError } from '../errors/try-again-error.ts'
import type { RunSignals } from '../runs.ts'
import type { SharedMessage } from '../share/share-handler.ts'
import { Attempt, lazySignal } from './attempt.ts'
import { AttemptRunner, holdsKey } from './attempt-runner.ts'
import type { MessageContext } from './contexts.ts'
import { type GiveUpListener, isPermanent, type RetryRules } from './retry-rules.ts'

export type MessageRunner = AttemptRunner<SharedMessage>

export interface TimeLimit {
  readonly timeoutMs: number
  /** How much longer the consumer waits for a handler that ignores its signal. */
  readonly graceMs: number
}

export interface MessageRules extends Pick<RunSignals, 'refuse'> {
  readonly runner: MessageRunner
  readonly limit: TimeLimit | undefined
}

export interface GroupListeners {
  readonly group: string
  readonly onError: (error: unknown) => void
  readonly onGiveUp: GiveUpListener<SharedMessage> | undefined
}

/** A consumer's `onError` gets no second argument, because it may be `console.error`. */
export const runnerOf = (
  { group, onError, onGiveUp }: GroupListeners,
  rules: RetryRules<SharedMessage>,
  expired: AbortSignal
): MessageRunner =>
  new AttemptRunner({ worker: `group ${group}`, rules, onError: error => onError(error), onGiveUp, expired })

export class MessageAttempt extends Attempt {
  /** Ends a wait for the deserializers, if more than `signal` must end it. */
  over: AbortSignal | undefined
  readonly #rules: MessageRules
  readonly #postponements: number
  readonly #expiresMs: number
  #topic = ''
  #timeout: RingMQError | undefined
  #dueMs: number | undefined

  /** @param expiresMs  the monotonic time from which retention may delete the message while it waits */
  constructor (rules: MessageRules, postponements: number, expiresMs = Infinity) {
    super()
    this.#rules = rules
    this.#postponements = postponements
    this.#expiresMs = expiresMs
  }

  /** The limit begins here, after the deserializers, or an outage of a registry would cause dead letters. */
  run<Message extends ConsumedMessage<unknown, unknown>> (
    work: (message: Message, context: MessageContext) => unknown,
    message: Message
  ): unknown {
    const { limit } = this.#rules
    const context = this.contextOf<MessageContext>({
      cutoff: lazySignal,
      postpone: (delay, options?: object) => this.#postpone(delay, options),
      postponements: this.#postponements
    })
    this.#topic = message.topic
    return limit === undefined ? work(message, context) : this.#runLimited(limit, () => work(message, context))
  }

  /** Notes that the consumer is stopping, so that an error of the handler uses up no retry. */
  interrupt (): void {
    this.abort(undefined, 'signal')
  }

  /** Tells the handler that other consumers may get its message. */
  abandon (reason?: unknown): void {
    this.abort(reason, 'signal', 'cutoff')
  }

  override refuse (error: RingMQError): void {
    this.abandon(error)
    this.#rules.refuse(error)
  }

  /** Call it when the handler has returned. @throws the reason of `cutoff`, unless the message is postponed anyway */
  requireFinished (): void {
    if (this.isAborted('cutoff') && this.#dueMs === undefined) throw this.signalOf('cutoff').reason
  }

  /** Notes that the handler has ended, and returns the rest of the wait if it has asked for one, also by its error. */
  postponedMs (error?: unknown): number | undefined {
    this.hasReturned = true
    if (error instanceof TryAgainError) {
      const delayMs = this.#rules.runner.tryAgainMs(this.#postponements)
      if (delayMs <= this.#expiresMs - systemClock.monotonicMs()) this.#dueMs ??= programClock.monotonicMs() + delayMs
    }
    return this.#dueMs === undefined ? undefined : Math.max(0, Math.ceil(this.#dueMs - programClock.monotonicMs()))
  }

  /** An abandoned handler loses its slot, or the retries of one message that hangs would come to occupy all of them. */
  protected override timeOut (msMax: number): void {
    // The text names no offset, so that `ringmq group keys` shows it once for all keys.
    const text = `the handler of a message of ${this.#topic} took longer than ${msMax} ms`
    const errorOf = (more = ''): RingMQError => new RingMQError('TIMEOUT', text + more, { canRetry: true })
    this.setTimer(this.#rules.limit!.graceMs, () => {
      this.stopWaiting(this.#timeout = errorOf(', ignored its signal, and may still be running'))
    })
    this.abort(this.#timeout = errorOf(), 'cutoff')
  }

  async #runLimited ({ timeoutMs }: TimeLimit, handler: () => unknown): Promise<void> {
    try {
      await this.runWithin(timeoutMs, handler)
    } catch (error) {
      // Most calls that are aborted throw an error that does not say why.
      throw isPermanent(error) ? error : this.#timeout ?? error
    } finally {
      this.clearTimer()
    }
  }

  /** It takes effect only when the handler has ended, or the key's next attempt could run beside it. */
  #postpone (delay: Duration | Date | undefined, options: object | undefined): Promise<void> {
    const delayMs = this.#rules.runner.postponementMs(delay, this.#postponements)
    if (holdsKey(options)) {
      throw new RingMQError('INVALID_ARGUMENT', "only tasks have holdKey; use a share consumer with orderBy: 'key'")
    }
    const leftMs = this.#expiresMs - systemClock.monotonicMs()
    if (delayMs > leftMs) {
      const left = exactDuration(60_000 * Math.floor(Math.max(0, leftMs) / 60_000))
      throw new RingMQError(
        'INVALID_ARGUMENT',
        `this message cannot be postponed by ${exactDuration(delayMs)}, because retention may delete it in ${left}; ` +
          `raise retention.ms of topic ${this.#topic}`
      )
    }
    if (this.hasReturned) {
      throw new RingMQError('INVALID_ARGUMENT', 'postpone was called after its handler had ended; await that work')
    }
    this.#dueMs ??= programClock.monotonicMs() + delayMs
    return Promise.resolve()
  }
}
