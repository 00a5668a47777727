/**
 * Reads the closed segments of a compaction round batch by batch, through one reused buffer. Checksums, offsets
 * and terms are verified, because compaction would otherwise rewrite a damaged batch with a valid checksum.
 */
import type { Offset } from '../../../base/ids.ts'
import { type Disk, type DiskFile, withFile } from '../../disk/disk.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  batchHeaderBytes,
  batchMagic,
  leaderEpochOf,
  magicOf,
  nextOffsetOf,
  validateStoredBatch
} from '../../../protocol/record/record-batch.ts'
import { termLookup } from '../leader-epochs.ts'
import { type Input, Interruption, type MapRequest } from './round.ts'
import { segmentPath } from '../segments/segment.ts'

const readBytes = 1 << 20
/** Larger batches are read from the file one by one. A fixed-size read might end mid-batch and force a second read. */
const largeBatchBytes = readBytes / 16

/** Throttles compaction after counting the bytes read or written. @throws Interruption to stop the round */
export type Throttle = (bytes: number) => Promise<void>

export interface Visitor {
  /** Returns false to end the walk. The batch's bytes are valid only during the call, and it may modify them. */
  visit(batch: Uint8Array): boolean
  /** Returns true to skip a batch based on its header. The batch is then not fully read, verified or visited. */
  skips?(header: Uint8Array): boolean
  /** Is awaited after the batches of each file read, so that the caller can write its output. */
  drain?(): Promise<void>
}

export class InputBatches {
  readonly #disk: Disk
  readonly #log: Pick<MapRequest, 'directory' | 'terms'>
  readonly #throttle: Throttle
  #buffer = new Uint8Array(0)

  constructor (disk: Disk, log: Pick<MapRequest, 'directory' | 'terms'>, throttle: Throttle) {
    this.#disk = disk
    this.#log = log
    this.#throttle = throttle
  }

  /** Passes the batches of a segment to the visitor. @throws Interruption if the segment is damaged */
  async walk (input: Input, visitor: Visitor): Promise<void> {
    const termAt = termLookup(this.#log.terms)
    await withFile(await this.#disk.open(segmentPath(this.#log.directory, input.base, 'log'), 'read'), async file => {
      let position = 0
      let offset: number = input.base
      for (let neededBytes = batchHeaderBytes, isLarge = false; offset < input.end;) {
        const wanted = isLarge ? neededBytes + batchHeaderBytes : readBytes
        const count = Math.min(wanted, input.size - position)
        // Throttle before the read rather than after it, so that the bytes are still in the CPU cache when used.
        await this.#throttle(count)
        const bytes = this.#read(file, position, count)
        if (bytes.length < neededBytes) throw damaged(input, position, offset)
        for (let at = 0; offset < input.end; at += neededBytes) {
          neededBytes = batchHeaderBytes
          if (at + neededBytes > bytes.length) break
          neededBytes = batchBytesOf(bytes, at)
          isLarge = neededBytes > largeBatchBytes
          const end = nextOffsetOf(bytes, at)
          const isNext = magicOf(bytes, at) === batchMagic && baseOffsetOf(bytes, at) === offset && end > offset &&
            end <= input.end && neededBytes >= batchHeaderBytes && position + neededBytes <= input.size
          const term = leaderEpochOf(bytes, at)
          if (!isNext || (termAt(offset) ?? term) !== term) throw damaged(input, position, offset)
          if (visitor.skips?.(bytes.subarray(at, at + batchHeaderBytes)) !== true) {
            if (at + neededBytes > bytes.length) break
            if (validateStoredBatch(bytes, at, bytes.length) !== BatchFault.none) throw damaged(input, position, offset)
            if (!visitor.visit(bytes.subarray(at, at + neededBytes))) return
          }
          offset = end
          position += neededBytes
        }
        await visitor.drain?.()
      }
    })
  }

  /**
   * Reads synchronously, so that compaction does not occupy libuv's pool, which the threads that serve requests need.
   */
  #read (file: DiskFile, position: number, count: number): Uint8Array {
    if (this.#buffer.length < count) this.#buffer = new Uint8Array(count)
    return this.#buffer.subarray(0, file.readNow(this.#buffer.subarray(0, count), position))
  }
}

function damaged ({ base }: Input, position: number, offset: number): Interruption {
  return new Interruption({
    state: 'damaged',
    damage: { segmentBase: base, position, offset: offset as Offset, reason: 'a closed segment contains invalid bytes' }
  })
}
