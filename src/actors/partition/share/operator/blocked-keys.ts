/** Finds the keys that hold up the records of an ordered group, for operators and metrics. */
import type { Outbox } from '../../../../runtime/actor.ts'
import type { Dispatcher } from '../dispatcher.ts'
import { shareLimits } from '../limits.ts'
import type { BlockedKey, ShareKeysDescribed } from '../messages.ts'
import { noSlot } from '../slots.ts'
import type { LastErrors } from './last-errors.ts'

export interface BlockedKeyStats {
  readonly isWindowFull: boolean
  /** The age of the oldest failure among the heads, or 0. */
  readonly failingMs: number
}

type Description = Omit<ShareKeysDescribed, 'kind' | 'correlation' | 'errorCode' | 'waitReason'>
type TimedKey = BlockedKey & { readonly runningMs: number }

/** A head that stays locked for this long is listed before the keys of an ordinary backlog. */
const slowMs = 1000

export class BlockedKeys {
  /** Whether the window is to be opened and filled although no member may ask for records. */
  looksAhead = false
  #monitoredEnd = -1
  /** When a description first found each locked head, by offset. A grant thus has nothing to record. */
  #lockedSince = new Map<number, number>()
  /** The start of the period in which a full window's progress is measured. */
  #measured = { at: 0, end: -Infinity }
  #starvedUntil = 0

  /** Members whose handlers all hang do not fetch, so the leader would never see the records that wait for them. */
  noteMonitor (dispatcher: Dispatcher | undefined): void {
    const end = dispatcher?.window.progressEnd ?? -1
    this.looksAhead = end === this.#monitoredEnd
    this.#monitoredEnd = end
  }

  lookAhead ({ scan }: Dispatcher, out: Outbox, now: number): void {
    while (!scan.isFull && scan.canContinue) if (!scan.step(out, now)) return
    this.looksAhead = false
  }

  /** Notes whether a fetch has left nothing to deliver in a full window that neither moves on nor parks its keys. */
  noteFetch ({ window, scan }: Dispatcher, lockMs: number, now: number): void {
    if (window.available.count > 0 || !scan.isFull) return
    if (window.end - this.#measured.end >= scan.windowMax / 2) this.#measured = { at: now, end: window.end }
    // A member that works through a poll may take a lock's time to fetch again.
    else if (now - this.#measured.at >= 2 * shareLimits.parkAfterMs) this.#starvedUntil = now + lockMs
  }

  /**
   * Any backlog with few keys fills the window. It therefore counts as full only if members lack work, or if half of it
   * waits behind heads that have failed or whose locks had to be renewed.
   */
  measure (dispatcher: Dispatcher, now: number): BlockedKeyStats {
    const { window, scan } = dispatcher
    let failingMs = 0
    let blockedCount = 0
    for (let slot = window.firstSlot; slot < window.touchedEnd; slot++) {
      const { failedAt, isRenewed } = window.stateAt(slot)
      if ((failedAt === Infinity && !isRenewed) || !window.isHead(slot)) continue
      failingMs = Math.max(failingMs, now - failedAt)
      blockedCount += 1 + window.chains.countBehind(slot)
    }
    const isBlocked = scan.isFull && 2 * blockedCount >= window.count
    return { isWindowFull: isBlocked || this.#isStarved(dispatcher, now), failingMs }
  }

  describe (dispatcher: Dispatcher, keysMax: number, errors: LastErrors | undefined, now: number): Description {
    const { window, scan } = dispatcher
    const all: TimedKey[] = []
    const lockedSince = new Map<number, number>()
    const missingSlot = scan.awaitsMissingLock ? window.slotFrom(window.scanOffset) : noSlot
    for (let slot = window.firstSlot; slot < window.slotEnd; slot++) {
      const offset = window.offsetAt(slot)
      if (window.stateAt(slot).memberId !== null) lockedSince.set(offset, this.#lockedSince.get(offset) ?? now)
      if (!window.isHead(slot) && slot !== missingSlot) continue
      const key = keyAt(dispatcher, slot, lockedSince.get(offset) ?? now, now)
      const occupiesMember = key.runningMs >= slowMs && window.available.count > 0
      if (key.waitingCount > 0 || key.failingMs >= 0 || occupiesMember) all.push(key)
    }
    this.#lockedSince = lockedSince
    return {
      windowCount: window.count,
      windowMax: scan.windowMax,
      isWindowFull: this.measure(dispatcher, now).isWindowFull,
      isStarved: this.#isStarved(dispatcher, now),
      isLoading: window.scannedCount < window.count && scan.canContinue,
      lockCount: lockedSince.size,
      availableOffset: window.available.count === 0 ? -1 : window.offsetAt(window.available.next(window.firstSlot)),
      keyCount: all.length,
      parkedKeyCount: window.parked.size,
      parkedCount: window.parkedCount,
      keys: worstOf(all, keysMax).map(key => ({ ...key, lastError: errors?.of(key.offset) ?? null }))
    }
  }

  /** Between an acknowledgement and the next fetch, such a window has a few free slots. */
  #isStarved ({ window, scan, reader }: Dispatcher, now: number): boolean {
    return now < this.#starvedUntil && window.count >= 0.9 * scan.windowMax && window.end < reader.readableEnd()
  }
}

const rankOf = ({ failingMs, runningMs }: TimedKey): number => failingMs >= 0 ? 2 : Number(runningMs >= slowMs)

/** The oldest failure and the oldest lock are always among the chosen keys, because alerts depend on them. */
function worstOf (all: TimedKey[], keysMax: number): TimedKey[] {
  all.sort((a, b) => rankOf(b) - rankOf(a) || b.waitingCount - a.waitingCount)
  if (all.length <= keysMax) return all
  const oldest = (ageOf: (key: TimedKey) => number): TimedKey => all.reduce((a, b) => ageOf(b) > ageOf(a) ? b : a)
  const needed = [oldest(key => key.failingMs), oldest(key => key.waitingCount > 0 ? key.runningMs : 0)]
  const chosen = new Set(new Set([...needed, ...all.slice(0, keysMax)]).values().take(keysMax))
  return all.filter(key => chosen.has(key))
}

function keyAt ({ window, reader, locks }: Dispatcher, slot: number, lockedAt: number, now: number): TimedKey {
  const { deliveryCount, memberId, failedAt } = window.stateAt(slot)
  return {
    offset: window.offsetAt(slot),
    // Every unscanned record waits for a locked one that the log lacks, because its key is unknown.
    waitingCount: window.isHead(slot)
      ? window.countBehind(slot)
      : window.count - window.scannedCount - 1 + Math.max(0, reader.readableEnd() - window.end),
    deliveryCount,
    memberId,
    failingMs: Math.max(-1, Math.round(now - failedAt)),
    runningMs: Math.round(now - lockedAt),
    remainingMs: Math.max(0, Math.ceil(locks.remainingMs(window.stateAt(slot), now)))
  }
}
