/** A message that the broker has taken is read once, or pending, or cancelled; one that was refused is never read. */
import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import type { DelayedResponse, DelayedEnd, DelayedMessage } from '../delayed-observations.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class DeliveredOnce implements Invariant {
  readonly #violate: Violate
  readonly #cancelled = new Set<DelayedMessage>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  /** A client whose request was not answered may have cancelled it: then somebody else is told, or nobody. */
  delayedCancels (message: DelayedMessage): void {
    this.#cancelled.add(message)
  }

  delayedResponse ({ message, state }: DelayedResponse): void {
    if (state === PendingStatus.cancelled) this.#cancelled.add(message)
  }

  delayedEnded ({ message, reads, isListed, mayBeExpired }: DelayedEnd): void {
    const { number, place, offset, isStored } = message
    const named = `${place}: message ${number}, stored at offset ${offset},`
    if (reads > 1) this.#violate('DeliveredOnce', `${named} was read ${reads} times`)
    else if (reads === 1 && isStored === false) {
      this.#violate('DeliveredOnce', `${place}: message ${number} was refused, and is there`)
    } else if (reads === 0 && isStored === true && !isListed && !mayBeExpired && !this.#cancelled.has(message)) {
      this.#violate('DeliveredOnce', `${named} was never read, and is not pending`)
    }
  }
}
