/**
 * Replaces a closed segment by a copy that has batches from another replica. The segment stays untouched until the copy
 * is whole and synced, and is then swapped like a compacted one. A new file also avoids the blocks that have failed.
 */
import { assert } from '../../../base/assert.ts'
import type { EffectSink } from '../../../base/effect.ts'
import type { Offset } from '../../../base/ids.ts'
import { batchBytesOf } from '../../../protocol/record/record-batch.ts'
import type { DiskFile } from '../../disk/disk.ts'
import { cleanerSpace, type CompactedLog } from '../compaction/log-compaction.ts'
import { Interruption } from '../compaction/round.ts'
import { SegmentCopy } from '../compaction/segment-copy.ts'
import type { Output } from '../compaction/segment-swap.ts'
import type { LogOptions } from '../recovery/log-opening.ts'
import { segmentSpanMax } from '../segments/offset-index.ts'
import { copyPath, type Segment, segmentPath } from '../segments/segment.ts'
import { openOrNothing, readOrNothing, readSound, type SoundBatches } from './sound-batches.ts'

/** A place for which the copy needs another replica's batches. */
export interface Hole {
  readonly offset: Offset
  /** The end of the segment. */
  readonly end: Offset
  /** Returns what the segment has at this place, as far as it can be read. */
  readonly readRemains: (count: number) => Promise<Uint8Array>
}

export interface Rebuild {
  /** Whether the segment's own batches stay wherever they are intact. Otherwise all of it is a hole. */
  readonly keepsOwn: boolean
  /** Returns at least one batch, and none beyond the segment's end. @throws if there is none */
  readonly fill: (hole: Hole) => Promise<SoundBatches>
}

/** Several lost files, whose names are unknown, do not fit into one. */
export class CopyTooLarge extends Error {
  override name = 'CopyTooLarge'
}

export class SegmentRebuilds {
  readonly #options: LogOptions
  readonly #log: CompactedLog

  constructor (options: LogOptions, log: CompactedLog) {
    this.#options = options
    this.#log = log
  }

  /** Returns the offset at which a segment ends, or Infinity for the newest. */
  endOf ({ base }: Segment): Offset {
    return this.#log.files.segments.find(other => other.base > base)?.base ?? Infinity as Offset
  }

  /**
   * Writes the copy. No compaction may run meanwhile.
   * @throws Interruption if the disk is too full, CopyTooLarge, what `fill` throws, or if I/O fails
   */
  async copy (segment: Segment, { keepsOwn, fill }: Rebuild, stop: AbortSignal): Promise<Output> {
    const { disk, directory, clock } = this.#options
    const { files, config } = this.#log
    const { base, size } = segment
    const end = this.endOf(segment)
    const { freeBytesMin } = cleanerSpace
    if (await files.freeBytes() < freeBytesMin + size) throw new Interruption({ state: 'full' })
    const file = await this.#open(segment)
    const target = { directory, freeBytesMin, indexIntervalBytes: config().indexIntervalBytes }
    const copy = new SegmentCopy(disk, target, [{ base }], async () => stop.throwIfAborted())
    try {
      copy.change()
      for (let [offset, position] = [base, 0]; offset < end;) {
        const own = keepsOwn ? await readSound(file, position, { offset, end, terms: files.epochs.entries }) : undefined
        const { bytes, end: next } = own !== undefined && own.end > offset && own.end <= end
          ? own
          : await fill({ offset, end, readRemains: this.#readRemains.bind(this, segment, position) })
        assert(next > offset && next <= end, 'a copy has exactly the offsets of its segment')
        for (let at = 0; at < bytes.length;) copy.keep(bytes.subarray(at, at += batchBytesOf(bytes, at)))
        await copy.drain()
        position += bytes.length
        offset = next
        if (position > segmentSpanMax) throw new CopyTooLarge()
      }
      // A lost file has no time, and one of 1970 would let retention delete the copy at once.
      const output = await copy.finish(file === undefined ? clock.wallMs() : 0)
      return { ...output!, hasAborted: undefined }
    } catch (error) {
      await this.discard(segment)
      throw error
    } finally {
      await Promise.all([copy.close(), file?.close()])
    }
  }

  /** Puts the copy in the segment's place. Resolves to false if the log is busy, or no longer has that segment. */
  swap (segment: Segment, output: Output, out: EffectSink): Promise<boolean> {
    const { files, jobs, appender, canSave } = this.#log
    if (!canSave()) return this.discard(segment)
    if (files.segments.includes(segment)) {
      assert(segment.base < files.writing.base, 'only a closed segment is swapped')
      assert(this.endOf(segment) <= files.highWatermark, 'only a committed segment is swapped')
    }
    // A follower must not get a value from the cache and then miss its deletion in the new file.
    appender.dropBelow(this.endOf(segment))
    return new Promise(resolve => {
      jobs.start('swap-rebuilt', out, () => {
        const swapped = files.syncAll().then(async () =>
          await files.closed.swap([segment], output) || await this.discard(segment)
        )
        resolve(swapped)
        return swapped
      })
    })
  }

  /** Deletes an unused copy. Errors are ignored, because the next copy or start also deletes it. */
  async discard ({ base }: Segment): Promise<false> {
    await this.#options.disk.remove(copyPath(this.#options.directory, base)).catch(() => {})
    return false
  }

  async #open ({ base }: Segment): Promise<DiskFile | undefined> {
    const { disk, directory } = this.#options
    return await openOrNothing(disk, segmentPath(directory, base, 'log'))
  }

  async #readRemains (segment: Segment, position: number, count: number): Promise<Uint8Array> {
    const file = await this.#open(segment)
    return await readOrNothing(file, position, count).finally(async () => await file?.close())
  }
}
