/**
 * The append buffers of one thread. Blocks have one size and are reused, because writing to a recently used page costs
 * a fraction of touching a fresh one.
 *
 * ```
 *   free ──take──> pinned (holds bytes not yet written) ──retire──> retired (written; still serves reads of the tail)
 *    ^                 ^                                               │      │
 *    └──── give ───────┼───────────── give ────────────────────────────┘      │
 *                      └── pin (more is appended) / take by another log ──────┘
 * ```
 * When a log needs memory, the pool reclaims the oldest retired block from any log, so an idle log costs nothing. If
 * all blocks are pinned, `take` allocates an extra one instead of failing. Admission control bounds the pinned bytes;
 * this pool does not.
 *
 * Extra blocks become garbage, and V8 answers a stream of them with full collections. So the pool's limit rises in a
 * burst, to twice the blocks that were recently pinned at a time, and returns to the thread's share afterwards.
 */
import { assert } from '../../../base/assert.ts'
import { type Share, wholeShare } from '../../../base/fair-share.ts'

/** The smallest block that is allocated beyond the pool's limit. */
const extraBytesMin = 2048
/** The pool remembers its most pinned blocks for one or two periods of this many seconds. */
const periodTicks = 10
/** What the pool keeps when memory is short, so that followers and consumers that keep up need no disk. */
const shrunkBytes = 4 * 2 ** 20

export interface PoolLimits {
  /** This thread's part of the memory. */
  readonly share?: Share
  /** How many times that part the pool may take in a burst. */
  readonly burstFactor?: number
}

export interface BlockHolder {
  /** Called when the pool reclaims the holder's oldest block. The holder must drop its references to it. */
  blockLost(block: Block): void
}

export class Block {
  readonly bytes: Uint8Array<ArrayBuffer>
  /** Data not yet copied here from the caller's buffer. The copy is skipped if the data is written to disk first. */
  uncopied: Uint8Array | undefined
  /** The number of bytes in use, counted from the start. */
  used = 0
  /** The position and offset of the first batch that begins in this block; -1 if none does. */
  firstAt = -1
  firstOffset = -1
  /** The byte position and log offset after the last batch that lies wholly in this block; -1 if none does. */
  wholeEnd = -1
  wholeEndOffset = -1
  /** Whether a control batch that clients must not see begins in this block. */
  hasHidden = false
  /** The position of `bytes[0]` in the segment's file. */
  position = 0
  /** The base offset of the segment that the bytes belong to. */
  segmentBase = -1
  holder: BlockHolder | undefined
  /** The next newer block of the same log. */
  next: Block | undefined
  /** The block's neighbours in the pool's list of fully written blocks, which are reclaimed oldest first. */
  older: Block | undefined
  younger: Block | undefined
  retired = false
  /** The event loop turn when a reader last got a view of this block. The block is not reused until that turn ends. */
  lentIn = -1

  constructor (bytes: number) {
    this.bytes = new Uint8Array(bytes)
  }

  get endPosition (): number {
    return this.position + this.used
  }
}

export class BlockPool {
  readonly blockBytes: number
  /** Called whenever half of the blocks have been taken, and so before those that are written now can be reclaimed. */
  onTurnover = (): void => {}
  #takes = 0
  readonly #bytesMax: number
  readonly #limits: Required<PoolLimits>
  readonly #turn: () => number
  readonly #free: Block[] = []
  /** Blocks that were given back while a reader had views of them, all in one turn. They are free after that turn. */
  readonly #lent: Block[] = []
  #oldest: Block | undefined
  #youngest: Block | undefined
  #blocks = 0
  #retired = 0
  #blocksMax = 0
  /** The most blocks that were pinned at a time in this period, and in the previous one. */
  #peak = 0
  #previousPeak = 0
  #ticks = 0
  /** A further limit on the blocks after {@link shrink}, which doubles in each period. */
  #ceiling = Infinity

  /**
   * @param bytesMax  the memory for the newest bytes of all logs of the broker: `performance.write_cache_size`
   * @param turn  returns the number of the event loop turn. Bytes given to a reader must not change within that turn.
   */
  constructor (bytesMax: number, blockBytes = 65536, turn: () => number = () => -1, limits: PoolLimits = {}) {
    this.blockBytes = blockBytes
    this.#turn = turn
    this.#bytesMax = bytesMax
    this.#limits = { share: limits.share ?? wholeShare, burstFactor: limits.burstFactor ?? 1 }
    this.#updateLimit()
  }

  /** The total size of the blocks that hold unwritten bytes. */
  get pinnedBytes (): number {
    return this.#pinned() * this.blockBytes
  }

