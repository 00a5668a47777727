/**
 * The unsent frames of one connection. They are packed into reusable chunks, which are written at the end of the event
 * loop turn. The queue is bounded: above the limit frames are dropped, and Raft resends them.
 *
 * ```
 *  filling    | frame | frame | frame ...      |     one chunk; a frame that does not fit closes it and begins the next
 *  full       | frame | large frame      |           written by the next flush
 *  leaving    | frame | frame |                      written, but not yet accepted by the kernel; oldest first
 * ```
 * While a write is outstanding, the chunk being filled is held back until it is full or the write completes. A slow
 * peer would otherwise hold many chunks with a few bytes in each. Large and small frames have separate limits, so that
 * a backlog of batches leaves capacity for heartbeats and votes. Frames stay in order, because a heartbeat refers to
 * what was sent before it.
 */
import { assert } from '../../base/assert.ts'
import type { FramePool } from '../frame-pool.ts'
import type { FrameConnection } from './transport.ts'

/** Frames up to this size have their own limit in the queue, so that batches cannot crowd out heartbeats and votes. */
const smallFrameBytesMax = 4 * 1024

export interface SendLimits {
  /** The limit for unsent large frames. A frame above the limit is accepted when no other large frame is unsent. */
  readonly unsentBytesMax: number
  /** The separate limit for unsent small frames, such as heartbeats and votes. */
  readonly reserveBytes: number
}

export interface Chunk {
  readonly bytes: Uint8Array
  readonly view: DataView
  /** The exclusive end of the written bytes. */
  filled: number
  /** How many of the `filled` bytes belong to frames of up to `smallFrameBytesMax`, which have their own limit. */
  smallBytes: number
  frames: number
}

export class SendQueue {
  readonly #pool: FramePool
  readonly #limits: SendLimits
  readonly #chunkBytes: number
  #filling: Chunk | undefined
  #full: Chunk[] = []
  /** The chunks of each write that the kernel has not accepted yet. */
  readonly #leaving: Chunk[][] = []
  #smallBytes = 0
  #largeBytes = 0
  #frames = 0

  /** @param chunkBytes  the size of a chunk, a power of two of at least 4 KiB */
  constructor (pool: FramePool, limits: SendLimits, chunkBytes: number) {
    this.#pool = pool
    this.#limits = limits
    this.#chunkBytes = chunkBytes
  }

  get unsentBytes (): number {
    return this.#smallBytes + this.#largeBytes
  }
  get unsentFrames (): number {
    return this.#frames
  }

  /**
   * Reserves space for one frame of exactly `bytes`. The caller writes it into the returned chunk at `filled - bytes`.
   * @returns undefined if the queue is full and the frame must be dropped
   */
  add (bytes: number): Chunk | undefined {
    const small = bytes <= smallFrameBytesMax
    if (
      small
        ? this.#smallBytes + bytes > this.#limits.reserveBytes
        : this.#largeBytes > 0 && this.#largeBytes + bytes > this.#limits.unsentBytesMax
    ) return undefined
    const chunk = this.#chunkFor(bytes)
    if (chunk === undefined) return undefined
    chunk.filled += bytes
    chunk.frames++
    this.#frames++
    if (small) {
      chunk.smallBytes += bytes
      this.#smallBytes += bytes
    } else {
      this.#largeBytes += bytes
    }
    return chunk
  }

  /** Writes the queued chunks to the connection. @returns the number of bytes written */
  flush (connection: FrameConnection): number {
    const filling = this.#filling
    if (filling !== undefined && filling.filled > 0 && this.#leaving.length === 0) {
      this.#full.push(filling)
      this.#filling = undefined
    }
    const chunks = this.#full
    if (chunks.length === 0) return 0
    this.#full = []
    let bytes = 0
    for (const chunk of chunks) bytes += chunk.filled
    if (connection.write(chunks.map(({ bytes, filled }) => bytes.subarray(0, filled)))) this.#free(chunks)
    else this.#leaving.push(chunks)
    return bytes
  }

  /** Called when the kernel has accepted the oldest outstanding write. */
  taken (): void {
    const chunks = this.#leaving.shift()
    assert(chunks !== undefined, 'a completed write was outstanding')
    this.#free(chunks)
  }

  /** Returns all memory to the pool. The connection must no longer hold any of it. */
  close (): void {
    for (const chunks of this.#leaving) this.#free(chunks)
    this.#leaving.length = 0
    this.#free(this.#full)
    this.#full = []
    if (this.#filling !== undefined) this.#pool.release(this.#filling.bytes)
    this.#filling = undefined
    this.#smallBytes = this.#largeBytes = this.#frames = 0
  }

  #chunkFor (bytes: number): Chunk | undefined {
    const filling = this.#filling
    if (filling !== undefined && filling.bytes.length - filling.filled >= bytes) return filling
    const memory = this.#pool.acquire(Math.max(bytes, this.#chunkBytes))
    if (memory === undefined) return undefined
    if (filling !== undefined) {
      if (filling.filled > 0) this.#full.push(filling)
      else this.#pool.release(filling.bytes)
    }
    this.#filling = {
      bytes: memory,
      view: new DataView(memory.buffer, memory.byteOffset, memory.byteLength),
      filled: 0,
      smallBytes: 0,
      frames: 0
    }
    return this.#filling
  }

  /** Frees chunks that were sent, and keeps one of them for the next frames. */
  #free (chunks: readonly Chunk[]): void {
    for (const chunk of chunks) {
      this.#smallBytes -= chunk.smallBytes
      this.#largeBytes -= chunk.filled - chunk.smallBytes
      this.#frames -= chunk.frames
      if (this.#filling === undefined && chunk.bytes.length === this.#chunkBytes) {
        chunk.filled = chunk.smallBytes = chunk.frames = 0
        this.#filling = chunk
      } else {
        this.#pool.release(chunk.bytes)
      }
    }
  }
}
