/**
 * Encodes the states of a window's offsets as runs. An ordered group with random keys has about 1,000 in each save.
 *
 * ```
 *  run   length << 4 | index of the state      one byte; 15 in either half means that a varint with the value follows
 * ```
 */
import { finished, type RecordState, undelivered } from './record-state.ts'
import { noSlot } from './slots.ts'
import type { Window } from './window.ts'

/** Stands for whatever the last whole state says about an offset. */
export const unchanged: RecordState = { ...undelivered, savedIndex: 0 }
/** The states with the first indexes, which a save does not spell out. */
export const fixedStates: readonly RecordState[] = [unchanged, finished, undelivered]

const escape = 15
const runBytesMax = 12
/** Every save reuses this buffer, unless it needs a larger one. */
const scratch = Buffer.allocUnsafe(16 * 1024)

class RunWriter {
  readonly states = [...fixedStates]
  #bytes = scratch
  #at = 0
  /** The run that is still growing. */
  #state = finished
  #start = 0
  #end = 0

  constructor (start: number) {
    this.#start = this.#end = start
  }

  /** Gives a state to the offsets from the end of the last run up to `end`. */
  extend (end: number, state: RecordState): void {
    if (end <= this.#end) return
    if (state !== this.#state) {
      this.#flush()
      this.#state = state
    }
    this.#end = end
  }

  finish (): Uint8Array {
    this.#flush()
    return this.#bytes.subarray(0, this.#at)
  }

  #flush (): void {
    const state = this.#state
    const length = this.#end - this.#start
    if (length === 0) return
    this.#start = this.#end
    if (this.states[state.savedIndex] !== state) state.savedIndex = this.states.push(state) - 1
    if (this.#at + runBytesMax > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 8 * this.#at)
    this.#bytes[this.#at++] = Math.min(length, escape) << 4 | Math.min(state.savedIndex, escape)
    if (length >= escape) this.#varint(length)
    if (state.savedIndex >= escape) this.#varint(state.savedIndex)
  }

  #varint (value: number): void {
    for (; value >= 0x80; value = Math.floor(value / 0x80)) this.#bytes[this.#at++] = value & 0x7f | 0x80
    this.#bytes[this.#at++] = value
  }
}

/** Below `trackedEnd`, the runs describe only the slots that have changed. The bytes are valid until the next call. */
export function encodeRuns (window: Window, trackedEnd: number): { bytes: Uint8Array, states: RecordState[] } {
  const { changed, firstSlot, touchedEnd, offsets, states } = window
  const runs = new RunWriter(window.slotStart)
  const untracked = window.slotFrom(trackedEnd)
  for (let slot = changed.next(firstSlot); slot !== noSlot && slot < untracked; slot = changed.next(slot + 1)) {
    runs.extend(offsets[slot]!, unchanged)
    runs.extend(offsets[slot]! + 1, states[slot]!)
  }
  runs.extend(trackedEnd, unchanged)
  for (let slot = untracked; slot < touchedEnd; slot++) {
    const state = states[slot]!
    if (state === finished) continue
    runs.extend(offsets[slot]!, finished)
    while (slot + 1 < touchedEnd && states[slot + 1] === state && offsets[slot + 1] === offsets[slot]! + 1) slot++
    runs.extend(offsets[slot]! + 1, state)
  }
  runs.extend(window.progressEnd, finished)
  return { bytes: runs.finish(), states: runs.states }
}

export function* readRuns (bytes: Uint8Array): Generator<[length: number, index: number]> {
  let at = 0
  const unescaped = (half: number): number => {
    if (half < escape) return half
    let value = 0
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) value += ((byte = bytes[at++]!) & 0x7f) * scale
    return value
  }
  while (at < bytes.length) {
    const byte = bytes[at++]!
    yield [unescaped(byte >> 4), unescaped(byte & escape)]
  }
}
