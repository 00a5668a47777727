/**
 * Makes room in a full window whose members want more, by parking the keys with the longest chains.
 *
 * A key whose head has failed or was postponed is parked at once. The first healthy keys are parked only if the window
 * needs more than half a second to advance by half of its size.
 */
import { shareLimits } from '../limits.ts'
import { isStuck, undelivered } from '../record-state.ts'
import { noSlot } from '../slots.ts'
import type { Window } from '../window.ts'
import { parkedKeysMax, slotsPerKey } from './parked-keys.ts'

/** An attempt walks the whole window, so one that frees little is not repeated for this long. */
const retryMs = 100

interface Chain {
  readonly head: number
  readonly length: number
  /** The number of slots up to the last one that has been delivered, whose state only a slot can hold. */
  readonly lengthMin: number
  readonly isFailing: boolean
  readonly isParked: boolean
}

const slotsKept = ({ length, lengthMin, isFailing }: Chain, slotsMax: number): number =>
  Math.min(length, Math.max(lengthMin, isFailing ? 1 : slotsMax))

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
    const { chosen, slotsMax } = choose(chains, window, windowMax)
    const slots = chosen.map(chain => window.chains.slotBehind(chain.head, slotsKept(chain, slotsMax)))
      .filter(slot => slot !== noSlot)
    if (slots.length > 0) window.park(slots)
    if (window.count > 0.9 * windowMax) this.retryAt = now + retryMs
  }

  /** A window that turns over quickly holds nobody up, and parking would only read its backlog twice. */
  #isSlow (windowMax: number, now: number): boolean {
    const { end } = this.#window
    if (end - this.#measured.end >= windowMax / 2) this.#measured = { at: now, end }
    return now - this.#measured.at >= shareLimits.parkAfterMs
  }
}

/** Returns the chains that have slots to spare, longest first. */
function longChains (window: Window): Chain[] {
  const { chains, parked } = window
  const found: Chain[] = []
  for (let head = window.firstSlot; head < window.slotEnd; head++) {
    if (!window.isHead(head)) continue
    let length = 1
    let lengthMin = 1
    for (let slot = head; (slot = chains.slotBehind(slot, 1)) !== noSlot;) {
      length++
      if (window.stateAt(slot) !== undelivered) lengthMin = length
    }
    if (length === lengthMin) continue
    const isFailing = isStuck(window.stateAt(head))
    found.push({ head, length, lengthMin, isFailing, isParked: parked.get(chains.keyAt(head)) !== undefined })
  }
  return found.sort((a, b) => b.length - a.length)
}

/** Adds chains to those that are parked already, until shortening them all would free half of the window. */
function choose (chains: readonly Chain[], window: Window, windowMax: number): { chosen: Chain[], slotsMax: number } {
  const chosen = chains.filter(chain => chain.isParked)
  let keyCount = window.parked.size
  let slotsMax = slotsPerKey(windowMax, keyCount)
  const spareSlots = (chain: Chain): number => chain.length - slotsKept(chain, slotsMax)
  const allSpareSlots = (): number => chosen.reduce((sum, chain) => sum + spareSlots(chain), 0)
  let freed = allSpareSlots()
  for (const chain of chains) {
    if (window.count - freed <= windowMax / 2 || keyCount >= parkedKeysMax(windowMax)) break
    if (chain.isParked) continue
    chosen.push(chain)
    const before = slotsMax
    slotsMax = slotsPerKey(windowMax, ++keyCount)
    freed = slotsMax === before ? freed + spareSlots(chain) : allSpareSlots()
  }
  return { chosen, slotsMax }
}
