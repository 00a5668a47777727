/**
 * Caches the parts of newly appended batches that the store of pending messages needs. When the batches are committed,
 * the store applies them from here. Reading the log instead would also load all bodies and unrelated batches.
 *
 * ```
 *  log    put [bodies | entries]   data   data   deliver [entries]   data     data
 *  kept   put [entries]                          deliver [entries]   header
 *         ^ from                                                                  ^ end
 * ```
 * This is only a cache: whatever is missing here is read from the log.
 */
import { assert } from '../../base/assert.ts'
import type { Offset } from '../../base/ids.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../protocol/record/hidden-batch.ts'
import { batchHeaderBytes, isControl, lastOffsetDeltaOf, stamp } from '../../protocol/record/record-batch.ts'
import { isEntry, isJoined, withoutBodies } from './entries.ts'
import type { PendingStore } from './store.ts'

/** The maximum number of cached bytes. Above it, the cache is cleared and the store reads the log instead. */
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
  /** Whether to cache the next batch's header, because the last batch may take effect only together with it. */
  #isJoined = true

  /** @param end  the log end offset */
  constructor (end: number, bytesMax = keptBytesMax) {
    this.#from = this.#end = end
    this.#bytesMax = bytesMax
  }

  /** Returns where a log read from `offset` should stop: at `end`, or earlier if it reaches the start of the cache. */
  readEnd (offset: number, end: Offset): Offset {
    return offset < this.#from ? Math.min(this.#from, end) as Offset : end
  }

  /**
   * Caches what the store needs of a batch that was appended at `offset`. `batch` is valid only during the call.
   * @param segment, position  where the batch will be in the log's files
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

  /**
   * Applies the cached batches below the committed offset `end`. Returns false if the store must read the log instead.
   */
  applyTo (store: PendingStore, end: number): boolean {
    if (store.end < this.#from || store.end >= this.#end) return false
    let count = 0
    for (; count < this.#kept.length && this.#kept[count]!.end <= end; count++) {
      const { bytes, segment, position } = this.#kept[count]!
      store.apply(bytes, segment, position)
      this.#bytes -= bytes.length
    }
    this.#kept.splice(0, count)
    // Advance the cache's start past the batches just removed, so that a store that is reset reads them from the log.
    this.#from = Math.min(end, this.#end)
    store.passOver(this.#from)
    return true
  }

  checkInvariants (): void {
    let [previousEnd, size] = [this.#from, 0]
    for (const { end, bytes } of this.#kept) {
      assert(previousEnd < end && end <= this.#end, 'the cached batches ascend within the range of the cache')
      previousEnd = end
      size += bytes.length
    }
    assert(this.#bytes === size, 'the size of the cache is that of its batches')
  }

  /** Restarts the cache at `offset`, because the log was truncated or the cache is full. */
  #begin (offset: number): void {
    this.#from = offset
    this.#kept = []
    this.#bytes = 0
    this.#isJoined = true
  }
}
