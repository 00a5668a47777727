/**
 * Splits the byte stream of one client or peer connection into frames: a big-endian int32 length, then that many bytes.
 *
 * The cutter avoids copies. All connections of a thread read into one shared buffer, and frames are handled in place. A
 * frame that does not end within a read moves to a buffer from the pool, into which the socket then reads directly.
 *
 * ```
 *  socket --read--> [ shared read buffer | frame | frame | partial frame ]
 *                                                          | copied once
 *                                                          v
 *         --read-----------------------------> [ partial frame ........... ]  from the frame pool
 * ```
 * When the pool is exhausted, the connection waits with a copy of the bytes received so far. It holds no pool memory
 * meanwhile, so waiting connections cannot deadlock each other.
 */
import { bufferOf } from '../base/buffers.ts'
import type { FrameMemory, Upload } from './frame-pool.ts'

const lengthBytes = 4
/**
 * A partial frame smaller than this is kept outside the pool, so that connections that send only a length or a header
 * take no memory from others. All pool buffers are larger, so a buffer's size shows whether it came from the pool.
 */
const stubBytes = 512
/** A frame's buffer is at most this many times the bytes received so far, so a false length wastes little memory. */
const advanceFactorMax = 32
/** Once this much of a frame has arrived, its length is believed. No smaller part gets a buffer only to outgrow it. */
const believedBytes = 256 * 1024

/**
 * The owner's verdict on a frame. After `later`, the cutter keeps the frame and all following bytes until
 * {@link FrameCutter.offerAgain}. After `enough`, it delivers no more frames.
 */
export type FrameResult = 'taken' | 'later' | 'enough'

export interface CutterOwner {
  /** Handles a whole frame, `bytes[start..end)` without its length. The bytes are valid until this returns. */
  frame(bytes: Uint8Array, start: number, end: number): FrameResult
  /** Called when a frame declares an invalid length. `bytes` is valid only until this returns. No calls follow. */
  invalidLength(size: number, bytes: Uint8Array, start: number, end: number): void
  /** Called when there is no memory for a frame, or the pool needs it for others. No calls follow. */
  starved(reason?: string): void
  /** Called when the cutter has got the memory that it waited for, so that reading can resume. */
  resume(): void
}

export interface CutterOptions {
  /** The read buffer that all connections of the thread share. */
  readonly shared: Uint8Array
  readonly pool: FrameMemory
  readonly owner: CutterOwner
  /** The minimum frame size, without the length prefix. */
  readonly frameBytesMin: number
  readonly frameBytesMax: number
  readonly trustsLengths: boolean
}

export class FrameCutter implements Upload {
  /** The maximum frame size, without the length prefix. */
  frameBytesMax: number
  /**
   * Whether a frame gets its whole buffer before all of it has arrived, so that it is not copied again. Otherwise the
   * buffer grows only as bytes arrive.
   */
  trustsLengths: boolean
  readonly #frameBytesMin: number
  readonly #shared: Uint8Array
  readonly #pool: FrameMemory
  readonly #owner: CutterOwner
  /** The frame being assembled, including its length; undefined while reads go to the shared buffer. */
  #assembly: Uint8Array | undefined
  #filled = 0
  /** The size of the whole frame, including its length; 0 while the length itself is incomplete. */
  #frameBytes = 0
  /** Whether the owner has postponed a frame. That frame and all later bytes are in `#assembly` from `#stalledAt`. */
  #stalled = false
  #stalledAt = 0
  /** Holds a partial frame until the buffer pool has memory for it. The socket is not read in the meantime. */
  #unpooled: Uint8Array | undefined
  #ended = false

  constructor ({ shared, pool, owner, frameBytesMin, frameBytesMax, trustsLengths }: CutterOptions) {
    this.#shared = shared
    this.#pool = pool
    this.#owner = owner
    this.#frameBytesMin = frameBytesMin
    this.frameBytesMax = frameBytesMax
    this.trustsLengths = trustsLengths
  }

