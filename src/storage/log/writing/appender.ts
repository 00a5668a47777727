/**
 * Buffers the tail of one log in blocks from the thread's pool. An append is copied here once. It is written to disk
 * from here as part of a group write, and serves reads until its block is needed elsewhere.
 *
 * ```
 *   first                 unwritten                    last
 *   [ written, readable ] [ written | not yet written ][ not yet … ]
 *                                   ^unwrittenAt
 *     a group = the unwritten bytes of one segment, up to the size limit of a group
 * ```
 * A small batch lies within one block, so that it can be read in one piece. A larger batch spans as many blocks as it
 * needs, with its whole header in the first. Each block belongs to one segment.
 *
 * A caller can lend a batch, promising not to change it until `copyLent`. Copies into the blocks that it fills are then
 * deferred. If the write comes first, it uses the caller's bytes, and those blocks stay unfilled ("hollow").
 *
 * Only batches that are written at once anyway are lent: writing each from the frame's memory cost more CPU. A smaller
 * write cache, or freeing the blocks of a tail that no client reads, gave no clear gain.
 */
import type { Offset, Term } from '../../../base/ids.ts'
import { assert } from '../../../base/assert.ts'
import { copyBytes } from '../../../base/copy-bytes.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  isHidden,
  nextOffsetOf,
  stamp
} from '../../../protocol/record/record-batch.ts'
import type { Block, BlockHolder, BlockPool } from './block-pool.ts'

/** The most already written blocks that a log keeps as a read cache. The pool may reclaim them for other logs. */
const tailBlocksMax = 16
/** How many bytes a consumer may trail another and still reuse its position instead of searching the whole block. */
const trailBytes = 4096
/**
 * The size limit of a group write: all of its batches begin within this many bytes of its start. The last batch may end
 * beyond that.
 */
export const groupBytesMax = 4 << 20

export class Appender implements BlockHolder {
  readonly #pool: BlockPool
  #first: Block | undefined
  #last: Block | undefined
  #blocks = 0
  /** The first block with unwritten bytes, and their position in it. */
  #unwritten: Block | undefined
  #unwrittenAt = 0
  /** The last block of the write in flight, and the position in that block at which the write ends. */
  #groupLast: Block | undefined
  #groupUsed = 0
  /** True if data went to disk straight from the caller's buffer. Its blocks were never filled and must not be read. */
  #isHollow = false
  #hasLoan = false
  /** The position where the last read ended, which is where the next one most likely begins. */
  #hintBlock: Block | undefined
  #hintAt = 0
  #hintOffset = -1
  /** A position in `#hintBlock` just before the last read. Slightly slower consumers start their search here. */
  #hintStart = 0
  /** The position where the last {@link gather} ended. Followers nearly always read sequentially. */
  #gatherBlock: Block | undefined
  #gatherAt = 0
  #gatherOffset = -1
  /** Where it began, for the next follower. The offset is -1 if that was in another block. */
  #gatherStartAt = 0
  #gatherStartOffset = -1
  /** The position in the segment's file of the bytes that the last {@link read} returned. */
  readPosition = 0
  /** The file position and the offset at which the current write ends. The offset is -1 if that is the log end. */
  groupEndPosition = 0
  groupEndOffset = -1
  /** Called while a block that is about to be dropped can still be read. */
  beforeDrop: ((block: Block) => void) | undefined

  constructor (pool: BlockPool) {
    this.#pool = pool
  }

  get hasUnwritten (): boolean {
    return this.#unwritten !== undefined
  }

  /** Whether a write is in flight: {@link takeGroup} was called, and the outcome has not been reported yet. */
  get groupTaken (): boolean {
    return this.#groupLast !== undefined
  }

  /** The base offset of the segment that the next write goes to. */
  get unwrittenSegmentBase (): number {
    return this.#unwritten!.segmentBase
  }

  /** The position in the segment's file at which the next write begins. */
  get unwrittenPosition (): number {
    return this.#unwritten!.position + this.#unwrittenAt
  }

