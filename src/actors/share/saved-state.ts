/**
 * Encodes a window for the group's coordinator, as MessagePack:
 *
 * ```
 *  [form, start, term, members, states, runs]
 *  states   four numbers each: delivery count, lapses, index of the member or -1, remaining ms
 *  runs     two numbers each, from `start` on: number of offsets, and 0 unchanged | 1 finished | 2 undelivered |
 *           3 + index of the state
 * ```
 * A whole state has no unchanged runs. In a save of changes, they refer to the last whole state.
 */
import { assert } from '../../base/assert.ts'
import { decode, encode } from '../../base/encoding/msgpack.ts'
import {
  finished,
  givenBack,
  type RecordState,
  shared,
  type Transition,
  undelivered,
  unlocked
} from './record-state.ts'
import { noRow } from './rows.ts'
import { Window } from './window.ts'

const form = 1
type Encoded = [form: number, start: number, term: number, members: string[], states: number[], runs: number[]]

const unchanged: RecordState = { ...undelivered }
const fixedStates = [unchanged, finished, undelivered]

export interface SavedState {
  /** Offsets from here on are undelivered. */
  readonly end: number
  /** The Raft term of the offset before `end`, or -1 if it is unknown. */
  readonly term: number
  /** The unfinished records below `end`, by ascending offset. */
  readonly records: ReadonlyMap<number, RecordState>
}

class Runs {
  readonly numbers: number[] = []
  readonly states = new Map(fixedStates.map((state, index) => [state, index]))
  #end: number
  #last: RecordState | undefined

  constructor (start: number) {
    this.#end = start
  }

  /** Gives a state to the offsets from the end of the last run up to `end`. */
  extend (end: number, state: RecordState): void {
    if (end <= this.#end) return
    if (state === this.#last) this.numbers[this.numbers.length - 2]! += end - this.#end
    else this.numbers.push(end - this.#end, indexIn(this.states, state))
    this.#end = end
    this.#last = state
  }
}

function indexIn<Key> (indexes: Map<Key, number>, key: Key): number {
  let index = indexes.get(key)
  if (index === undefined) indexes.set(key, index = indexes.size)
  return index
}

/** Below `trackedEnd`, the runs describe only the rows that have changed. */
function runsOf (window: Window, trackedEnd: number): Runs {
  const { changed, firstRow, touchedEnd } = window
  const runs = new Runs(window.start)
  const untracked = window.rowFrom(trackedEnd)
  for (let row = changed.next(firstRow); row !== noRow && row < untracked; row = changed.next(row + 1)) {
    const offset = window.offsetAt(row)
    runs.extend(offset, unchanged)
    runs.extend(offset + 1, window.stateAt(row))
  }
  runs.extend(trackedEnd, unchanged)
  for (let row = untracked; row < touchedEnd; row++) {
    const state = window.stateAt(row)
    if (state === finished) continue
    const offset = window.offsetAt(row)
    runs.extend(offset, finished)
    runs.extend(offset + 1, state)
  }
  runs.extend(window.progressEnd, finished)
  return runs
}

/** Encodes the whole window, or its changes since {@link Window.trackChanges}. */
export function encodeState (window: Window, isWhole: boolean, term: number, now: number): Uint8Array {
  const runs = runsOf(window, isWhole ? -1 : window.trackedEnd)
  const members = new Map<string, number>()
  const states: number[] = []
  for (const [{ deliveryCount, lapses, memberId, until }, index] of runs.states) {
    if (index < fixedStates.length) continue
    const remainingMs = until === 0 ? 0 : Math.max(1, Math.ceil(until - now))
    states.push(deliveryCount, lapses, memberId === null ? -1 : indexIn(members, memberId), remainingMs)
  }
  return encode([form, window.start, term, [...members.keys()], states, runs.numbers] satisfies Encoded)
}

/** Decodes a whole state and the changes to it, which may be empty. Remaining times count from `now`. */
export function decodeState (whole: Uint8Array, changes: Uint8Array, now: number): SavedState {
  const state = apply(whole, [], now)
  return changes.length === 0 ? state : apply(changes, [...state.records], now)
}

function apply (bytes: Uint8Array, before: ReadonlyArray<[number, RecordState]>, now: number): SavedState {
  const [savedForm, start, term, members, numbers, runs] = decode<Encoded>(bytes)
  assert(savedForm === form, 'a share state has a known form')
  const states = [...fixedStates]
  for (let at = 0; at < numbers.length; at += 4) states.push(decodeRecord(numbers.slice(at, at + 4), members, now))
  const records = new Map<number, RecordState>()
  let end = start
  for (let at = 0, next = 0; at < runs.length; at += 2) {
    const first = end
    const state = states[runs[at + 1]!]!
    end += runs[at]!
    for (; next < before.length && before[next]![0] < end; next++) {
      if (state === unchanged && before[next]![0] >= first) records.set(...before[next]!)
    }
    if (state === unchanged || state === finished) continue
    for (let offset = first; offset < end; offset++) records.set(offset, state)
  }
  return { end, term, records }
}

function decodeRecord (numbers: readonly number[], members: readonly string[], now: number): RecordState {
  const [deliveryCount, lapses, member, remainingMs] = numbers as [number, number, number, number]
  const isLocked = member >= 0
  return {
    ...undelivered,
    deliveryCount,
    lapses,
    memberId: isLocked ? members[member]! : null,
    until: remainingMs === 0 ? 0 : now + remainingMs,
    failedAt: deliveryCount > (isLocked ? 1 : 0) ? now : Infinity,
    isInherited: isLocked
  }
}

/** Builds the window of a saved state, without its progress from `endMax` on. */
export function windowOf ({ end, records }: SavedState, endMax: number, change: Transition): Window {
  const kept = new Map<number, RecordState>()
  for (const [offset, state] of records) if (offset < endMax) kept.set(offset, change(state))
  return new Window(Math.min(end, endMax), kept)
}

/**
 * Returns a whole state for a restored log with this end and last term. Locked records are given back uncounted. An
 * earlier term is kept, because the state may predate a power loss after which the log reused its offsets.
 */
export function clippedState (whole: Uint8Array, changes: Uint8Array, end: number, lastTerm: number) {
  const saved = decodeState(whole, changes, 0)
  const window = windowOf(saved, end, shared(state => state.memberId === null ? unlocked(state) : givenBack(state)))
  const bytes = encodeState(window, true, Math.min(saved.term, lastTerm), 0)
  return { startOffset: window.start, finishedCount: window.finishedCount, bytes }
}
