/** One read of a {@link SegmentReader}, which finds the requested whole batches in an open segment file. */
import { hiddenValueStart, looksLikeControl } from '../../../protocol/record/hidden-batch.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  batchHeaderBytes,
  batchMagic,
  isHidden,
  leaderEpochOf,
  magicOf,
  nextOffsetOf,
  validateStoredBatch
} from '../../../protocol/record/record-batch.ts'
import { AbortedBatches } from '../aborted-range.ts'
import { termLookup } from '../leader-epochs.ts'
import { endIfDamaged, hasDamagedEnd } from './damaged-offsets.ts'
import type { OpenFile } from './open-files.ts'
import { PassedBatches } from './passed-batches.ts'
import { type ReadBuffer, type ReadBuffers, type ReadLease, unpooledLease } from './read-buffers.ts'
import type { InlineReadPolicy } from './inline-read-policy.ts'
import type { ReadPlan } from './read-plan.ts'
import { replacedError } from './stale-plans.ts'

/**
 * The number of bytes to read beyond `maxBytes`. The offset index is sparse, so a read may have to start up to one
 * index interval before the wanted batch.
 */
export const slackBytes = 16384
/**
 * The size limit of a synchronous read; larger reads go to libuv's pool. It covers the 1 MiB per partition that most
 * clients request, plus a few small reads to skip batches that clients must not see.
 */
const hereBytesMax = (1 << 20) + 5 * slackBytes
/** A read ends when it has skipped this many bytes without finding a batch for the client. */
const passedBytesMax = 4 << 20
/** A read for a follower completes its last batch up to this total, which every broker accepts in one message. */
const completedBytesMax = 31 << 20

export interface ReadError extends Error {
  /** Set if the file is damaged or lost: the offset after the first wanted batch, or -1 if that is unknown. */
  readonly damagedEnd?: number
}

/**
 * The callback of a read. `lease` lends the bytes, and is undefined if there is no batch that fits within `maxBytes`.
 * `position` is where those bytes start in the file, which is useful only if the read omits no batches. It is
 * `stalePosition` if the file was replaced or removed after the read was planned.
 */
export type ReadDone = (error: ReadError | undefined, lease: ReadLease | undefined, position: number) => void

/** Returns the base offset that the batch at a read's first position must have, or -1 if that is unknown. */
export function baseAtStart (plan: ReadPlan, position: number): number {
  // A position that is not from the index is where an earlier read ended.
  return position === plan.position ? plan.baseAtPosition ?? -1 : plan.offset
}

/** The part of the {@link SegmentReader} to which a read reports its end. */
interface Reader {
  finished(open: OpenFile, plan: ReadPlan, nextOffset: number, nextPosition: number): void
  failed(error: Error, path: string, plan: ReadPlan, done: ReadDone): void
}

/**
 * One read in flight. It usually takes one file read, and more if the wanted batch lies further on or is larger than
 * requested.
 */
export class Reading {
  readonly #reader: Reader
  readonly #buffers: ReadBuffers
  readonly #policy: InlineReadPolicy
  readonly #open: OpenFile
  readonly #plan: ReadPlan
  readonly #aborted: AbortedBatches | undefined
  readonly #termAt: ReturnType<typeof termLookup> | undefined
  readonly #end: number
  #maxBytes: number
  readonly #minOneBatch: boolean
  readonly #done: ReadDone
  #position: number
  #buffer: ReadBuffer | undefined
  #wanted = 0
  /** The bytes at the buffer's start that an earlier file read has fetched. */
  #keptBytes = 0
  /** The number of bytes that this read has fetched so far while skipping batches that the client must not see. */
  #searchedBytes = 0
  #startMs = 0
  /** The base offset that the first batch after the skipped ones must have, or -1. */
  #expected: number
  /** The broker-only and aborted batches that were skipped before the first batch for the client, if any. */
  #passed: PassedBatches | undefined

  constructor (
    reader: Reader,
    buffers: ReadBuffers,
    policy: InlineReadPolicy,
    open: OpenFile,
    plan: ReadPlan,
    position: number,
    end: number,
    maxBytes: number,
    minOneBatch: boolean,
    done: ReadDone
  ) {
    this.#reader = reader
    this.#buffers = buffers
    this.#policy = policy
    this.#open = open
    this.#plan = plan
    const aborted = plan.aborted!
    this.#aborted = aborted.length === 0 ? undefined : new AbortedBatches(aborted)
    this.#termAt = plan.terms && termLookup(plan.terms)
    this.#position = position
    this.#expected = baseAtStart(plan, position)
    this.#end = end
    this.#maxBytes = maxBytes
    this.#minOneBatch = minOneBatch
    this.#done = done
  }

