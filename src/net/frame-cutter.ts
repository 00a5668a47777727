/**
 * Cuts the byte stream of one connection, a client's or another broker's, into frames: an int32 length, big-endian, and so many bytes.
 *
 * It copies nothing where it can. All connections of a thread read into one shared buffer, and frames are handled in place. A frame
 * that does not end within a read moves to a buffer from the pool, into which the socket then reads directly.
 *
 * ```
 *  socket --read--> [ shared read buffer | frame | frame | begin of a fr ]
 *                                                          | copied once
 *                                                          v
 *         --read-----------------------------> [ begin of a frame ........ ]  from the frame pool
 * ```
 * When the pool has no memory to lend, the connection waits with a copy of what has come, at most one read, and holds nothing of the
 * pool meanwhile: connections that wait do not wait for each other.
 */
import type { FramePool, FrameWaiter } from './frame-pool.ts'

const lengthBytes = 4
/**
 * Fewer bytes of a frame than this are kept outside the pool, so that connections that send only a length or a header
 * take no memory from others. The pool's buffers are all larger, which tells the two kinds apart.
 */
const stubBytes = 512
/** A frame gets at most this multiple of what has arrived, so a length that lies costs little. */
const advanceFactorMax = 32

/** `later`: the cutter keeps the frame and all behind it until {@link FrameCutter.offerAgain}. `enough`: it hands on nothing more. */
export type FrameResult = 'taken' | 'later' | 'enough'

export interface CutterOwner {
  /** Handles a whole frame, `bytes[start..end)` without its length. Borrowed: valid until this returns. */
  frame(bytes: Uint8Array, start: number, end: number): FrameResult
  /** `bytes[start..end)`, borrowed, begin with `size`, which is no frame's length. Called at most once; nothing follows it. */
  invalidLength(size: number, bytes: Uint8Array, start: number, end: number): void
  /** There is no memory for a frame, not even to wait for some. Called at most once; nothing follows it. */
  starved(): void
  /** The memory for which the cutter waited is there: read on. */
  resume(): void
}

export interface CutterOptions {
  /** Into which all connections of the thread read. */
  readonly shared: Uint8Array
  readonly pool: FramePool
  readonly owner: CutterOwner
  /** Smallest frame, without its length. */
  readonly frameBytesMin: number
  readonly frameBytesMax: number
  readonly claimBytesMax: number
}

export class FrameCutter implements FrameWaiter {
  /** Largest frame, without its length. */
  frameBytesMax: number
  /**
   * Most memory that a frame gets in advance, so that a usual request is not moved while it arrives. A larger frame
   * gets twice what has arrived, each time that is too little. 0: nothing in advance.
   */
  claimBytesMax: number
  readonly #frameBytesMin: number
  readonly #shared: Uint8Array
  readonly #pool: FramePool
  readonly #owner: CutterOwner
  /** The frame being put together, its length included; undefined while reads go to the shared buffer. */
  #assembly: Uint8Array | undefined
  #filled = 0
  /** Bytes of the whole frame with its length; 0 while the length itself is incomplete. */
  #frameBytes = 0
  /** The owner wants a frame later. It stands in `#assembly` at `#stalledAt`, and what came behind it follows. */
  #stalled = false
  #stalledAt = 0
  /** The begin of a frame for which there is no memory yet: a copy outside of the pool, in which nothing more is read meanwhile. */
  #apart: Uint8Array | undefined
  #ended = false

  constructor ({ shared, pool, owner, frameBytesMin, frameBytesMax, claimBytesMax }: CutterOptions) {
    this.#shared = shared
    this.#pool = pool
    this.#owner = owner
    this.#frameBytesMin = frameBytesMin
    this.frameBytesMax = frameBytesMax
    this.claimBytesMax = claimBytesMax
  }

