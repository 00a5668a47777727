/** A log with pending messages, written by hand, and the store that it makes. */
import { EntryWriter } from '../../../src/storage/pending/entries.ts'
import { PendingStore } from '../../../src/storage/pending/store.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { HiddenFrame } from '../../../src/protocol/record/hidden-batch.ts'
import { lastOffsetDeltaOf, stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { fixedDeadline } from '../../../src/storage/pending/deadlines.ts'

export const columns = { due: fixedDeadline(5), state: 1, priority: 0, attempts: 0, token: 0, idempotencyKey: '' }

interface WriteOptions {
  readonly flags?: number
  readonly term?: number
  readonly offsets?: number
  readonly producer?: HiddenFrame['producer']
}

/** A log as its leader writes it. */
export class WrittenLog {
  readonly batches: Uint8Array[] = []
  readonly #entries = new EntryWriter()
  end = 100

  append (batch: Uint8Array, term: number): number {
    const copy = new Uint8Array(batch)
    const base = this.end
    stamp(copy, 0, base, term)
    this.end += lastOffsetDeltaOf(copy, 0) + 1
    this.batches.push(copy)
    return base
  }

  write (
    type: number,
    fill: (entries: EntryWriter) => void,
    { flags = 0, term = 1, offsets = 1, producer }: WriteOptions = {}
  ): number {
    fill(this.#entries)
    return this.append(
      this.#entries.frame(flags, { type, offsets, timestampMs: 1, ...producer === undefined ? {} : { producer } }),
      term
    )
  }

  put (dueTimes: readonly number[], options?: WriteOptions): number {
    return this.write(ControlType.put, entries => {
      for (const [index, due] of dueTimes.entries()) {
        entries.reserve(3)
        entries.bytes.fill(index, entries.end, entries.end + 3)
        entries.end += 3
        entries.put(
          index,
          { ...columns, due: fixedDeadline(due), idempotencyKey: due % 10 === 0 ? `own-${due}` : '' },
          3
        )
      }
    }, { offsets: dueTimes.length, ...options })
  }

  data (term = 1): number {
    return this.append(buildBatch({ records: [{ value: 'x' }] }), term)
  }
}

/** @param pieces  ends of what is folded at a time */
export function applied (log: WrittenLog, pieces = 1): PendingStore {
  const store = new PendingStore(100)
  let position = 0
  for (let i = 0; i < log.batches.length; i += pieces) {
    const bytes = Buffer.concat(log.batches.slice(i, i + pieces))
    store.apply(bytes, 100, position)
    position += bytes.length
  }
  return store
}

export function slotsOf ({ slots }: PendingStore): unknown[] {
  const found = []
  for (let slot = 0; slot < slots.end; slot++) {
    if (slots.state(slot) !== 0) {
      found.push([slots.id(slot), slots.due(slot), slots.state(slot), slots.place(slot), slots.rare(slot)])
    }
  }
  return found.sort((a, b) => (a[0] as number) - (b[0] as number))
}
