/**
 * What a store will take of the newest batches, kept from the moment at which they are appended: so it need not read them again once they are
 * committed, with all their bodies and with the batches that mean nothing to it.
 *
 * ```
 *  log    put [bodies | entries]   data   data   deliver [entries]   data     data
 *  kept   put [entries]                          deliver [entries]   header
 *         ^ from                                                                  ^ end
 * ```
 * Nothing is lost with it: what is not here is read from the log.
 */
import type { Offset } from '../base/domain/ids.ts'
import { hiddenTypeOf, hiddenValueAt } from '../record/hidden-batch.ts'
import { batchHeaderBytes, isControl, lastOffsetDeltaOf, stamp } from '../record/record-batch.ts'
import { isEntry, isJoined, withoutBodies } from './entries.ts'
import type { PendingStore } from './store.ts'

/** Of entries that wait for their commit; beyond it all are forgotten, and read from the log in time. */
const keptBytesMax = 1 << 19

interface Kept {
  readonly end: number
  readonly bytes: Uint8Array
  readonly segment: number
  readonly position: number
}

export class FreshEntries {
  readonly #bytesMax: number
  #from: number
  #end: number
  #kept: Kept[] = []
  #bytes = 0
  /** The last batch may count only with the next one. */
  #isJoined = true

  /** @param end  of the log */
  constructor (end: number, bytesMax = keptBytesMax) {
    this.#from = this.#end = end
    this.#bytesMax = bytesMax
  }

  /** Where a store that has taken in all before `offset` has to stop reading, at the latest. */
  readEnd (offset: number, end: Offset): Offset {
    return offset < this.#from ? Math.min(this.#from, end) as Offset : end
  }

  /**
   * A batch was appended at `offset`. Borrowed.
   * @param segment, position  where it will stand in the log's files
   */
  add (batch: Uint8Array, offset: number, term: number, segment: number, position: number): void {
    if (offset !== this.#end || this.#bytes > this.#bytesMax) this.#begin(offset)
    this.#end = offset + lastOffsetDeltaOf(batch, 0) + 1
    const isEntries = isEntry(hiddenTypeOf(batch, 0))
    if (!isEntries && !isControl(batch, 0) && !this.#isJoined) return
    const bytes = isEntries
      ? withoutBodies(batch, hiddenValueAt(batch, 0))
      : isControl(batch, 0)
      ? batch.slice()
      : batch.slice(0, batchHeaderBytes)
    this.#isJoined = isEntries && isJoined(batch, hiddenValueAt(batch, 0))
    stamp(bytes, 0, offset, term)
    this.#kept.push({ end: this.#end, bytes, segment, position })
    this.#bytes += bytes.length
  }

  /** Lets the store take in what stands below `end`, which is committed. @returns false: it has to read what comes next */
  applyTo (store: PendingStore, end: number): boolean {
    if (store.end < this.#from || store.end >= this.#end) return false
    let count = 0
    for (; count < this.#kept.length && this.#kept[count]!.end <= end; count++) {
      const { bytes, segment, position } = this.#kept[count]!
      store.apply(bytes, segment, position)
      this.#bytes -= bytes.length
    }
    this.#kept.splice(0, count)
    // A store that begins anew, as the log was cut, has to read this much.
    this.#from = Math.min(end, this.#end)
    store.passOver(this.#from)
    return true
  }

  /** The log was cut, or there is too much: it begins anew here. */
  #begin (offset: number): void {
    this.#from = offset
    this.#kept = []
    this.#bytes = 0
    this.#isJoined = true
  }
}
