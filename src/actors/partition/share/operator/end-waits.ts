/** Lets an operator have waiting records delivered now. Their counts stay as they are, and so do all locks. */
import type { Outbox } from '../../../../runtime/actor.ts'
import type { Dispatcher } from '../dispatcher.ts'
import type { ShareSkip, ShareSkipped } from '../messages.ts'
import { unlocked } from '../record-state.ts'

/** Returns undefined if the log has to be read first. */
export function endWaits (
  { offset, keyHashes }: ShareSkip,
  { window, scan }: Dispatcher,
  out: Outbox,
  now: number
): Pick<ShareSkipped, 'refusal' | 'retried'> | undefined {
  if (keyHashes !== undefined) {
    if (!scan.isOrdered) return { refusal: 'unordered' }
    // A saved state has no keys.
    while (window.scanOffset < window.end && scan.canContinue) if (!scan.step(out, now)) return undefined
  }
  let retried = 0
  for (let slot = window.firstSlot; slot < window.touchedEnd; slot++) {
    const state = window.stateAt(slot)
    if (state.memberId !== null || state.until === 0 || (offset >= 0 && window.offsetAt(slot) !== offset)) continue
    if (keyHashes !== undefined && !(window.isHead(slot) && keyHashes.includes(window.chains.keyAt(slot)))) continue
    window.set(slot, unlocked(state))
    retried++
  }
  return { refusal: null, retried }
}
