/**
 * A pool of buffers for requests that do not fit into one read. Buffer sizes are powers of two, and buffers are reused
 * so that the same pages stay in use.
 *
 * The pool is bounded: when `bytesMax` is lent out, further connections wait until a buffer is returned. Meanwhile they
 * keep the bytes that they have already received, up to another `bytesMax` in total. In addition, one request that
 * has received more than a MiB, or more than `bytesMax`, may wait.
 *
 * A share is a sub-pool with a lower limit and its own queue, so connections that exhaust it delay no others.
 */
import { assert } from '../base/assert.ts'

const classBytesMin = 4 * 1024
/**
 * The most bytes of idle buffers to keep for reuse. This is enough for 8 MiB requests. Discarding the buffers after
 * each such request would cause a full garbage collection.
 */
const idleBytesMaxDefault = 16 * 1024 * 1024
/**
 * How often other requests may get a buffer ahead of the one that has waited longest. After that it must be served
 * next, so that small requests cannot starve a large one.
 */
const passesMax = 1000
const oversizedBytes = 1024 * 1024

export interface FrameWaiter {
  /** Called when the pool can lend a buffer of the size that this waiter asked for. */
  memoryFree(): void
}

interface Wait {
  readonly wantedBytes: number
  readonly keptBytes: number
}

/** Counts the request bytes already received by connections that wait for a buffer, here or in a sub-pool. */
interface Kept {
  readonly bytesMax: number
  bytes: number
  /**
   * One waiting connection may already have received much of a large request. It is recorded here and left
   * out of `bytes`, because it alone would use up the limit of all connections.
   */
  oversized: FrameWaiter | undefined
}

/** The idle buffers of one size. The most recently used is last. */
interface Idle {
  readonly buffers: Uint8Array[]
  /** How many of the first buffers have not been lent since the last trim, and in the interval before that. */
  unused: number
  unusedBefore: number
}

export type FrameMemory = Pick<FramePool, 'acquire' | 'release' | 'wait' | 'leave' | 'turns'>

export class FramePool {
  readonly #bytesMax: number
  readonly #idleBytesMax: number
  readonly #idle = new Map<number, Idle>()
  /** The waiters, in arrival order. */
  readonly #waits = new Map<FrameWaiter, Wait>()
  /** The parent pool that supplies the buffers, if this is a sub-pool created by {@link share}. */
  #whole: FramePool | undefined
  #turns: FramePool | undefined
  #kept: Kept
  #idleBytes = 0
  #lentBytes = 0
  /** How many buffers went to others while the current first waiter was next in line; see {@link passesMax}. */
  #passes = 0
  #serving = false
  #again = false

  /** @param idleBytesMax  the total size of the idle buffers kept for reuse; further ones become garbage */
  constructor (bytesMax: number, idleBytesMax = idleBytesMaxDefault) {
    this.#bytesMax = bytesMax
    this.#idleBytesMax = idleBytesMax
    this.#kept = { bytesMax, bytes: 0, oversized: undefined }
  }

  /** Returns a pool that lends at most `bytesMax` of this pool's buffers at a time, or one larger buffer. */
  share (bytesMax: number): FramePool {
    const share = new FramePool(bytesMax)
    share.#whole = this
    share.#kept = this.#kept
    return share
  }

