/** Calls the handler for one message, and decides whether the message is finished, retried or a dead letter. */
import { systemClock } from '../../base/clock.ts'
import { isErrorNamed } from '../../base/host/realms.ts'
import { shareErrorBytesMax } from '../../protocol/domain/share-skip.ts'
import { AcknowledgeType } from '../../protocol/group-fields.ts'
import { MessageAttempt, type MessageRules } from '../attempts/message-attempt.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { errorText } from '../errors/error-text.ts'
import type { OpenClient } from '../open-client.ts'
import { type Failure, originalOf, publishFailure } from '../retries/failed-message.ts'
import { FailureHandler } from '../retries/failure-handler.ts'
import type { RetryNames } from '../retries/retry-names.ts'
import type { MessageLock } from './message-lock.ts'
import type { SharedMessage } from './share-handler.ts'
import type { AttemptRules } from './share-setup.ts'

export interface Delivery {
  readonly message: ConsumedMessage
  readonly lock: MessageLock
  readonly attempt: number
  readonly postponements: number
  /** The monotonic time from which retention may delete the message, or Infinity. */
  readonly expiresMs: number
  /** Whether consumers have repeatedly died while they held this message, so that it may be the cause. */
  readonly isSuspect: boolean
}

export type AttemptHandler = (message: SharedMessage, attempt: MessageAttempt) => unknown

export interface AttemptOptions extends AttemptRules, MessageRules {
  readonly handler: AttemptHandler
  readonly onError: (error: unknown) => void
}

export class ShareAttempts {
  readonly #options: AttemptOptions
  /** Keyed by both the original topic and its retry topic. */
  readonly #topics = new Map<string, { readonly names: RetryNames, readonly failures: FailureHandler }>()

  constructor (client: OpenClient, topics: readonly RetryNames[], options: AttemptOptions) {
    this.#options = options
    for (const names of topics) {
      const topic = { names, failures: new FailureHandler(client, names) }
      this.#topics.set(names.topic, topic).set(names.retries, topic)
    }
  }

  /** Returns how to acknowledge the message. It never rejects. */
  async run (delivery: Delivery): Promise<AcknowledgeType> {
    const { handler, policy, onError } = this.#options
    const { lock, attempt, isSuspect } = delivery
    if (isSuspect && attempt > policy.retries + 1) {
      const error = 'consumers crashed or lost their lock several times while they processed this message'
      return await this.#giveUp(delivery, this.#failure({ ...delivery, attempt: attempt - 1 }, error))
    }
    const running = lock.attempt = new MessageAttempt(this.#options, delivery.postponements, delivery.expiresMs)
    try {
      await handler(this.#original(delivery), running)
      running.requireFinished()
    } catch (error) {
      const { signal } = running
      const isInterrupted = signal.aborted || !lock.isHeld
      if (!(isInterrupted && (error === signal.reason || isErrorNamed(error, 'AbortError')))) onError(error)
      if (running.postponedMs(error) === undefined) {
        return isInterrupted ? AcknowledgeType.giveBack : await this.#fail(delivery, error, signal)
      }
    }
    const waitMs = running.postponedMs()
    if (waitMs === undefined) return AcknowledgeType.accept
    lock.waitMs = waitMs
    return AcknowledgeType.giveBack
  }

  #original ({ message, attempt }: Delivery): SharedMessage {
    const { names } = this.#topics.get(message.topic)!
    if (message.topic === names.topic) return { ...message, attempt }
    const { firstFailure, ...original } = originalOf(message, names)
    return { ...original, attempt }
  }

  /** Also tells the lock why the attempt has failed. */
  #failure (delivery: Delivery, error: unknown): Failure {
    const { names } = this.#topics.get(delivery.message.topic)!
    delivery.lock.error = errorText(error, shareErrorBytesMax)
    return { message: { ...this.#original(delivery), firstFailure: null }, names, error, atMs: systemClock.wallMs() }
  }

  async #fail (delivery: Delivery, error: unknown, signal: AbortSignal): Promise<AcknowledgeType> {
    const { runner, sendsBackOff } = this.#options
    const failure = this.#failure(delivery, error)
    const waitMs = await runner.nextWaitMs({ subject: failure.message, failures: delivery.attempt, error, signal })
    // A dead letter is kept, whereas retention would delete the message before its retry.
    if (waitMs === undefined || systemClock.monotonicMs() + waitMs > delivery.expiresMs) {
      return await this.#giveUp(delivery, failure)
    }
    if (sendsBackOff) delivery.lock.waitMs = waitMs
    publishFailure({ ...failure, waitMs })
    return AcknowledgeType.release
  }

  async #giveUp (delivery: Delivery, failure: Failure): Promise<AcknowledgeType> {
    const { runner, onError } = this.#options
    const { failures } = this.#topics.get(delivery.message.topic)!
    // An operator may have skipped the message, and written its dead letter.
    const holdsLock = async (): Promise<boolean> => {
      await delivery.lock.renew()
      return delivery.lock.isHeld
    }
    try {
      const isStored = await failures.storeLetter(failure, delivery.message, holdsLock)
      if (isStored) runner.gaveUp(failure.error, failure.message)
      return isStored ? AcknowledgeType.reject : AcknowledgeType.giveBack
    } catch (error) {
      // The message stays unfinished until a later attempt succeeds or stores the dead letter.
      onError(error)
      return AcknowledgeType.release
    }
  }
}