  #pinned (): number {
    return this.#blocks - this.#free.length - this.#lent.length - this.#retired
  }

  /** The total size of all blocks, free ones included. */
  get bytes (): number {
    return this.#blocks * this.blockBytes
  }

  /**
   * Returns an empty block, even if the pool is at its limit. The holder keeps it at least until it is written out.
   * @param neededBytes  what would do for now. A block beyond the limit is no larger, though it counts in full,
   *   because a small write to thousands of logs would otherwise take gigabytes.
   */
  take (holder: BlockHolder, neededBytes = this.blockBytes): Block {
    if (2 * ++this.#takes >= this.#blocksMax) {
      this.#takes = 0
      this.onTurnover()
    }
    this.#freeLent()
    // Small writes do not raise the limit, because their extra blocks cost less than whole ones.
    const isPeak = neededBytes > extraBytesMin && this.#pinned() >= this.#peak
    if (isPeak) this.#peak = this.#pinned() + 1
    if (isPeak || (this.#free.length === 0 && this.#blocks < this.#blocksMax)) this.#updateLimit()
    let block = this.#free.pop() ?? this.#takeOldest()
    if (block === undefined) this.#blocks++
    if (block?.bytes.length !== this.blockBytes) {
      const bytes = this.#blocks > this.#blocksMax ? Math.max(extraBytesMin, neededBytes) : Infinity
      block = new Block(Math.min(bytes, this.blockBytes))
    }
    // The pool grows past its limit when all blocks are in use. Drop one reclaimable block per call to shrink it.
    if (this.#blocks > this.#blocksMax && this.#takeOldest() !== undefined) this.#blocks--
    block.used = 0
    block.firstAt =
      block.firstOffset =
      block.wholeEnd =
      block.wholeEndOffset =
        -1
    block.hasHidden = false
    block.next = undefined
    block.lentIn = -1
    block.holder = holder
    return block
  }

  /** Drops blocks until the pool is within its limit, and free ones that it has not needed. Call it once a second. */
  trim (): void {
    this.#freeLent()
    if (++this.#ticks % periodTicks === 0) {
      this.#blocks -= this.#free.splice(this.#peak).length
      this.#previousPeak = this.#peak
      this.#peak = 0
      this.#ceiling *= 2
    }
    this.#dropExcess()
  }

  /** Gives way to a shortage of memory. */
  shrink (): void {
    this.#ceiling = Math.ceil(shrunkBytes / this.blockBytes)
    this.#dropExcess()
  }

  #dropExcess (): void {
    this.#updateLimit()
    while (this.#blocks > this.#blocksMax && (this.#free.pop() ?? this.#takeOldest()) !== undefined) this.#blocks--
  }

  #updateLimit (): void {
    const { share, burstFactor } = this.#limits
    const usual = Math.max(2, Math.min(this.#ceiling, Math.floor(share(this.#bytesMax, this.bytes) / this.blockBytes)))
    this.#blocksMax = Math.min(burstFactor * usual, Math.max(usual, 2 * this.#peak, 2 * this.#previousPeak))
  }

  #freeLent (): void {
    while (this.#lent.length > 0 && !this.#isLent(this.#lent.at(-1)!)) this.#free.push(this.#lent.pop()!)
  }

  /** Reclaims the oldest fully written block, if the pool is at its limit and no reader is using the block. */
  #takeOldest (): Block | undefined {
    const block = this.#oldest
    if (block === undefined || this.#blocks < this.#blocksMax || this.#isLent(block)) return undefined
    this.#unlink(block)
    block.holder!.blockLost(block)
    return block
  }

  /** Marks a block as fully written, so that the pool may reclaim it. */
  retire (block: Block): void {
    assert(!block.retired, 'a block is retired once')
    block.retired = true
    block.older = this.#youngest
    block.younger = undefined
    if (this.#youngest === undefined) this.#oldest = block
    else this.#youngest.younger = block
    this.#youngest = block
    this.#retired++
  }

  /** Protects a fully written block from being reclaimed, because more bytes are appended to it. */
  pin (block: Block): void {
    this.#unlink(block)
  }

  /** Takes back a block that its holder no longer needs. */
  give (block: Block): void {
    if (block.retired) this.#unlink(block)
    block.holder = undefined
    block.uncopied = undefined
    block.next = undefined
    this.#freeLent()
    if (this.#blocks > this.#blocksMax) this.#blocks--
    else if (this.#isLent(block)) this.#lent.push(block)
    else this.#free.push(block)
  }

  /** Records that a reader holds views of the block, so that it is not reused during this event loop turn. */
  lend (block: Block): void {
    block.lentIn = this.#turn()
  }

  checkInvariants (): void {
    let count = 0
    let older: Block | undefined
    for (let block = this.#oldest; block !== undefined; older = block, block = block.younger) {
      count++
      assert(block.retired && block.older === older && block.holder !== undefined, 'the list has written blocks')
    }
    assert(count === this.#retired && older === this.#youngest, 'the list of written blocks is whole')
    const given = [...this.#free, ...this.#lent]
    assert(given.every(({ holder, retired }) => holder === undefined && !retired), 'a free block has no holder')
    assert(given.length + count <= this.#blocks, 'the pool counts all its blocks')
  }

  #isLent (block: Block): boolean {
    return block.lentIn >= 0 && block.lentIn === this.#turn()
  }

  #unlink (block: Block): void {
    assert(block.retired, 'only retired blocks are in the list')
    block.retired = false
    if (block.older === undefined) this.#oldest = block.younger
    else block.older.younger = block.younger
    if (block.younger === undefined) this.#youngest = block.older
    else block.younger.older = block.older
    block.older = undefined
    block.younger = undefined
    this.#retired--
  }
}
