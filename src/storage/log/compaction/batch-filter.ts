/**
 * Decides what becomes of each batch in a compaction round.
 *
 * | batch | outcome |
 * |---|---|
 * | data | loses superseded records, expired tombstones and its transaction flag |
 * | aborted data, data below the log start, `put` and `relocated` batches of pending messages | removed |
 * | compaction entry | removed, because the committed entry that asked for the round supersedes it |
 * | transaction marker | removed if it lies below `markersBelow` and its producer does not need it |
 * | any other, and all batches after the range whose keys were mapped | unchanged |
 *
 * If a removed batch's sequence numbers are still needed to detect a producer's duplicates, a placeholder of type
 * `repeated` keeps them.
 */
import type { Offset } from '../../../base/ids.ts'
import { ControlType } from '../../../protocol/record/control-types.ts'
import { forgottenMaxOf } from '../../../protocol/record/gap-batch.ts'
import { controlTypeOf, repeatedBatch } from '../../../protocol/record/hidden-batch.ts'
import type { KeyedRecords } from '../../../protocol/record/keyed-records.ts'
import {
  baseOffsetOf,
  clearTransactional,
  isControl,
  isTransactional,
  leaderEpochOf,
  nextOffsetOf,
  producerIdOf,
  stamp
} from '../../../protocol/record/record-batch.ts'
import type { KeyMap } from './key-map.ts'
import type { Left, MapRequest } from './round.ts'
import type { SegmentCopy } from './segment-copy.ts'

export class BatchFilter {
  readonly #request: MapRequest
  readonly #keys: KeyMap
  readonly #records: KeyedRecords
  readonly #mapEnd: number
  #purgeFrom = Infinity
  #tombstones = 0
  #unreadable: Offset | undefined

  constructor (request: MapRequest, keys: KeyMap, records: KeyedRecords, mapEnd: number) {
    this.#request = request
    this.#keys = keys
    this.#records = records
    this.#mapEnd = mapEnd
  }

  /** What this compaction round has had to leave for later rounds so far, such as deletion records (tombstones). */
  get left (): Left {
    return { purgeFrom: this.#purgeFrom, tombstones: this.#tombstones, unreadable: this.#unreadable }
  }

  /**
   * A shortcut for {@link pass} that removes a batch by its header alone, if all its records are superseded. The body
   * need not be read: nothing of it is copied, and its checksum was verified when the keys were mapped.
   * @returns false if the caller must read the whole batch and call {@link pass}
   */
  removeByHeader (header: Uint8Array, copy: SegmentCopy): boolean {
    if (isControl(header, 0) || this.#isNeeded(header)) return false
    if (!this.#keys.areAllReplaced(baseOffsetOf(header, 0), nextOffsetOf(header, 0))) return false
    copy.remove(header, this.#forgottenIn(header))
    return true
  }

  /**
   * Compacts a batch and adds what remains to `copy`. Batches must come in log order, from the log's start.
   * @returns whether the batch remains as it was
   */
  pass (batch: Uint8Array, isAborted: boolean, copy: SegmentCopy): boolean {
    const rest = baseOffsetOf(batch, 0) >= this.#mapEnd
      ? batch
      : isControl(batch, 0)
      ? this.#restOfControl(batch)
      : this.#restOfData(batch, isAborted)
    if (rest === undefined) {
      copy.remove(batch, this.#forgottenIn(batch))
      return false
    }
    if (rest !== batch) copy.change()
    copy.keep(rest)
    return rest === batch
  }

  #restOfControl (batch: Uint8Array): Uint8Array | undefined {
    const offset = baseOffsetOf(batch, 0)
    const { markersBelow } = this.#request
    switch (controlTypeOf(batch, 0)) {
      case ControlType.gap:
      case ControlType.compaction:
        return undefined
      case ControlType.put:
      case ControlType.relocated:
        return this.#standIn(batch)
      case ControlType.repeated:
        return this.#isNeeded(batch) ? batch : undefined
      case ControlType.abort:
      case ControlType.commit:
        if (this.#isNeeded(batch)) return batch
        if (offset < markersBelow) return undefined
        this.#hold(offset)
        return batch
      default:
        return batch
    }
  }

  #restOfData (batch: Uint8Array, isAborted: boolean): Uint8Array | undefined {
    // Batches below the log start are removed too. The partition no longer knows which of them were aborted, so they
    // could be mistaken for committed ones.
    if (isAborted || nextOffsetOf(batch, 0) <= this.#request.logStartOffset) return this.#standIn(batch)
    const [base, end] = [baseOffsetOf(batch, 0), nextOffsetOf(batch, 0)]
    const records = this.#records
    const kept = records.open(batch, () => {
      this.#removeObsolete(base, end)
      if (records.removedCount === records.count) return 'nothing' as const
      return records.removedCount > 0 ? records.thinned() : batch
    })
    if (kept === 'nothing') return this.#standIn(batch)
    if (kept === undefined) this.#unreadable ??= base as Offset
    const rest = kept ?? batch
    if (!isTransactional(rest, 0)) return rest
    clearTransactional(rest)
    // The batch was changed in place. Return a new view of it, because the caller detects changes by object identity.
    return rest.subarray()
  }

  #removeObsolete (base: number, end: number): void {
    const records = this.#records
    const keys = this.#keys
    // An unreadable batch may hold values that later tombstones (deletion records) delete, so keep those tombstones.
    const purgeBelow = this.#unreadable === undefined ? this.#request.purgeBelow : 0
    const isCovered = keys.covers(base, end)
    if (!isCovered) keys.prefetch(records)
    for (let index = 0; index < records.count; index++) {
      const offset = base + records.offsetDelta(index)
      if (offset >= this.#mapEnd) return
      const keyBytes = records.keyBytes(index)
      if (keyBytes < 0) continue
      const isReplaced = isCovered
        ? keys.isReplaced(offset)
        : keys.get(records.view, records.keyAt(index), keyBytes) > offset
      if (isReplaced) records.remove(index)
      else if (!records.hasNullValue(index)) continue
      else if (offset < purgeBelow) records.remove(index)
      else {
        this.#tombstones++
        this.#hold(offset)
      }
    }
  }

  /**
   * Records that a tombstone, commit or abort record is left for a later compaction to remove. One below `purgeBelow`
   * is ignored: it was kept although old enough, so it would keep triggering compactions that cannot remove it.
   */
  #hold (offset: number): void {
    if (offset >= this.#request.purgeBelow && offset < this.#purgeFrom) this.#purgeFrom = offset
  }

  #isNeeded (batch: Uint8Array): boolean {
    return this.#request.producers.get(producerIdOf(batch, 0))?.includes(nextOffsetOf(batch, 0) - 1) === true
  }

  /** Returns a placeholder with a removed batch's sequence numbers, if its producer's state still needs them. */
  #standIn (batch: Uint8Array): Uint8Array | undefined {
    if (!this.#isNeeded(batch)) return undefined
    const repeated = repeatedBatch(batch)
    stamp(repeated, 0, baseOffsetOf(batch, 0), leaderEpochOf(batch, 0))
    return repeated
  }

  /**
   * Returns the producer id of a removed batch if the partition no longer tracks that producer; otherwise -1. For a
   * placeholder that an earlier compaction left, returns the highest such id among the batches that it replaced.
   */
  #forgottenIn (batch: Uint8Array): number {
    if (controlTypeOf(batch, 0) === ControlType.gap) return forgottenMaxOf(batch, 0)
    const id = producerIdOf(batch, 0)
    return id < 0 || this.#request.producers.has(id) ? -1 : id
  }
}