  /**
   * Reads up to `wanted` bytes from the current position, or fewer if memory is short. With `exactly`, the buffer has
   * the full size even if that exceeds the memory limit.
   */
  start (wanted: number, exactly = false): void {
    this.#buffer = this.#buffers.take(wanted, exactly)
    this.#wanted = Math.min(wanted, this.#buffer.bytes.length)
    this.#fetch(0)
  }

  #fetch (keptBytes: number): void {
    this.#keptBytes = keptBytes
    const into = this.#buffer!.bytes.subarray(keptBytes, this.#wanted)
    this.#startMs = this.#policy.nowMs
    if (
      this.#searchedBytes + this.#wanted > hereBytesMax ||
      !this.#policy.isHere(this.#open, this.#plan.hot, this.#startMs)
    ) {
      this.#open.file.read(into, this.#position + keptBytes, this.#onRead)
      return
    }
    let count = 0
    try {
      count = this.#open.file.readNow(into, this.#position + keptBytes)
    } catch (error) {
      return this.#finish(error as Error)
    }
    this.#policy.note(this.#open, this.#startMs, true)
    this.#handle(this.#keptBytes + count)
  }

  readonly #onRead = (error: Error | undefined, count: number): void => {
    if (error !== undefined) return this.#finish(error)
    this.#policy.note(this.#open, this.#startMs, false)
    this.#handle(this.#keptBytes + count)
  }

  /** Finds the requested whole batches in the bytes that were read. */
  #handle (count: number): void {
    const { offset, endOffset } = this.#plan
    const { bytes, view } = this.#buffer!
    let at = 0
    let size = 0
    for (;; at += size) {
      if (count - at < batchHeaderBytes) {
        const left = this.#end - this.#position - at
        if (at === 0 || count < this.#wanted || left < batchHeaderBytes) return this.#finishEarly()
        if (this.#passed !== undefined) this.#searchedBytes += count
        // Continue at the next header. When skipping large batches, only their headers matter, so read just a little.
        return this.#again(
          at,
          Math.min(at > count && this.#passed !== undefined ? slackBytes : this.#maxBytes + slackBytes, left),
          false
        )
      }
      if (magicOf(bytes, at) !== batchMagic || batchBytesOf(bytes, at) < batchHeaderBytes) {
        return this.#finishEarly()
      }
      size = batchBytesOf(bytes, at)
      if (this.#passed !== undefined && baseOffsetOf(bytes, at) !== this.#passed.end) return this.#finishEarly()
      const damagedEnd = endIfDamaged(bytes, at, count, this.#expected)
      const nextOffset = damagedEnd ?? nextOffsetOf(bytes, at)
      if (nextOffset <= offset) {
        this.#expected = nextOffset
        continue
      }
      if (damagedEnd !== undefined) return this.#finishEarly()
      // The read started past the wanted offset. File ids can be reused, so the start position may have come from a
      // file that has since been replaced. Continuing would skip records.
      if (this.#passed === undefined && baseOffsetOf(bytes, at) > offset) {
        return this.#finish(replacedError(this.#open.key))
      }
      if (baseOffsetOf(bytes, at) >= endOffset) return this.#finish(undefined)
      if (!this.#hasRightTerm(bytes, at)) return this.#finishDamaged(nextOffset)
      if (!this.#isLeftOut(bytes, at, count)) break
      this.#expected = nextOffset
      this.#passed ??= new PassedBatches(offset)
      this.#passed.add(bytes, at, this.#position + at)
      if (this.#passed.bytes >= passedBytesMax) return this.#finish(undefined)
    }
    if (this.#plan.forReplica !== undefined && this.#keptBytes === 0 && this.#completeLast(at, count)) return
    if (this.#position + at + size > this.#end) return this.#finishEarly()
    if (size > this.#maxBytes && !this.#minOneBatch) return this.#finish(undefined)
    if (at + size > count) {
      if (count < this.#wanted) return this.#finishEarly()
      const wanted = this.#buffer!.sizeClass < 0 ? size : Math.max(size, this.#maxBytes)
      return this.#again(at, Math.min(wanted, this.#end - this.#position - at), true)
    }
    if (!this.#isIntact(bytes, at, count, view)) return this.#finishDamaged(nextOffsetOf(bytes, at))
    const start = at
    let end = at
    /**
     * The loop removes the batches that the client must not see, by moving later ones forward in the buffer. For the
     * last batch that is kept, `last` is its start after the move, and `lastEnd` is its end before the move.
     */
    let last = at
    let lastEnd = at
    let isInSequence = true
    do {
      if (at > start && hasDamagedEnd(bytes, at, count)) break
      const nextOffset = nextOffsetOf(bytes, at)
      if (!this.#isLeftOut(bytes, at, count)) {
        if (at > start && !this.#isIntact(bytes, at, count, view)) break
        if (end < at) bytes.copyWithin(end, at, at + size)
        last = end
        end += size
        lastEnd = at + size
      }
      at += size
      if (count - at < batchHeaderBytes || magicOf(bytes, at) !== batchMagic) break
      size = batchBytesOf(bytes, at)
      isInSequence = baseOffsetOf(bytes, at) === nextOffset
    } while (
      isInSequence && size >= batchHeaderBytes && at + size <= count && end + size - start <= this.#maxBytes &&
      baseOffsetOf(bytes, at) < endOffset
    )
    // After a break in the offsets, the next read must start from the index, so that it sees that break too.
    this.#reader.finished(
      this.#open,
      this.#plan,
      isInSequence ? nextOffsetOf(bytes, last) : -1,
      this.#position + lastEnd
    )
    this.#done(undefined, this.#buffers.lease(this.#buffer!, start, end), this.#position + start)
  }

  /**
   * Fetches the rest of a batch whose beginning was read.
   * @param start  where the first wanted batch is in the buffer
   * @returns false if there is no such batch
   */
  #completeLast (start: number, count: number): boolean {
    const buffer = this.#buffer!
    const { bytes } = buffer
    let end = start
    while (count - end >= batchHeaderBytes && end - start < this.#maxBytes) {
      const size = batchBytesOf(bytes, end)
      const isWanted = magicOf(bytes, end) === batchMagic && baseOffsetOf(bytes, end) < this.#plan.endOffset
      if (!isWanted || size < batchHeaderBytes) return false
      end += size
    }
    if (end <= count || end > completedBytesMax || this.#position + end > this.#end) return false
    if (end > bytes.length) {
      this.#buffer = this.#buffers.take(end, true)
      this.#buffer.bytes.set(bytes.subarray(0, count))
      this.#buffers.give(buffer)
    }
    this.#wanted = this.#maxBytes = end
    this.#fetch(count)
    return true
  }

  /**
   * Whether the batch must be omitted for a client, because it is a broker-only control batch or was aborted. One
   * changed bit can make messages look like either, so a damaged batch is not omitted, but ends the read.
   * @returns false also if too little of the batch was read to tell. It is then read whole, and judged again.
   */
  #isLeftOut (bytes: Uint8Array, at: number, count: number): boolean {
    const { visibleOnly, endOffset } = this.#plan
    if (!visibleOnly) return false
    if (isHidden(bytes, at)) {
      const hasKey = count - at >= hiddenValueStart
      if (hasKey && looksLikeControl(bytes, at) && nextOffsetOf(bytes, at) <= endOffset) return true
    } else if (this.#aborted?.has(bytes, at) !== true) return false
    return validateStoredBatch(bytes, at, count) === BatchFault.none
  }

  #isIntact (bytes: Uint8Array, at: number, count: number, view: DataView): boolean {
    return this.#termAt === undefined ||
      (this.#hasRightTerm(bytes, at) && validateStoredBatch(bytes, at, count, view) === BatchFault.none)
  }

  /** No checksum covers the term. A client would name a wrong one in its next fetch, and then reset its offset. */
  #hasRightTerm (bytes: Uint8Array, at: number): boolean {
    const term = leaderEpochOf(bytes, at)
    return (this.#termAt?.(baseOffsetOf(bytes, at)) ?? term) === term
  }

  #again (at: number, wanted: number, exactly: boolean): void {
    this.#buffers.give(this.#buffer!)
    this.#buffer = undefined
    this.#position += at
    this.start(wanted, exactly)
  }

  /** Ends a read at bytes that are not the next batch. Without progress or an error, a client would ask for ever. */
  #finishEarly (): void {
    this.#finish(this.#plan.visibleOnly && this.#passed === undefined ? replacedError(this.#open.key) : undefined)
  }

  /** Ends a read whose first batch is damaged. If the read has passed other batches, the next one reports that. */
  #finishDamaged (damagedEnd: number): void {
    const error = new Error(`${this.#open.key} has a damaged batch at offset ${this.#plan.offset}`)
    this.#finish(this.#passed === undefined ? Object.assign(error, { damagedEnd }) : undefined)
  }

  /** Ends a read that failed or found no batch to return. */
  #finish (error: Error | undefined): void {
    if (this.#buffer !== undefined) this.#buffers.give(this.#buffer)
    const passed = error === undefined ? this.#passed : undefined
    this.#reader.finished(this.#open, this.#plan, passed?.end ?? -1, passed?.endPosition ?? 0)
    if (error !== undefined) return this.#reader.failed(error, this.#open.key, this.#plan, this.#done)
    this.#done(undefined, passed && unpooledLease(passed.abortMarker() ?? new Uint8Array(0), passed), 0)
  }
}
