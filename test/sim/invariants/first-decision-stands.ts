/**
 * Whoever decides a half message is told the same: it was delivered, and where, or rolled back. The one is read once,
 * the other never, and one that nobody decided is not read either.
 */
import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import type { HalfDecided, HalfEnd, HalfMessage } from '../delayed-observations.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class FirstDecisionStands implements Invariant {
  readonly #violate: Violate
  readonly #decided = new Map<HalfMessage, HalfDecided>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  halfDecided (decided: HalfDecided): void {
    const { half, state, deliveredOffset, mayBeForgotten } = decided
    const named = nameOf(half)
    if (state === PendingStatus.unknown) {
      if (!mayBeForgotten) this.#violate('FirstDecisionStands', `${named} is said to be unknown`)
      return
    }
    if (state !== PendingStatus.delivered && state !== PendingStatus.rolledBack) {
      return this.#violate('FirstDecisionStands', `${named} is said to have state ${state} after a decision`)
    }
    const before = this.#decided.get(half)
    if (before === undefined) this.#decided.set(half, decided)
    else if (before.state !== state || before.deliveredOffset !== deliveredOffset) {
      this.#violate(
        'FirstDecisionStands',
        `${named} is said to have state ${state} at offset ${deliveredOffset}, and had state ${before.state} at offset ${before.deliveredOffset} before`
      )
    }
  }

  halfEnded ({ half, reads, mayBeExpired }: HalfEnd): void {
    const state = this.#decided.get(half)?.state
    const isWrong = state === PendingStatus.delivered
      ? reads !== 1 && !(reads === 0 && mayBeExpired)
      : state === PendingStatus.rolledBack
      ? reads !== 0
      : reads > 1
    if (isWrong) {
      this.#violate(
        'FirstDecisionStands',
        `${nameOf(half)} was read ${reads} times, with state ${state ?? 'that nobody was told'}`
      )
    }
  }
}

const nameOf = ({ place, number, offset }: HalfMessage): string =>
  `${place}: half message ${number}, stored at offset ${offset},`
