/** Remembers why records have failed, as the SDK reports it. Nothing is saved, because each attempt reports anew. */
import { shareErrorBytesMax } from '../../../../protocol/domain/share-skip.ts'
import { shareLimits } from '../limits.ts'
import type { ShareFailed } from '../messages.ts'
import { finished } from '../record-state.ts'
import type { Window } from '../window.ts'

export class LastErrors {
  readonly #byOffset = new Map<number, string>()

  /** A character takes up to two bytes in memory. */
  get bytes (): number {
    return 2 * shareErrorBytesMax * this.#byOffset.size
  }

  of (offset: number): string | undefined {
    return this.#byOffset.get(offset)
  }

  /** Keeps the errors of the records that the member holds. At the limit, the records that failed first keep theirs. */
  add ({ memberId, failures }: ShareFailed, window: Window): void {
    const errors = this.#byOffset
    for (const { offset, error } of failures) {
      if (window.stateOf(offset).memberId !== memberId) continue
      if (errors.size < shareLimits.errorsMax || errors.has(offset)) errors.set(offset, error)
    }
  }

  dropFinished (window: Window): void {
    for (const offset of this.#byOffset.keys()) if (window.stateOf(offset) === finished) this.#byOffset.delete(offset)
  }
}
