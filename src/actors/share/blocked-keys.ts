/** Finds the keys that hold up the records of an ordered group, for operators and metrics. */
import type { Dispatcher } from './dispatcher.ts'
import type { BlockedKey, ShareKeysDescribed } from './messages.ts'
import type { Window } from './window.ts'

export interface Blockage {
  readonly isWindowFull: boolean
  /** The age of the oldest failure among the heads, or 0. */
  readonly failingMs: number
}

/**
 * Any backlog with few keys fills the window. It therefore counts as full only if half of it waits behind heads that
 * have failed or whose locks had to be renewed.
 */
export function measureBlockage ({ window, scan }: Dispatcher, now: number): Blockage {
  let failingMs = 0
  let blockedCount = 0
  for (let row = window.firstRow; row < window.touchedEnd; row++) {
    const { failedAt, isRenewed } = window.stateAt(row)
    if ((failedAt === Infinity && !isRenewed) || !window.isHead(row)) continue
    failingMs = Math.max(failingMs, now - failedAt)
    blockedCount += 1 + window.chains.countBehind(row)
  }
  return { isWindowFull: scan.isFull && 2 * blockedCount >= window.count, failingMs }
}

export function describeKeys (
  dispatcher: Dispatcher,
  keysMax: number,
  now: number
): Omit<ShareKeysDescribed, 'kind' | 'correlation' | 'errorCode' | 'waitReason'> {
  const { window, scan } = dispatcher
  const all: BlockedKey[] = []
  let oldest: BlockedKey | undefined
  let lockCount = 0
  for (let row = window.firstRow; row < window.rowEnd; row++) {
    if (window.stateAt(row).memberId !== null) lockCount++
    if (!window.isHead(row)) continue
    const key = keyAt(window, row, now)
    if (key.waitingCount > 0 || key.failingMs >= 0) all.push(key)
    if (key.failingMs > (oldest?.failingMs ?? -1)) oldest = key
  }
  all.sort((a, b) => Number(b.failingMs >= 0) - Number(a.failingMs >= 0) || b.waitingCount - a.waitingCount)
  const keys = all.slice(0, Math.max(0, keysMax))
  if (oldest !== undefined && keys.length > 0 && !keys.includes(oldest)) keys[keys.length - 1] = oldest
  const { isWindowFull } = measureBlockage(dispatcher, now)
  return { windowCount: window.count, windowMax: scan.windowMax, isWindowFull, lockCount, keys }
}

function keyAt (window: Window, head: number, now: number): BlockedKey {
  const { deliveryCount, memberId, failedAt, until } = window.stateAt(head)
  return {
    offset: window.offsetAt(head),
    waitingCount: window.chains.countBehind(head),
    deliveryCount,
    memberId,
    failingMs: Math.max(-1, Math.round(now - failedAt)),
    remainingMs: Math.max(0, Math.ceil(until - now))
  }
}
