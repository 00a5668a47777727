/** Calls the handler for one message, and decides whether the message is finished, retried or a dead letter. */
import { systemClock } from '../../base/clock.ts'
import { isErrorNamed } from '../../base/host/realms.ts'
import { shareErrorBytesMax } from '../../domain/share-skip.ts'
import { AcknowledgeType } from '../../protocol/group-fields.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { errorText } from '../errors/error-text.ts'
import type { OpenClient } from '../open-client.ts'
import { originalOf, publishFailure } from '../retries/failed-message.ts'
import { FailureHandler } from '../retries/failure-handler.ts'
import type { RetryNames } from '../retries/retry-names.ts'
import type { CheckedPolicy } from '../retries/retry-policy.ts'
import type { MessageLock } from './message-lock.ts'
import type { SharedMessage, ShareHandler } from './share-handler.ts'

export interface Delivery {
  readonly message: ConsumedMessage
  readonly lock: MessageLock
  readonly attempt: number
  /** Whether consumers have repeatedly died while they held this message, so that it may be the cause. */
  readonly isSuspect: boolean
}

export interface AttemptOptions {
  readonly handler: ShareHandler
  readonly policy: CheckedPolicy
  readonly onError: (error: unknown) => void
}

export class ShareAttempts {
  readonly #options: AttemptOptions
  /** Keyed by both the original topic and its retry topic. */
  readonly #topics = new Map<string, { readonly names: RetryNames, readonly failures: FailureHandler }>()

  constructor (client: OpenClient, topics: readonly RetryNames[], options: AttemptOptions) {
    this.#options = options
    for (const names of topics) {
      const topic = { names, failures: new FailureHandler(client, names, options.policy) }
      this.#topics.set(names.topic, topic).set(names.retries, topic)
    }
  }

  /** Returns how to acknowledge the message. It never rejects. */
  async run (delivery: Delivery): Promise<AcknowledgeType> {
    const { handler, policy, onError } = this.#options
    const { lock, attempt, isSuspect } = delivery
    if (isSuspect && attempt > policy.maxRetries + 1) {
      const error = 'consumers crashed or lost their lock several times while they processed this message'
      return await this.#fail({ ...delivery, attempt: attempt - 1 }, error)
    }
    const context = lock.begin()
    try {
      await handler(this.#original(delivery), context)
      return AcknowledgeType.accept
    } catch (error) {
      const isInterrupted = context.signal.aborted || !lock.isHeld
      if (!(isInterrupted && isErrorNamed(error, 'AbortError'))) onError(error)
      return isInterrupted ? AcknowledgeType.giveBack : await this.#fail(delivery, error)
    }
  }

  #original ({ message, attempt }: Delivery): SharedMessage {
    const { names } = this.#topics.get(message.topic)!
    if (message.topic === names.topic) return { ...message, attempt }
    const { firstFailure, ...original } = originalOf(message, names)
    return { ...original, attempt }
  }

  async #fail (delivery: Delivery, error: unknown): Promise<AcknowledgeType> {
    const { policy, onError } = this.#options
    const { names, failures } = this.#topics.get(delivery.message.topic)!
    const message = { ...this.#original(delivery), firstFailure: null }
    const failure = { message, names, error, atMs: systemClock.wallMs() }
    delivery.lock.error = errorText(error, shareErrorBytesMax)
    if (delivery.attempt <= policy.maxRetries) {
      publishFailure(failure, policy)
      return AcknowledgeType.release
    }
    // An operator may have skipped the message, and written its dead letter.
    await delivery.lock.renew()
    if (!delivery.lock.isHeld) return AcknowledgeType.giveBack
    try {
      await failures.store(failure)
      return AcknowledgeType.reject
    } catch (error) {
      // The message stays unfinished until a later attempt succeeds or stores the dead letter.
      onError(error)
      return AcknowledgeType.release
    }
  }
}
