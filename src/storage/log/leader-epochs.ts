/**
 * Tells which Raft term (leader epoch) wrote each offset of a log, using a short ascending list of (term, first offset)
 * pairs. The list also covers the offset just before `logStartOffset`, because Raft needs that offset's term.
 *
 * The list is stored in `leader-epochs`, a checksummed file of (term u32 | start offset f64) entries, which is
 * rewritten when a term is added or removed.
 */
import type { Offset, Term } from '../../base/ids.ts'
import { assert } from '../../base/assert.ts'

export interface LeaderEpoch {
  readonly term: Term
  /** The first offset written in the term. */
  readonly start: Offset
}

const entryBytes = 12

/** Returns a function that finds the terms of ascending offsets, or undefined before the first known term. */
export function termLookup (entries: readonly LeaderEpoch[]): (offset: number) => Term | undefined {
  let index = -1
  return offset => {
    while (index + 1 < entries.length && entries[index + 1]!.start <= offset) index++
    return index < 0 ? undefined : entries[index]!.term
  }
}

export class LeaderEpochs {
  #entries: LeaderEpoch[]
  /** Incremented by every change. It tells the log that the list must be saved before the next checkpoint. */
  version = 0

  constructor (entries: readonly LeaderEpoch[] = []) {
    this.#entries = [...entries]
  }

  get entries (): readonly LeaderEpoch[] {
    return this.#entries
  }

  /** The newest term; 0 in a log that was never written. */
  get lastTerm (): Term {
    return this.#entries.at(-1)?.term ?? 0 as Term
  }

  /** Records that `term` begins at `start`, unless it is already the newest term. */
  assign (term: Term, start: Offset): void {
    const last = this.#entries.at(-1)
    if (last !== undefined && last.term === term) return
    assert(last === undefined || (term > last.term && start >= last.start), 'terms and offsets only grow')
    if (last !== undefined && last.start === start) this.#entries.pop()
    this.#entries.push({ term, start })
    this.version++
  }

  /** Returns the term at `offset`; undefined before the first known term. The caller checks the log's bounds. */
  termAt (offset: Offset): Term | undefined {
    return this.#floor(offset)?.term
  }

  /** Returns up to `count` entries, beginning with the term of `offset`. */
  from (offset: Offset, count: number): LeaderEpoch[] {
    const first = Math.max(0, this.#entries.findLastIndex(({ start }) => start <= offset))
    return this.#entries.slice(first, first + count)
  }

  /**
   * Returns the result for OffsetForLeaderEpoch: the largest known term at or below `term`, and the first offset after
   * it.
   *
   * @param logEndOffset  the end of the newest term
   * @returns undefined if all known terms are newer, because the log no longer reaches back that far
   */
  endOf (term: Term, logEndOffset: Offset): { readonly term: Term, readonly endOffset: Offset } | undefined {
    for (let i = this.#entries.length - 1; i >= 0; i--) {
      if (this.#entries[i]!.term <= term) {
        return { term: this.#entries[i]!.term, endOffset: this.#entries[i + 1]?.start ?? logEndOffset }
      }
    }
    return undefined
  }

  /** Removes the terms that begin at or after `end`, because the log was truncated there. */
  truncate (end: Offset): void {
    while (this.#entries.length > 0 && this.#entries.at(-1)!.start >= end) {
      this.#entries.pop()
      this.version++
    }
  }

  /**
   * Corrects the list with `terms`, which were read from the log's batches. Whatever the list says from
   * `terms[0].start` on describes truncated data, and is replaced. Terms never decrease, so if the list has a higher
   * term before that offset, the whole list is wrong and is discarded.
   */
  correct (terms: readonly LeaderEpoch[]): void {
    for (const { term, start } of terms) {
      this.truncate(start)
      if (this.lastTerm > term) this.truncate(0 as Offset)
      this.assign(term, start)
    }
  }

  /** Resets the list for an empty log that begins at `start`. Pass the term of offset `start - 1` in `term`. */
  restart (term: Term, start: Offset): void {
    this.#entries = start === 0 ? [] : [{ term, start: start - 1 as Offset }]
    this.version++
  }

  /** Removes the terms that are not needed once the log begins at `start`. The term that covers `start - 1` stays. */
  advanceStart (start: Offset): void {
    while (this.#entries.length > 1 && this.#entries[1]!.start < start) {
      this.#entries.shift()
      this.version++
    }
  }

  checkInvariants (logEndOffset: Offset): void {
    this.#entries.forEach(({ term, start }, index) => {
      const next = this.#entries[index + 1]
      assert(next === undefined || (next.term > term && next.start > start), 'terms and their offsets ascend')
      assert(start < logEndOffset, 'every term begins in the log or before it')
    })
  }

  encode (): Uint8Array {
    const bytes = new Uint8Array(this.#entries.length * entryBytes)
    const view = new DataView(bytes.buffer)
    this.#entries.forEach((entry, index) => {
      view.setUint32(index * entryBytes, entry.term)
      view.setFloat64(index * entryBytes + 4, entry.start)
    })
    return bytes
  }

  static decode (bytes: Uint8Array): LeaderEpochs {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    const entries: LeaderEpoch[] = []
    for (let at = 0; at + entryBytes <= bytes.length; at += entryBytes) {
      entries.push({ term: view.getUint32(at) as Term, start: view.getFloat64(at + 4) as Offset })
    }
    return new LeaderEpochs(entries)
  }

  #floor (offset: Offset): LeaderEpoch | undefined {
    for (let i = this.#entries.length - 1; i >= 0; i--) {
      if (this.#entries[i]!.start <= offset) return this.#entries[i]
    }
    return undefined
  }
}