  /** Where the next read goes. */
  get buffer (): Uint8Array {
    const assembly = this.#assembly
    if (assembly === undefined || this.#stalled) return this.#shared
    return assembly.subarray(
      this.#filled,
      this.#frameBytes === 0 ? assembly.length : Math.min(this.#frameBytes, assembly.length)
    )
  }

  /** It waits for its owner or for memory: nothing may be read meanwhile. */
  get waits (): boolean {
    return this.#stalled || this.#apart !== undefined
  }

  /** A frame waits for its owner. */
  get stalled (): boolean {
    return this.#stalled
  }

  /** What has come of a frame that is not whole yet and has a buffer; 0: there is none. */
  get begunBytes (): number {
    return this.#assembly === undefined || this.#stalled ? 0 : this.#filled
  }

  /**
   * Takes note of a read, and hands on the frames that are whole.
   * @param buffer  as {@link buffer} gave it, before a wait perhaps
   * @returns false: read nothing more, until told to
   */
  take (count: number, buffer: Uint8Array): boolean {
    if (this.#ended) return false
    const assembly = this.#assembly
    this.#assembly = undefined
    if (assembly === undefined) {
      this.#cut(buffer, 0, count, false)
    } else if (buffer !== this.#shared) {
      this.#cut(assembly, 0, this.#filled + count, true)
      if (this.#assembly !== assembly) this.#release(assembly)
    } else {
      // The first read after a wait: its buffer was chosen before the frame began to be put together. Joined by a copy.
      const joined = new Uint8Array(this.#filled + count)
      joined.set(assembly.subarray(0, this.#filled))
      joined.set(buffer.subarray(0, count), this.#filled)
      this.#release(assembly)
      this.#cut(joined, 0, joined.length, false)
    }
    return !this.#ended && !this.waits
  }

  /**
   * Offers the frame that the owner wanted later again, if there is one, and those behind it.
   * @returns memory for the caller to give back to the pool, as soon as nobody looks at the frames any more that were taken
   */
  offerAgain (): Uint8Array | undefined {
    if (!this.#stalled || this.#apart !== undefined) return undefined
    const assembly = this.#assembly!
    this.#stalled = false
    this.#assembly = undefined
    this.#cut(assembly, this.#stalledAt, this.#filled, true)
    return this.#assembly === assembly || assembly.length === stubBytes ? undefined : assembly
  }

  /** Gives all memory up: nothing more comes. */
  close (): void {
    this.#ended = true
    this.#pool.leave(this)
    this.#apart = undefined
    const assembly = this.#assembly
    this.#assembly = undefined
    if (assembly !== undefined) this.#release(assembly)
  }

  memoryFree (): void {
    const apart = this.#apart!
    this.#apart = undefined
    this.#keep(apart, 0, apart.length, this.#frameBytes, false)
    if (!this.#ended && this.#apart === undefined) this.#owner.resume()
  }

  /** Hands on the whole frames in `bytes[start..end)` and keeps the rest; in place, where `pooled` bytes suffice. */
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

  /** Keeps frames that must wait. Pooled bytes stay where they are: with many clients waiting, each would be moved again and again. */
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

  /** Moves `bytes[start..end)`, the begin of a frame, to a buffer of its own: the copy that a split frame costs. */
  #keep (bytes: Uint8Array, start: number, end: number, frameBytes: number, pooled: boolean): void {
    const kept = end - start
    const wanted = this.#wantedBytes(kept, frameBytes)
    this.#frameBytes = frameBytes
    this.#filled = kept
    if (pooled && start === 0 && bytes.length >= wanted) {
      this.#assembly = bytes
      return
    }
    const assembly = wanted <= stubBytes && !this.#stalled ? new Uint8Array(stubBytes) : this.#pool.acquire(wanted)
    if (assembly !== undefined) {
      assembly.set(bytes.subarray(start, end))
      this.#assembly = assembly
    } else if (this.#pool.wait(this, wanted, kept)) {
      this.#apart = bytes.slice(start, end)
    } else {
      this.#ended = true
      this.#owner.starved()
    }
  }

  /** Returns the size of the buffer for a frame of which `kept` bytes have arrived. */
  #wantedBytes (kept: number, frameBytes: number): number {
    if (kept < stubBytes || this.claimBytesMax === 0) return kept + 1
    const advance = Math.min(this.claimBytesMax, kept * advanceFactorMax)
    return Math.max(kept + 1, Math.min(frameBytes, Math.max(advance, kept * 2)))
  }

  #release (assembly: Uint8Array): void {
    if (assembly.length > stubBytes) this.#pool.release(assembly)
  }
}
