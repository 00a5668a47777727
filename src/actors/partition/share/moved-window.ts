/**
 * A window as plain data, with which it moves to another thread. Unlike a saved state, it has the keys of its slots and
 * the exact state of each lock, so the leader goes on without reading the log. All threads share the monotonic time.
 *
 * A partition does not move while its saves fail. Nor does it move with an open state if each thread has its own
 * address, because clients would see a change of leader.
 */
import type { ParkedRange } from './parking/parked-keys.ts'
import { finished, type RecordState, undelivered } from './record-state.ts'
import { Window } from './window.ts'

export interface MovedWindow {
  /** Offsets from here on are undelivered, and are scanned again. */
  readonly end: number
  /** The unfinished records below `end`, by ascending offset, and the keys of those that were scanned. */
  readonly records: ReadonlyMap<number, RecordState>
  readonly keys: readonly number[]
  /** The copy of the constant in `records`, which is recognized by its identity. */
  readonly undelivered: RecordState
  readonly parked: readonly ParkedRange[]
  readonly isUnsaved: boolean
}

export function packWindow (window: Window): MovedWindow {
  const { progressEnd: end, scanOffset, isUnsaved } = window
  const records = new Map<number, RecordState>()
  const keys: number[] = []
  for (let slot = window.firstSlot; slot < window.touchedEnd; slot++) {
    if (window.stateAt(slot) === finished) continue
    records.set(window.offsetAt(slot), window.stateAt(slot))
    if (window.offsetAt(slot) < scanOffset) keys.push(window.chains.keyAt(slot))
  }
  return { end, records, keys, undelivered, parked: [...window.parked.values()], isUnsaved }
}

export function unpackWindow (moved: MovedWindow): Window {
  const { end, keys, parked, isUnsaved } = moved
  const records = new Map(moved.records)
  for (const [offset, state] of records) if (state === moved.undelivered) records.set(offset, undelivered)
  const window = new Window(end, records, parked)
  for (const key of keys) window.add(key)
  window.isUnsaved = isUnsaved
  return window
}
