/**
 * Divides up the memory in which a thread buffers partly received requests. Unauthenticated connections
 * get a separate pool, and each user gets a limited share, so that none of them can starve the others.
 */
import { type FrameMemory, FramePool, type FrameWaiter, type Upload } from '../frame-pool.ts'

/** For all connections of a thread that have not logged in. Beyond it, a connection waits. */
const unauthenticatedBytesMax = 4 * 1024 * 1024
const unauthenticatedIdleBytesMax = 64 * 1024
/** Buffers up to this size bypass the pool. A typical OAuth token fits; Go clients send theirs in several parts. */
const ownBytes = 8 * 1024

/**
 * The memory pool of connections that have not logged in. A few of them can exhaust it, so ordinary login messages get
 * small buffers outside the pool. The number of such connections bounds the total size of those buffers.
 */
class UnauthenticatedPool extends FramePool {
  override acquire (bytes: number): Uint8Array | undefined {
    return bytes <= ownBytes ? new Uint8Array(ownBytes) : super.acquire(bytes)
  }

  override release (buffer: Uint8Array): void {
    if (buffer.length > ownBytes) super.release(buffer)
  }
}

export class RequestMemory {
  readonly unauthenticated: FramePool = new UnauthenticatedPool(unauthenticatedBytesMax, unauthenticatedIdleBytesMax)
  readonly whole: FramePool
  readonly #shareBytes: number
  readonly #shares = new Map<string, { readonly pool: FramePool, connections: number }>()

  constructor (bytesMax: number) {
    this.whole = new FramePool(bytesMax)
    this.#shareBytes = bytesMax / 2
  }

  /** Returns the memory pool that a principal's connections share. Each must call {@link leave} when it is done. */
  join (principal: string): FramePool {
    const share = this.#shares.get(principal) ?? { pool: this.whole.share(this.#shareBytes), connections: 0 }
    this.#shares.set(principal, share)
    share.connections++
    return share.pool
  }

  leave (principal: string): void {
    if (--this.#shares.get(principal)!.connections === 0) this.#shares.delete(principal)
  }
}

/** The memory of one connection. A login changes its pool, possibly while it holds a buffer of the previous one. */
export class ConnectionMemory implements FrameMemory {
  pool: FramePool
  readonly #lenders = new Map<Uint8Array, FramePool>()
  #awaited: FramePool | undefined

  constructor (pool: FramePool) {
    this.pool = pool
  }

  acquire (bytes: number, upload?: Upload): Uint8Array | undefined {
    const buffer = this.pool.acquire(bytes, upload)
    if (buffer !== undefined) this.#lenders.set(buffer, this.pool)
    return buffer
  }

  release (buffer: Uint8Array): void {
    const lender = this.#lenders.get(buffer)!
    this.#lenders.delete(buffer)
    lender.release(buffer)
  }

  wait (waiter: FrameWaiter, wantedBytes: number, keptBytes: number): boolean {
    this.#awaited = this.pool
    return this.pool.wait(waiter, wantedBytes, keptBytes)
  }

  leave (waiter: FrameWaiter): void {
    this.#awaited?.leave(waiter)
  }
}
