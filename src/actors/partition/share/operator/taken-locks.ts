/**
 * Remembers the locks that skips have taken from clients that acknowledge a whole poll at once. After an error, Java's
 * consumer repeats no release and forgets every record that it was renewing.
 */
import { BoundedMap } from '../../../../base/collections/bounded.ts'
import { isSkipHolder } from '../../../../protocol/domain/share-skip.ts'
import { AcknowledgeType } from '../../../../protocol/record/acknowledge-type.ts'
import type { OffsetRanges } from '../messages.ts'
import { finished } from '../record-state.ts'
import type { Window } from '../window.ts'

const locksMax = 100

export class TakenLocks {
  /** The former holders by offset, oldest first. */
  readonly #holders = new BoundedMap<number, string>(locksMax)

  add (offset: number, memberId: string): void {
    this.#holders.set(offset, memberId)
  }

  /**
   * Leaves out the releases and renewals of taken locks. If the member has no others, they stay and fail, or a handler
   * that hangs would renew forever.
   */
  omitFrom (ranges: OffsetRanges, memberId: string, window: Window): OffsetRanges {
    if (this.#holders.size === 0) return ranges
    const taken = this.#offsetsOf(memberId, window)
    if (taken.length === 0) return ranges
    const kept: number[] = []
    let hasOthers = false
    for (let at = 0; at < ranges.length; at += 3) {
      let first = ranges[at]!
      const last = ranges[at + 1]!
      const type = ranges[at + 2]!
      const needsLock = type === AcknowledgeType.release || type === AcknowledgeType.renew
      for (const end of [...taken.filter(offset => needsLock && offset >= first && offset <= last), last + 1]) {
        if (first < end) {
          kept.push(first, end - 1, type)
          hasOthers ||= needsLock
        }
        first = end + 1
      }
    }
    return hasOthers ? kept : ranges
  }

  /** A record whose skip was cancelled or abandoned does not count. */
  #offsetsOf (memberId: string, window: Window): number[] {
    return this.#holders.keys().filter(offset => {
      if (this.#holders.get(offset) !== memberId) return false
      const state = window.stateOf(offset)
      return state === finished || isSkipHolder(state.memberId)
    }).toArray().sort((a, b) => a - b)
  }
}
