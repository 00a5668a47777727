/**
 * Makes room in a full window whose members want more, by parking the keys with the longest chains.
 *
 * A key whose head has failed or was postponed is parked at once. The first healthy keys are parked only if the window
 * needs more than half a second to advance by half of its size.
 */
import { shareLimits } from '../limits.ts'
import { isStuck, undelivered } from '../record-state.ts'
import { noRow } from '../rows.ts'
import type { Window } from '../window.ts'
import { parkedKeysMax, rowsPerKey } from './parked-keys.ts'

/** An attempt walks the whole window, so one that frees little is not repeated for this long. */
const retryMs = 100

interface Chain {
  readonly head: number
  readonly length: number
  /** The number of rows up to the last one that has been delivered, whose state only a row can hold. */
  readonly lengthMin: number
  readonly isFailing: boolean
  readonly isParked: boolean
}

const rowsKept = ({ length, lengthMin, isFailing }: Chain, rowsMax: number): number =>
  Math.min(length, Math.max(lengthMin, isFailing ? 1 : rowsMax))

export class Parking {
  /** No attempt is made before this time. */
  retryAt = 0
  readonly #window: Window
  /** The start of the period in which the full window's progress is measured. */
  #measured = { at: 0, end: -Infinity }

  constructor (window: Window) {
    this.#window = window
  }

  makeRoom (windowMax: number, now: number): void {
    const window = this.#window
    const parksHealthy = this.#isSlow(windowMax, now) || window.parked.size > 0
    const chains = longChains(window).filter(chain => parksHealthy || chain.isFailing)
    const { chosen, rowsMax } = choose(chains, window, windowMax)
    const rows = chosen.map(chain => window.chains.rowBehind(chain.head, rowsKept(chain, rowsMax)))
      .filter(row => row !== noRow)
    if (rows.length > 0) window.park(rows)
    if (window.count > 0.9 * windowMax) this.retryAt = now + retryMs
  }

  /** A window that turns over quickly holds nobody up, and parking would only read its backlog twice. */
  #isSlow (windowMax: number, now: number): boolean {
    const { end } = this.#window
    if (end - this.#measured.end >= windowMax / 2) this.#measured = { at: now, end }
    return now - this.#measured.at >= shareLimits.parkAfterMs
  }
}

/** Returns the chains that have rows to spare, longest first. */
function longChains (window: Window): Chain[] {
  const { chains, parked } = window
  const found: Chain[] = []
  for (let head = window.firstRow; head < window.rowEnd; head++) {
    if (!window.isHead(head)) continue
    let length = 1
    let lengthMin = 1
    for (let row = head; (row = chains.rowBehind(row, 1)) !== noRow;) {
      length++
      if (window.stateAt(row) !== undelivered) lengthMin = length
    }
    if (length === lengthMin) continue
    const isFailing = isStuck(window.stateAt(head))
    found.push({ head, length, lengthMin, isFailing, isParked: parked.get(chains.keyAt(head)) !== undefined })
  }
  return found.sort((a, b) => b.length - a.length)
}

/** Adds chains to those that are parked already, until shortening them all would free half of the window. */
function choose (chains: readonly Chain[], window: Window, windowMax: number): { chosen: Chain[], rowsMax: number } {
  const chosen = chains.filter(chain => chain.isParked)
  let keyCount = window.parked.size
  let rowsMax = rowsPerKey(windowMax, keyCount)
  const spareRows = (chain: Chain): number => chain.length - rowsKept(chain, rowsMax)
  const allSpareRows = (): number => chosen.reduce((sum, chain) => sum + spareRows(chain), 0)
  let freed = allSpareRows()
  for (const chain of chains) {
    if (window.count - freed <= windowMax / 2 || keyCount >= parkedKeysMax(windowMax)) break
    if (chain.isParked) continue
    chosen.push(chain)
    const before = rowsMax
    rowsMax = rowsPerKey(windowMax, ++keyCount)
    freed = rowsMax === before ? freed + spareRows(chain) : allSpareRows()
  }
  return { chosen, rowsMax }
}