  /**
   * A pool that lends one small buffer, which stands for the turn to receive a very large frame. Such a frame may have
   * to wait for memory when much of it has arrived, and several of them could not all keep their bytes meanwhile.
   */
  get turns (): FramePool {
    if (this.#whole !== undefined) return this.#whole.turns
    this.#turns ??= new FramePool(classBytesMin)
    this.#turns.#kept = this.#kept
    return this.#turns
  }

  get lentBytes (): number {
    return this.#lentBytes
  }

  /**
   * Lends a buffer of at least `bytes`, or returns undefined while the pool is exhausted. A buffer larger than
   * `bytesMax` is lent when no other buffer is, so that a large request is delayed rather than impossible.
   */
  acquire (bytes: number): Uint8Array | undefined {
    if (!this.#mayLend(bytes)) return undefined
    const buffer = this.#whole === undefined ? this.#allocate(classBytes(bytes)) : this.#whole.acquire(bytes)
    if (buffer === undefined) return undefined
    if (this.#waits.size > 0) this.#passes++
    this.#lentBytes += buffer.length
    return buffer
  }

  #allocate (size: number): Uint8Array {
    const idle = this.#idle.get(size)
    if (idle === undefined || idle.buffers.length === 0) return new Uint8Array(Buffer.allocUnsafeSlow(size).buffer)
    const buffer = idle.buffers.pop()!
    idle.unused = Math.min(idle.unused, idle.buffers.length)
    this.#idleBytes -= size
    return buffer
  }

  /**
   * Drops the buffers that have stayed idle through two intervals between calls. With a call each second, they are
   * garbage before an idle thread collects it.
   */
  trim (): void {
    for (const [size, idle] of this.#idle) {
      const count = Math.min(idle.unused, idle.unusedBefore)
      idle.buffers.splice(0, count)
      this.#idleBytes -= count * size
      idle.unusedBefore = idle.unused - count
      idle.unused = idle.buffers.length
    }
  }

  /** Takes back a buffer from {@link acquire}. Its holder must not touch it again. */
  release (buffer: Uint8Array): void {
    const size = buffer.length
    this.#lentBytes -= size
    assert(this.#lentBytes >= 0, 'a frame buffer came back twice')
    if (this.#whole !== undefined) {
      this.#whole.release(buffer)
    } else if (this.#idleBytes + size <= this.#idleBytesMax) {
      let idle = this.#idle.get(size)
      if (idle === undefined) this.#idle.set(size, idle = { buffers: [], unused: 0, unusedBefore: 0 })
      idle.buffers.push(buffer)
      this.#idleBytes += size
    }
    this.#serve()
  }

  /**
   * Calls, in order, each waiter whose request fits. A large request that does not fit yet does not block the small
   * ones behind it.
   */
  #serve (): void {
    // A waiter's callback may release a buffer and so re-enter this method. That only makes the outer loop repeat.
    this.#again = true
    if (this.#serving) return
    this.#serving = true
    while (this.#again) {
      this.#again = false
      for (const [waiter, { wantedBytes }] of this.#waits) {
        if (!this.#hasCapacity(classBytesMin)) break
        // Once the oldest waiter has been overtaken too often, the next buffer is reserved for it. Do not wake the
        // others then: they would get no buffer and rejoin the queue, so this loop would never end.
        if (this.#isOverdue() && waiter !== this.#first()) break
        if (!this.#hasCapacity(wantedBytes)) continue
        this.#remove(waiter)
        waiter.memoryFree()
      }
    }
    this.#serving = false
  }

  /**
   * Queues `waiter`, which must not be queued yet, and calls it once when a buffer of `wantedBytes` is available.
   * {@link leave} cancels the wait.
   *
   * @param keptBytes the bytes of the request that the waiter has already received, and keeps in memory meanwhile
   * @returns false if the waiters already keep too many bytes, so that the request must be dropped
   */
  wait (waiter: FrameWaiter, wantedBytes: number, keptBytes: number): boolean {
    if (this.#whole !== undefined && this.#mayLend(wantedBytes)) return this.#whole.wait(waiter, wantedBytes, keptBytes)
    const kept = this.#kept
    const isOversized = keptBytes > Math.min(kept.bytesMax, oversizedBytes) && kept.oversized === undefined
    const counted = isOversized ? 0 : keptBytes
    if (kept.bytes + counted > kept.bytesMax) return false
    assert(!this.#waits.has(waiter), 'a connection waits for one request at a time')
    if (isOversized) kept.oversized = waiter
    kept.bytes += counted
    this.#waits.set(waiter, { wantedBytes, keptBytes: counted })
    return true
  }

  /** Removes `waiter` from the queue, if it is there, and serves the waiters that it was blocking. */
  leave (waiter: FrameWaiter): void {
    const heldUp = this.#isOverdue()
    this.#remove(waiter)
    if (heldUp && !this.#isOverdue()) this.#serve()
    this.#whole?.leave(waiter)
  }

  #remove (waiter: FrameWaiter): void {
    if (this.#first() === waiter) this.#passes = 0
    if (this.#kept.oversized === waiter) this.#kept.oversized = undefined
    this.#kept.bytes -= this.#waits.get(waiter)?.keptBytes ?? 0
    this.#waits.delete(waiter)
  }

  #first (): FrameWaiter | undefined {
    return this.#waits.size === 0 ? undefined : this.#waits.keys().next().value
  }

  #isOverdue (): boolean {
    return this.#passes >= passesMax
  }

  #mayLend (bytes: number): boolean {
    return this.#hasCapacity(bytes) && !this.#isOverdue()
  }

  #hasCapacity (bytes: number): boolean {
    return this.#lentBytes === 0 || this.#lentBytes + classBytes(bytes) <= this.#bytesMax
  }
}

function classBytes (bytes: number): number {
  let size = classBytesMin
  while (size < bytes) size *= 2
  return size
}
