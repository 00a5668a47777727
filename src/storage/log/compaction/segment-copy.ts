/**
 * Writes the compacted file `<base>.log.new` that is to replace one or more segments, and builds its indexes. Adjacent
 * removed batches of one term become one gap batch, a placeholder for their offsets.
 *
 * Most old segments do not change in a compaction round. Nothing is therefore written before the first change, and the
 * unchanged part is then copied from the first segment.
 */
import type { Offset } from '../../../base/ids.ts'
import { syncFile } from '../../disk/checked-file.ts'
import { type Disk, type DiskFile, withFile } from '../../disk/disk.ts'
import { type Gap, gapBatch, isGap } from '../../../protocol/record/gap-batch.ts'
import {
  baseOffsetOf,
  isControl,
  leaderEpochOf,
  maxTimestampOf,
  nextOffsetOf
} from '../../../protocol/record/record-batch.ts'
import type { Throttle } from './input-batches.ts'
import { segmentSpanMax } from '../segments/offset-index.ts'
import { type Input, Interruption, type MapRequest } from './round.ts'
import type { Output } from './segment-swap.ts'
import { copyPath, segmentPath } from '../segments/segment.ts'

const writeBytes = 1 << 20
/** The copy is synced after this many bytes, so that the syncs of other logs do not wait behind one large sync. */
const syncBytes = 1 << 20

type Target = Pick<MapRequest, 'directory' | 'freeBytesMin' | 'indexIntervalBytes'>
type Source = Pick<Input, 'base'>

export class SegmentCopy {
  readonly #disk: Disk
  readonly #request: Target
  readonly #inputs: readonly Source[]
  readonly #throttle: Throttle
  #file: DiskFile | undefined
  /**
   * The number of leading bytes that the copy shares with the first input segment; undefined while nothing has changed.
   */
  #sameBytes: number | undefined
  #buffer = new Uint8Array(0)
  #buffered = 0
  #written = 0
  #synced = 0
  /** The current range of consecutive removed batches. One placeholder batch will be written for their offsets. */
  #gap: { -readonly [Field in keyof Gap]: Gap[Field] } | undefined
  #size = 0
  readonly #index: number[] = []
  #indexed = 0
  #maxTimestamp = -1
  #maxTimestampOffset: Offset

  constructor (disk: Disk, request: Target, inputs: readonly Source[], throttle: Throttle) {
    this.#disk = disk
    this.#request = request
    this.#inputs = inputs
    this.#throttle = throttle
    this.#maxTimestampOffset = inputs[0]!.base
    if (inputs.length > 1) this.change()
  }

  /** Records that the copy differs from the original from here on. Until the first difference, nothing is written. */
  change (): void {
    this.#sameBytes ??= this.#size
  }

  /** Appends a batch. If it differs from the input's, {@link change} must have been called. */
  keep (batch: Uint8Array): void {
    this.#endGap()
    this.#append(batch)
  }

  /**
   * Omits the batch from the copy, and adds its offsets to the gap batch that takes its place. The batch may itself be
   * a gap from an earlier round.
   */
  remove (batch: Uint8Array, forgottenMax: number): void {
    const term = leaderEpochOf(batch, 0)
    if (this.#gap?.term !== term) this.#endGap()
    if (this.#gap !== undefined || !isGap(batch, 0)) this.change()
    const gap = this.#gap ??= { offset: baseOffsetOf(batch, 0), endOffset: 0, term, forgottenMax }
    gap.endOffset = nextOffsetOf(batch, 0)
    gap.forgottenMax = Math.max(gap.forgottenMax, forgottenMax)
  }

  /** Writes the buffered batches if there are enough. @throws Interruption if the disk is too full */
  readonly drain = async (): Promise<void> => {
    if (this.#buffered >= writeBytes) await this.#flush()
  }

  /**
   * Completes and syncs the file. Returns undefined if nothing changed.
   * @param modifiedMs  the earliest modification time that the copy may get
   */
  async finish (modifiedMs = 0): Promise<Omit<Output, 'hasAborted'> | undefined> {
    this.#endGap()
    if (this.#sameBytes === undefined) return undefined
    if (this.#size > segmentSpanMax) throw new Error('the compacted segment would be larger than a segment can be')
    await this.#flush()
    const { directory } = this.#request
    for (const { base } of this.#inputs) {
      modifiedMs = Math.max(modifiedMs, (await this.#disk.stat(segmentPath(directory, base, 'log')))?.modifiedMs ?? 0)
    }
    // Give the copy the newest modification time of its inputs, so that compaction does not postpone retention.
    await this.#disk.setModified(this.#file!.path, modifiedMs)
    await syncFile(this.#file!)
    return {
      endPosition: this.#size,
      index: this.#index,
      maxTimestamp: this.#maxTimestamp,
      maxTimestampOffset: this.#maxTimestampOffset,
      modifiedMs
    }
  }

  async close (): Promise<void> {
    await this.#file?.close()
  }

  #endGap (): void {
    if (this.#gap !== undefined) this.#append(gapBatch(this.#gap))
    this.#gap = undefined
  }

  #append (batch: Uint8Array): void {
    const offset = baseOffsetOf(batch, 0) as Offset
    if (this.#size - this.#indexed >= this.#request.indexIntervalBytes) {
      this.#index.push(offset, this.#size, this.#maxTimestamp, this.#maxTimestampOffset)
      this.#indexed = this.#size
    }
    if (!isControl(batch, 0) && maxTimestampOf(batch, 0) > this.#maxTimestamp) {
      this.#maxTimestamp = maxTimestampOf(batch, 0)
      this.#maxTimestampOffset = offset
    }
    this.#size += batch.length
    if (this.#sameBytes === undefined) return
    const end = this.#buffered + batch.length
    if (end > this.#buffer.length) {
      const grown = new Uint8Array(2 * end)
      grown.set(this.#buffer.subarray(0, this.#buffered))
      this.#buffer = grown
    }
    this.#buffer.set(batch, this.#buffered)
    this.#buffered = end
  }

  async #flush (): Promise<void> {
    if (this.#file === undefined) await this.#begin(this.#sameBytes!)
    if (this.#buffered > 0) await this.#write(this.#buffer.subarray(0, this.#buffered))
    this.#buffered = 0
  }

  async #begin (sameBytes: number): Promise<void> {
    const { directory } = this.#request
    const { base } = this.#inputs[0]!
    await this.#disk.remove(copyPath(directory, base))
    await this.#checkSpace()
    this.#file = await this.#disk.open(copyPath(directory, base), 'write')
    if (sameBytes === 0) return
    await withFile(await this.#disk.open(segmentPath(directory, base, 'log'), 'read'), async input => {
      const buffer = new Uint8Array(Math.min(writeBytes, sameBytes))
      while (this.#written < sameBytes) {
        const piece = buffer.subarray(0, Math.min(buffer.length, sameBytes - this.#written))
        if (input.readNow(piece, this.#written) < piece.length) throw new Error(`${input.path} has become shorter`)
        await this.#write(piece)
      }
    })
  }

  async #write (bytes: Uint8Array): Promise<void> {
    this.#file!.writeNow([bytes], this.#written)
    this.#written += bytes.length
    if (this.#written - this.#synced >= syncBytes) {
      await syncFile(this.#file!)
      this.#synced = this.#written
      await this.#checkSpace()
    }
    await this.#throttle(bytes.length)
  }

  async #checkSpace (): Promise<void> {
    const { directory, freeBytesMin } = this.#request
    if (await this.#disk.freeBytes(directory) < freeBytesMin) throw new Interruption({ state: 'full' })
  }
}
