/**
 * What a client is told of a message is true, and stays true: a cancelled one is never seen, a delivered one is seen in
 * the end, and whoever asks later is told the same.
 */
import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import type { DelayedResponse, DelayedEnd, DelayedMessage } from '../delayed-observations.ts'
import type { Invariant, Violate } from '../invariant.ts'

interface Ended {
  readonly state: PendingStatus
  /** Since when somebody knows. */
  readonly knownMs: number
}

export class TruthfulResponse implements Invariant {
  readonly #violate: Violate
  readonly #ended = new Map<DelayedMessage, Ended>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  delayedResponse ({ message, state, sentMs, respondedMs, mayBeForgotten }: DelayedResponse): void {
    const named = `${message.place}: message ${message.number}, stored at offset ${message.offset},`
    const before = this.#ended.get(message)
    if (state === PendingStatus.unknown) {
      if (!mayBeForgotten && message.isDelayed && message.storedMs < sentMs) {
        this.#violate('TruthfulResponse', `${named} is said to be unknown`)
      }
    } else if (state === PendingStatus.waiting) {
      if (before !== undefined && before.knownMs < sentMs) {
        this.#violate('TruthfulResponse', `${named} is said to wait, and had ended with state ${before.state} before`)
      }
    } else if (before === undefined) this.#ended.set(message, { state, knownMs: respondedMs })
    else if (before.state !== state) {
      this.#violate(
        'TruthfulResponse',
        `${named} is said to have ended with state ${state}, and with ${before.state} before`
      )
    }
  }

  delayedEnded ({ message, reads, isListed, mayBeExpired }: DelayedEnd): void {
    const ended = this.#ended.get(message)
    if (ended === undefined) return
    const named = `${message.place}: message ${message.number}, stored at offset ${message.offset},`
    if (isListed) {
      this.#violate('TruthfulResponse', `${named} is pending, and was said to have ended with state ${ended.state}`)
    }
    if (ended.state === PendingStatus.cancelled && reads > 0) {
      this.#violate('TruthfulResponse', `${named} was said to be cancelled, and was delivered`)
    }
    if (ended.state === PendingStatus.delivered && reads === 0 && !mayBeExpired) {
      this.#violate('TruthfulResponse', `${named} was said to be delivered, and nobody can read it`)
    }
  }
}
