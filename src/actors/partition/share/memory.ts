/** Bounds what the share states of one thread use: memory for windows and cached batches, and time for scans. */
import { assert } from '../../../base/assert.ts'
import { BufferPool } from '../buffer-pool.ts'
import type { Chunk } from './chunk.ts'
import { shareLimits } from './limits.ts'
import type { ThrottleQueue } from './parking/scan-throttle.ts'
import type { Fullness } from '../../../runtime/memory-budget.ts'

interface ChunkOwner {
  /** Drops the chunk, and calls {@link ShareMemory.forget}. It may keep `keptBytesMax` of what it needs next. */
  evict(chunk: Chunk, keptBytesMax: number): void
}

/** The limits shrink by this factor on a broker that is short of memory. */
const shortageDivisor = 8
const readBytesMin = 16 * 1024

export class ShareMemory {
  windowBytes = 0
  cacheBytes = 0
  /** The open readers that have read, which share the cache. The SDK's groups also open many empty partitions. */
  readerCount = 0
  readonly buffers = new BufferPool()
  readonly scanQueue: ThrottleQueue = { endsAt: 0 }
  readonly refillQueue: ThrottleQueue = { endsAt: 0 }
  /** The least recently used chunk comes first. */
  readonly #cached = new Map<Chunk, ChunkOwner>()
  #newest: Chunk | undefined
  readonly #fullness: () => Fullness

  constructor (fullness = (): Fullness => 'room') {
    this.#fullness = fullness
  }

  /** Whether windows must stay small. */
  get isShort (): boolean {
    return this.windowBytes >= shareLimits.shortWindowBytes || this.#fullness() !== 'room'
  }

  /** Whether no further state may open. */
  get isFull (): boolean {
    return this.windowBytes >= shareLimits.windowBytesMax / (this.#fullness() === 'critical' ? shortageDivisor : 1)
  }

  /** The most that one read should take. On a full broker, most of a usual one would be evicted before its use. */
  get readBytesMax (): number {
    if (this.#fullness() === 'room') return Infinity
    return Math.max(readBytesMin, Math.floor(this.#cacheBytesMax / 2 / this.readerCount))
  }

  /** Counts a chunk as the most recently used one. It is kept whatever its size, so that its reader makes progress. */
  use (chunk: Chunk, owner: ChunkOwner): void {
    if (chunk === this.#newest) return
    this.#newest = chunk
    if (!this.#cached.delete(chunk)) this.cacheBytes += chunk.bytes
    if (this.cacheBytes > this.#cacheBytesMax) this.#evictFor(chunk)
    this.#cached.set(chunk, owner)
  }

  /** Counts what an owner keeps of an evicted chunk. */
  keep (part: Chunk, owner: ChunkOwner): void {
    this.cacheBytes += part.bytes
    this.#cached.set(part, owner)
  }

  forget (chunk: Chunk): void {
    if (chunk === this.#newest) this.#newest = undefined
    this.#cached.delete(chunk)
    this.cacheBytes -= chunk.bytes
    for (const bytes of chunk.pooled) this.buffers.give(bytes)
  }

  checkInvariants (): void {
    const bytes = this.#cached.keys().reduce((sum, chunk) => sum + chunk.bytes, 0)
    assert(this.cacheBytes === bytes, 'the size of the cache is that of its chunks')
    assert(bytes <= shareLimits.cacheBytesMax || this.#cached.size === 1, 'only a single chunk may exceed the cache')
    assert(this.#newest === undefined || this.#cached.has(this.#newest), 'the newest chunk is cached')
    this.buffers.checkInvariants()
  }

  get #cacheBytesMax (): number {
    return shareLimits.cacheBytesMax / (this.#fullness() === 'room' ? 1 : shortageDivisor)
  }

  /**
   * Fetches visit their partitions in turn, so the least recently used chunk is the one that is needed next. With more
   * readers than chunks fit, every fetch would miss. Each reader may therefore keep its share of half the cache.
   */
  #evictFor (chunk: Chunk): void {
    const halfBytes = this.#cacheBytesMax / 2
    const keptBytesMax = chunk.bytes > halfBytes ? 0 : halfBytes / this.readerCount
    for (const [oldest, owner] of this.#cached) {
      owner.evict(oldest, keptBytesMax)
      if (this.cacheBytes <= this.#cacheBytesMax) return
    }
  }
}