  /** The buffer for the next read. */
  get buffer (): Uint8Array {
    const assembly = this.#assembly
    if (assembly === undefined || this.#stalled) return this.#shared
    return assembly.subarray(
      this.#filled,
      this.#frameBytes === 0 ? assembly.length : Math.min(this.#frameBytes, assembly.length)
    )
  }

  /** Whether reading must pause, because the cutter waits for its owner or for memory. */
  get waits (): boolean {
    return this.#stalled || this.#unpooled !== undefined
  }

  /** Whether a frame waits for the owner to accept it. */
  get stalled (): boolean {
    return this.#stalled
  }

  /** The number of bytes received of the current partial frame; 0 if there is none, or if the cutter is waiting. */
  get begunBytes (): number {
    return this.#assembly === undefined || this.#stalled ? 0 : this.#filled
  }

  /** The number of bytes that the current partial frame lacks, and for which its buffer has room. */
  get dueBytes (): number {
    if (this.begunBytes < lengthBytes) return 0
    return Math.min(this.#frameBytes, this.#assembly!.length) - this.#filled
  }

  /** Returns a copy of the bytes that the owner has not accepted yet. They begin with the length of a frame. */
  copyUnread (): Uint8Array {
    const start = this.#stalled ? this.#stalledAt : 0
    return new Uint8Array(this.#unpooled ?? this.#assembly?.subarray(start, this.#filled) ?? [])
  }

  /**
   * Processes a read and delivers the complete frames.
   * @param buffer  the buffer that {@link buffer} returned, possibly before a pause
   * @returns false if reading must pause
   */
  take (count: number, buffer: Uint8Array): boolean {
    if (this.#ended) return false
    const assembly = this.#assembly
    this.#assembly = undefined
    if (assembly === undefined) {
      this.#cut(buffer, 0, count, false)
    } else if (buffer !== this.#shared || this.#filled + count <= assembly.length) {
      // The first read after a pause still goes to the shared buffer, although the frame now has a buffer of its own.
      if (buffer === this.#shared) assembly.set(buffer.subarray(0, count), this.#filled)
      this.#cut(assembly, 0, this.#filled + count, true)
      if (this.#assembly !== assembly) this.#release(assembly)
    } else {
      const joined = new Uint8Array(this.#filled + count)
      joined.set(assembly.subarray(0, this.#filled))
      joined.set(buffer.subarray(0, count), this.#filled)
      this.#release(assembly)
      this.#cut(joined, 0, joined.length, false)
    }
    return !this.#ended && !this.waits
  }

  /**
   * Offers the deferred frame to the owner again, if there is one, and then the frames after it.
   * @returns a buffer that the caller must return to the pool once the accepted frames are no longer in use
   */
  offerAgain (): Uint8Array | undefined {
    if (!this.#stalled || this.#unpooled !== undefined) return undefined
    const assembly = this.#assembly!
    this.#stalled = false
    this.#assembly = undefined
    this.#cut(assembly, this.#stalledAt, this.#filled, true)
    return this.#assembly === assembly || assembly.length === stubBytes ? undefined : assembly
  }

  /** Releases all memory. Later input is ignored. */
  close (): void {
    this.#ended = true
    this.#pool.leave(this)
    this.#unpooled = undefined
    const assembly = this.#assembly
    this.#assembly = undefined
    if (assembly !== undefined) this.#release(assembly)
  }

  arrivedIn (buffer: Uint8Array): number | undefined {
    return buffer === this.#assembly && !this.#stalled ? this.#filled : undefined
  }

  get isPipelined (): boolean {
    if (!this.#stalled || this.#assembly === undefined) return false
    return this.#stalledAt + lengthBytes + bufferOf(this.#assembly).readInt32BE(this.#stalledAt) < this.#filled
  }

  evict (reason?: string): void {
    this.#ended = true
    this.#owner.starved(reason)
  }

  memoryFree (): void {
    const unpooled = this.#unpooled!
    this.#unpooled = undefined
    this.#keep(unpooled, 0, unpooled.length, this.#frameBytes, false)
    if (!this.#ended && this.#unpooled === undefined) this.#owner.resume()
  }

  /**
   * Delivers the complete frames in `bytes[start..end)`, and keeps any partial frame for the next read. That needs no
   * copy if `bytes` is a buffer from the pool (`pooled`) and is large enough.
   */
  #cut (bytes: Uint8Array, start: number, end: number, pooled: boolean): void {
    while (end - start >= lengthBytes) {
      const size = (bytes[start]! << 24) | (bytes[start + 1]! << 16) | (bytes[start + 2]! << 8) | bytes[start + 3]!
      if (size < this.#frameBytesMin || size > this.frameBytesMax) {
        this.#ended = true
        this.#owner.invalidLength(size, bytes, start, end)
        return
      }
      const next = start + lengthBytes + size
      if (next > end) {
        this.#keep(bytes, start, end, next - start, pooled)
        return
      }
      const result = this.#owner.frame(bytes, start + lengthBytes, next)
      if (result === 'later') {
        this.#stall(bytes, start, end, pooled)
        return
      }
      if (result === 'enough') {
        this.#ended = true
        return
      }
      start = next
    }
    if (start < end) this.#keep(bytes, start, end, 0, pooled)
  }

  /**
   * Keeps the frames that the owner cannot accept yet. If they are already in a pool buffer they stay in place, because
   * with many clients waiting they would otherwise be copied again and again.
   */
  #stall (bytes: Uint8Array, start: number, end: number, pooled: boolean): void {
    this.#stalled = true
    if (pooled) {
      this.#assembly = bytes
      this.#stalledAt = start
      this.#filled = end
    } else {
      this.#stalledAt = 0
      this.#keep(bytes, start, end, end - start, false)
    }
  }

  /** Copies the partial frame `bytes[start..end)` to a buffer of its own, which later reads then fill. */
  #keep (bytes: Uint8Array, start: number, end: number, frameBytes: number, pooled: boolean): void {
    const kept = end - start
    const wanted = this.#wantedBytes(kept, frameBytes)
    this.#frameBytes = frameBytes
    this.#filled = kept
    if (pooled && start === 0 && bytes.length >= wanted) {
      this.#assembly = bytes
      return
    }
    const assembly = wanted <= stubBytes && !this.#stalled
      ? new Uint8Array(stubBytes)
      : this.#pool.acquire(wanted, this)
    if (assembly === undefined) return this.#wait(wanted, bytes.subarray(start, end))
    assembly.set(bytes.subarray(start, end))
    this.#assembly = assembly
  }

  #wait (wantedBytes: number, kept: Uint8Array): void {
    if (this.#pool.wait(this, wantedBytes, kept.length)) this.#unpooled = kept.slice()
    else this.evict()
  }

  /** Returns the size of the buffer for a frame of which `kept` bytes have arrived. */
  #wantedBytes (kept: number, frameBytes: number): number {
    if (kept < stubBytes || !this.trustsLengths) return kept + 1
    const isBelieved = kept >= believedBytes || frameBytes <= kept * advanceFactorMax
    return Math.max(kept + 1, isBelieved ? frameBytes : Math.min(believedBytes, kept * advanceFactorMax))
  }

  #release (assembly: Uint8Array): void {
    if (assembly.length > stubBytes) this.#pool.release(assembly)
  }
}