  /**
   * Copies the batch to the end of the buffer, and stamps it with its offset and term. `position` is its future
   * position in the segment's file.
   *
   * @param isLent whether the caller leaves `batch` unchanged until {@link copyLent}, so that copying can wait
   */
  append (
    batch: Uint8Array,
    segmentBase: Offset,
    position: number,
    baseOffset: Offset,
    term: Term,
    endOffset: Offset,
    isLent = false
  ): void {
    let block = this.#last
    const bytes = batch.length
    let freeBytes = block === undefined || block.segmentBase !== segmentBase ? 0 : block.bytes.length - block.used
    if (freeBytes < bytes && (freeBytes < batchHeaderBytes || bytes <= this.#pool.blockBytes >> 2)) {
      block = this.#addBlock(segmentBase, position, this.#unwritten === undefined ? bytes : undefined)
      freeBytes = block.bytes.length
    } else if (block!.retired) this.#pool.pin(block!)
    const at = block!.used
    if (this.#unwritten === undefined) {
      this.#unwritten = block
      this.#unwrittenAt = at
    }
    if (block!.firstAt < 0) {
      block!.firstAt = at
      block!.firstOffset = baseOffset
    }
    if (isHidden(batch, 0)) block!.hasHidden = true
    if (bytes <= freeBytes) {
      copyBytes(batch, block!.bytes, at)
      block!.used = at + bytes
    } else this.#appendSpread(block!, batch, segmentBase, isLent)
    stamp(block!.bytes, at, baseOffset, term)
    const last = this.#last!
    if (last === block) {
      last.wholeEnd = last.used
      last.wholeEndOffset = endOffset
    }
  }

  /** Copies any unwritten bytes that {@link append} left in the caller's buffer, so that the buffer can be reused. */
  copyLent (): void {
    if (!this.#hasLoan) return
    this.#hasLoan = false
    for (let block = this.#unwritten; block !== undefined; block = block.next) {
      if (block.uncopied !== undefined) copyBytes(block.uncopied, block.bytes, 0)
      block.uncopied = undefined
    }
  }

  /**
   * Returns the bytes of the next disk write (a group). They are valid until the next call, or until the caller of
   * {@link append} reuses a buffer that was not copied.
   *
   * All batches of a write begin less than {@link groupBytesMax} after its start. If recovery finds a valid batch that
   * far after an invalid one, it thus knows that a later write followed, so the invalid batch had been fully written
   * and acknowledged. A group may end inside a block, at the end of a batch that spans blocks.
   */
  takeGroup (): Uint8Array[] {
    assert(this.#unwritten !== undefined && this.#groupLast === undefined, 'one group at a time, never an empty one')
    assert(!this.#isHollow, 'a failed group is discarded')
    const parts: Uint8Array[] = []
    let block: Block | undefined = this.#unwritten
    const segmentBase = block.segmentBase
    let bytes = 0
    for (let from = this.#unwrittenAt; block !== undefined && block.segmentBase === segmentBase; from = 0) {
      const isFull = bytes >= groupBytesMax - this.#pool.blockBytes && block.firstAt >= 0
      const end = isFull ? block.firstAt : block.used
      if (end > from) {
        const isWhole = from === 0 && end === block.bytes.length
        parts.push(isWhole ? block.uncopied ?? block.bytes : block.bytes.subarray(from, end))
        if (block.uncopied !== undefined) this.#isHollow = true
        block.uncopied = undefined
        bytes += end - from
        this.#groupLast = block
        this.#groupUsed = end
      }
      if (isFull) break
      block = block.next
    }
    this.groupEndPosition = this.#groupLast!.position + this.#groupUsed
    this.groupEndOffset = block === undefined ? -1 : block.firstOffset
    return parts
  }

  /**
   * Completes the write in flight. The pool may now reclaim the fully written blocks, and the next write starts with
   * the remaining bytes.
   */
  groupDone (): void {
    const last = this.#groupLast!
    this.#groupLast = undefined
    let block = this.#unwritten!
    while (block !== last) {
      this.#pool.retire(block)
      block = block.next!
    }
    if (last.used > this.#groupUsed) {
      this.#unwritten = last
      this.#unwrittenAt = this.#groupUsed
    } else {
      this.#pool.retire(last)
      this.#unwritten = last.next
      this.#unwrittenAt = 0
    }
    const keptBlocks = this.#isHollow ? 0 : tailBlocksMax
    this.#isHollow = false
    while (this.#blocks > keptBlocks && this.#first!.retired) {
      const oldest = this.#first!
      this.#forgetFirst(oldest)
      this.#pool.give(oldest)
    }
  }

  /** Abandons the write in flight. Its bytes stay in the buffer and still count as unwritten. */
  groupFailed (): void {
    this.#groupLast = undefined
  }

  /** Returns views of a segment's bytes from position `start` to `end`, which must be in memory. */
  between (segmentBase: Offset, start: number, end: number): Uint8Array[] {
    const parts: Uint8Array[] = []
    for (let block = this.#first; block !== undefined; block = block.next) {
      const from = Math.max(0, start - block.position)
      const to = Math.min(block.used, end - block.position)
      if (block.segmentBase === segmentBase && from < to) parts.push(block.bytes.subarray(from, to))
    }
    return parts
  }

  /** Discards the blocks of the closed segments below `end`, so that reads go to their files. */
  dropBelow (end: Offset): void {
    for (let block = this.#first; block !== undefined && block.segmentBase < end; block = this.#first) {
      assert(block.retired, 'the blocks of a closed segment are written')
      this.#forgetFirst(block)
      this.#pool.give(block)
    }
  }

  /** Discards all buffered bytes, written or not. */
  clear (): void {
    assert(this.#groupLast === undefined, 'no group is being written')
    for (let block = this.#first; block !== undefined; block = block.next) this.beforeDrop?.(block)
    for (let block = this.#first; block !== undefined;) {
      const next: Block | undefined = block.next
      this.#pool.give(block)
      block = next
    }
    this.#first =
      this.#last =
      this.#unwritten =
      this.#hintBlock =
      this.#gatherBlock =
        undefined
    this.#blocks = 0
    this.#isHollow = false
  }

  /**
   * Returns whole batches, from the one that contains `offset` up to `endOffset`, or undefined if the batches are not
   * contiguous in memory. The result is a view, valid only during this event loop turn.
   *
   * @param endOffset    exclusive; a batch boundary above `offset`
   * @param maxBytes     the size limit, although at least one whole batch is returned
   * @param always       whether to return batches even if a read of the file would return more
   * @param visibleOnly whether to skip broker-only batches at the start, and stop before any later broker-only batch
   */
  read (
    offset: Offset,
    endOffset: Offset,
    maxBytes: number,
    always: boolean,
    visibleOnly: boolean
  ): Uint8Array | undefined {
    let block: Block | undefined
    let at: number
    if (offset === this.#hintOffset && this.#hintBlock !== undefined && this.#hintAt < this.#hintBlock.wholeEnd) {
      block = this.#hintBlock
      at = this.#hintAt
    } else {
      block = this.#first
      while (block !== undefined && block.wholeEndOffset <= offset) block = block.next
      if (block === undefined || block.firstOffset > offset) return undefined
      const followsHint = block === this.#hintBlock && baseOffsetOf(block.bytes, this.#hintStart) <= offset
      at = followsHint ? this.#hintStart : block.firstAt
      while (nextOffsetOf(block.bytes, at) <= offset) at += batchBytesOf(block.bytes, at)
    }
    const { bytes } = block
    let { wholeEnd, wholeEndOffset } = block
    if (visibleOnly && block.hasHidden) {
      while (at < wholeEnd && isHidden(bytes, at)) at += batchBytesOf(bytes, at)
      if (at >= wholeEnd || baseOffsetOf(bytes, at) >= endOffset) return undefined
      let next = at
      for (; next < wholeEnd && !isHidden(bytes, next); next += batchBytesOf(bytes, next)) {
        wholeEndOffset = nextOffsetOf(bytes, next)
      }
      wholeEnd = next
    }
    let end = wholeEnd
    let nextOffset = wholeEndOffset
    if (wholeEndOffset > endOffset || wholeEnd - at > maxBytes) {
      end = at
      do {
        nextOffset = nextOffsetOf(bytes, end)
        end += batchBytesOf(bytes, end)
      } while (nextOffset < endOffset && end < wholeEnd && end + batchBytesOf(bytes, end) - at <= maxBytes)
    } else if (nextOffset < endOffset && !always) return undefined
    this.#pool.lend(block)
    if (block !== this.#hintBlock || at < this.#hintStart || at - this.#hintStart > 2 * trailBytes) this.#hintStart = at
    else if (at - this.#hintStart > trailBytes) this.#hintStart += batchBytesOf(bytes, this.#hintStart)
    this.#hintBlock = block
    this.#hintAt = end
    this.#hintOffset = nextOffset
    this.readPosition = block.position + at
    return bytes.subarray(at, end)
  }

  /**
   * Adds views of whole batches to `into`, starting with the batch at `offset` and spanning as many blocks as needed.
   * The views are valid for this event loop turn. Returns undefined if the first batch is not in memory.
   *
   * @param endOffset  exclusive; a batch boundary above `offset`
   * @param bytesMax   the size limit, although at least one whole batch is returned
   */
  gather (
    offset: Offset,
    endOffset: Offset,
    bytesMax: number,
    into: Uint8Array[]
  ): { readonly bytes: number, readonly endOffset: Offset } | undefined {
    if (this.#isHollow) return undefined
    this.copyLent()
    let block: Block | undefined
    let at = 0
    if ((offset === this.#gatherOffset || offset === this.#gatherStartOffset) && this.#gatherBlock !== undefined) {
      block = this.#gatherBlock
      at = offset === this.#gatherOffset ? this.#gatherAt : this.#gatherStartAt
    } else {
      for (let next = this.#first; next !== undefined && next.firstOffset <= offset; next = next.next) {
        if (next.firstOffset >= 0) block = next
      }
      if (block === undefined) return undefined
      at = block.firstAt
      while (at < block.used && nextOffsetOf(block.bytes, at) <= offset) at += batchBytesOf(block.bytes, at)
      if (at >= block.used || baseOffsetOf(block.bytes, at) !== offset) return undefined
    }
    this.#pool.lend(block)
    let from = at
    let bytes = 0
    let end = offset
    do {
      // A batch that did not fit after the previous one begins in the next block.
      if (at >= block!.used) {
        if (at > from) into.push(block!.bytes.subarray(from, at))
        block = block!.next!
        this.#pool.lend(block)
        from = at = 0
      }
      const size = batchBytesOf(block!.bytes, at)
      if (bytes > 0 && bytes + size > bytesMax) break
      end = nextOffsetOf(block!.bytes, at) as Offset
      bytes += size
      let left = size
      while (left > block!.used - at) {
        left -= block!.used - at
        into.push(block!.bytes.subarray(from, block!.used))
        block = block!.next!
        this.#pool.lend(block)
        from = at = 0
      }
      at += left
    } while (end < endOffset)
    if (at > from) into.push(block!.bytes.subarray(from, at))
    this.#gatherStartAt = from
    this.#gatherStartOffset = at - from === bytes ? offset : -1
    this.#gatherBlock = block
    this.#gatherAt = at
    this.#gatherOffset = end
    return { bytes, endOffset: end }
  }

  /** @param unwrittenBytes  how many bytes the log has appended and not written */
  checkInvariants (unwrittenBytes: number): void {
    let count = 0
    let bytes = 0
    let isWritten = true
    let previous: Block | undefined
    for (let block = this.#first; block !== undefined; previous = block, block = block.next) {
      count++
      if (block === this.#unwritten) isWritten = false
      if (!isWritten) bytes += block.used - (block === this.#unwritten ? this.#unwrittenAt : 0)
      assert(block.holder === this && block.retired === isWritten, 'the pool may reclaim exactly the written blocks')
      const position = block.segmentBase === previous?.segmentBase ? previous.endPosition : block.position
      assert(block.position === position, "a segment's blocks follow each other without a gap")
    }
    assert(count === this.#blocks && previous === this.#last, 'the list of blocks is whole')
    assert(bytes === unwrittenBytes && this.hasUnwritten === bytes > 0, 'the blocks hold every unwritten byte')
    for (const hint of [this.#hintBlock, this.#gatherBlock]) {
      assert(hint === undefined || hint.holder === this, "reads resume only in the log's own blocks")
    }
  }

  blockLost (block: Block): void {
    assert(block === this.#first, 'blocks are taken oldest first')
    this.#forgetFirst(block)
  }

  #forgetFirst (block: Block): void {
    this.beforeDrop?.(block)
    this.#first = block.next
    if (this.#last === block) this.#last = undefined
    if (this.#hintBlock === block) this.#hintBlock = undefined
    if (this.#gatherBlock === block) this.#gatherBlock = undefined
    this.#blocks--
  }

  #addBlock (segmentBase: Offset, position: number, neededBytes?: number): Block {
    const block = this.#pool.take(this, neededBytes)
    block.segmentBase = segmentBase
    block.position = position
    if (this.#last === undefined) this.#first = block
    else this.#last.next = block
    this.#last = block
    this.#blocks++
    return block
  }

  #appendSpread (first: Block, batch: Uint8Array, segmentBase: Offset, isLent: boolean): void {
    this.#hasLoan ||= isLent
    let block = first
    for (let at = 0;;) {
      const piece = Math.min(batch.length - at, block.bytes.length - block.used)
      const source = batch.subarray(at, at + piece)
      // While the caller's buffer stays valid, full blocks just point into it, which defers the copy. The first block
      // is always copied, because the offset and term must be written into the batch header.
      if (isLent && at > 0 && piece === block.bytes.length) block.uncopied = source
      else copyBytes(source, block.bytes, block.used)
      block.used += piece
      at += piece
      if (at === batch.length) return
      block = this.#addBlock(segmentBase, block.endPosition)
    }
  }
}
