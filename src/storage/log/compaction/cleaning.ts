/**
 * The slow steps of one compaction round: mapping each key to its newest offset, and copying segments without the
 * superseded records. They need only a disk and plain data, so they can run on another thread. They change no file of
 * the log.
 */
import { assert } from '../../../base/assert.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Offset } from '../../../base/ids.ts'
import { type Disk, ignoreMissing, isDiskFull } from '../../disk/disk.ts'
import { KeyedRecords } from '../../../protocol/record/keyed-records.ts'
import { baseOffsetOf, isControl, nextOffsetOf } from '../../../protocol/record/record-batch.ts'
import { readAborted } from '../segments/aborted-files.ts'
import { AbortedBatches, noneAborted } from '../aborted-range.ts'
import { BatchFilter } from './batch-filter.ts'
import { InputBatches, type Throttle } from './input-batches.ts'
import { KeyMap } from './key-map.ts'
import {
  type CleanerTurn,
  type Copied,
  type Input,
  type Interrupted,
  Interruption,
  type Mapped,
  type MapRequest,
  type StopFlag
} from './round.ts'
import { SegmentCopy } from './segment-copy.ts'

/** The longest single sleep of a throttled compaction, so that it soon notices a request to stop. */
const sleepMsMax = 50
/** Throttled compaction sleeps only once it is this far ahead of its rate, because sleeping cools the CPU caches. */
const sleepMsMin = 100
/** The burst size: unused throttle budget accumulates for at most this long. */
const savedMs = 100

export interface CleaningLimits {
  /** The memory limit of the map from keys to offsets, in bytes. */
  readonly memoryBytes: number
  /** The limit on the bytes read and written per second; Infinity for none. */
  readonly bytesPerSecond: number
  /** The seed of the key map's hash. */
  readonly seed: number
  readonly stop: StopFlag
}

export interface CleaningIo {
  readonly disk: Disk
  readonly clock: Pick<Clock, 'monotonicMs'>
  /**
   * Waits for the throttle. It is called after each megabyte or so, even with a delay of 0, so that compaction on a
   * thread that also serves requests yields to them.
   */
  readonly sleep: (delayMs: number) => Promise<void>
}

export class Cleaning implements CleanerTurn {
  readonly #limits: CleaningLimits
  readonly #io: CleaningIo
  readonly #records = new KeyedRecords()
  #keys: KeyMap | undefined
  /** The results of {@link map}, which {@link copy} needs. */
  #mapped: { readonly request: MapRequest, readonly batches: InputBatches, readonly filter: BatchFilter } | undefined
  /** Compaction sleeps until this time, so that the bytes processed so far stay within its rate limit. */
  #paidUntilMs = -Infinity

  constructor (limits: CleaningLimits, io: CleaningIo) {
    this.#limits = limits
    this.#io = io
  }

  async map (request: MapRequest): Promise<Mapped | Interrupted> {
    const { memoryBytes, seed } = this.#limits
    const keys = this.#keys = new KeyMap({ bytesMax: memoryBytes, keysMax: request.to - request.from, seed })
    const batches = new InputBatches(this.#io.disk, request, this.#throttle)
    let end: number = request.to
    try {
      for (const input of request.inputs) {
        if (input.base >= end) break
        // Retention may have deleted the file, so skip it. If it is missing for another reason, `copy` will fail.
        await this.#abortedIn(request, input).then(aborted =>
          batches.walk(input, {
            visit: batch => {
              if (!isControl(batch, 0) && !aborted.has(batch, 0)) end = this.#mapBatch(batch, keys, request)
              return nextOffsetOf(batch, 0) < end
            }
          })
        ).catch(ignoreMissing)
      }
    } catch (error) {
      return interruptionOf(error)
    }
    this.#mapped = { request, batches, filter: new BatchFilter(request, keys, this.#records, end) }
    return { state: 'mapped', end: end as Offset, keys: keys.size }
  }

  async copy (inputs: readonly Input[]): Promise<Copied | Interrupted> {
    assert(this.#mapped !== undefined, 'the keys are mapped before the first copy')
    const { request, batches, filter } = this.#mapped
    const copy = new SegmentCopy(this.#io.disk, request, inputs, this.#throttle)
    let hasAborted = false
    try {
      for (const input of inputs) {
        const aborted = await this.#abortedIn(request, input)
        await batches.walk(input, {
          skips: header => filter.removeByHeader(header, copy),
          visit: batch => {
            const isAborted = aborted.has(batch, 0)
            if (filter.pass(batch, isAborted, copy) && isAborted) hasAborted = true
            return true
          },
          drain: copy.drain
        })
      }
      // A segment cannot be merged while it has an `.aborted` file, and only replacing the segment removes that file.
      // So once it has no aborted batches left, replace it even if no batch changed.
      if (inputs[0]!.hasAborted && !hasAborted) copy.change()
      const output = await copy.finish()
      return { state: 'copied', output: output === undefined ? undefined : { ...output, hasAborted }, ...filter.left }
    } catch (error) {
      return interruptionOf(error)
    } finally {
      await copy.close()
    }
  }

  async end (): Promise<void> {
    this.#keys?.free()
    this.#keys = this.#mapped = undefined
  }

  /** Adds the batch's keys to the map. Returns the offset of the first record that does not fit, or else `to`. */
  #mapBatch (batch: Uint8Array, keys: KeyMap, request: MapRequest): number {
    const { from, to, logStartOffset } = request
    if (nextOffsetOf(batch, 0) <= Math.max(from, logStartOffset)) return to
    return this.#records.open(batch, () => this.#mapRecords(baseOffsetOf(batch, 0), keys, request)) ?? to
  }

  #mapRecords (base: number, keys: KeyMap, { from, to }: MapRequest): number {
    const records = this.#records
    keys.prefetch(records)
    for (let index = 0; index < records.count; index++) {
      const offset = base + records.offsetDelta(index)
      const keyBytes = records.keyBytes(index)
      if (offset < from || offset >= to || keyBytes < 0) continue
      if (keys.put(records.view, records.keyAt(index), keyBytes, offset)) continue
      assert(keys.size > 0, 'an empty key map has capacity for any key')
      return offset
    }
    return to
  }

  async #abortedIn ({ directory }: MapRequest, { base, end, hasAborted }: Input): Promise<AbortedBatches> {
    if (!hasAborted) return new AbortedBatches(noneAborted)
    const ranges = await readAborted(this.#io.disk, directory, base)
    return new AbortedBatches(ranges.touching(base, end, Infinity).ranges)
  }

  readonly #throttle: Throttle = async bytes => {
    const { bytesPerSecond, stop } = this.#limits
    const { clock, sleep } = this.#io
    const nowMs = clock.monotonicMs()
    this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs - savedMs) + bytes / bytesPerSecond * 1000
    let leftMs = this.#paidUntilMs - nowMs
    if (leftMs < sleepMsMin) leftMs = 0
    do {
      await sleep(Math.min(leftMs, sleepMsMax))
      if (stop[0] === 1) throw new Interruption({ state: 'stopped' })
      leftMs -= sleepMsMax
    } while (leftMs > 0)
  }
}

function interruptionOf (error: unknown): Interrupted {
  if (error instanceof Interruption) return error.outcome
  if (isDiskFull(error)) return { state: 'full' }
  throw error
}
