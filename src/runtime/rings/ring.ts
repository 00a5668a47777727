/**
 * A single-producer, single-consumer ring of frames in a SharedArrayBuffer. All messages between reactor threads cross
 * rings.
 *
 * Threads of Node.js share only bytes. `postMessage` clones each message and has no bound, and a lock would let one
 * descheduled thread stop another. With one writer and one reader, a queue needs no lock: the producer only advances
 * the tail, and the consumer only advances the head.
 *
 * ```
 *  byte 0        128       192       256                                             256 + capacity
 *   | head ......| tail ...| wanted .| frame | frame | (free) ...          | frame | wrap |
 *     consumer     producer   both                   ^ tail & mask         ^ head & mask
 *
 *  frame:  int32 length | int32 tag | payload, padded to 8 bytes
 *  wrap:   int32 -1, the rest of the ring is unused
 *  spill:  int32 -2 | int32 tag | int32 offset | int32 length, of a payload in the producer's spill area
 * ```
 *
 * Head and tail are 32-bit byte counters that wrap around, so they are compared with `(a - b) | 0`, never with `<`.
 * Each has its own cache line and one writer. The producer publishes its tail, and the consumer its head, once per
 * batch.
 *
 * The producer sets `wanted` when it waits for space. spill-area.ts explains where large payloads go. To save RAM,
 * small frames reuse the start of the ring. Only large frames or a backlog touch the remaining pages.
 *
 * Invariant: the bytes from head to tail belong to the consumer, and all others to the producer. The producer writes a
 * frame before it publishes the tail, and the consumer is done with a frame before it publishes the head. Neither ever
 * sees a frame half written.
 *
 * Source: Lamport 1983, "Specifying concurrent program modules", for the queue; the LMAX Disruptor for batches and
 * cache lines; Seastar for a queue between each pair of cores.
 */
import { assert } from '../../base/assert.ts'
import type { Extent, SpillArea } from './spill-area.ts'

/** Two views of the same bytes, for copies and for typed fields. Offsets count from the start of `bytes`. */
export interface Memory {
  /** This must not be a Buffer: callers rely on `slice` to make a copy, and a Buffer's `slice` does not. */
  readonly bytes: Uint8Array
  readonly view: DataView
}

const headWord = 0
const tailWord = 32
const spaceWantedWord = 48
const headerBytes = 256
const frameHeaderBytes = 8
const wrapMark = -1
const spillMark = -2
/** The size of the offset and length that a frame holds in place of a payload that is stored outside the ring. */
const referenceBytes = 8
/**
 * Small frames wrap around after this many bytes, so that the rest of the ring is not touched and takes no RAM. They
 * use the rest only if the consumer lags by half this size.
 */
const warmBytes = 1 << 20
const smallFrameBytes = 32 * 1024

const ringBytesMin = 1 << 10
const ringBytesMax = 1 << 30

/**
 * Makes the shared memory of one ring.
 * @param capacity       bytes for frames, a power of two
 * @param firstSequence  where head and tail start; tests start just below 2^31 and 2^32
 */
export function createRing (capacity: number, firstSequence = 0): SharedArrayBuffer {
  assert(capacity >= ringBytesMin && capacity <= ringBytesMax, 'ring capacity out of range')
  assert((capacity & (capacity - 1)) === 0, 'ring capacity must be a power of two')
  assert(firstSequence % 8 === 0, 'a ring starts at an aligned sequence')
  const shared = new SharedArrayBuffer(headerBytes + capacity)
  const words = new Int32Array(shared)
  words[headWord] = firstSequence | 0
  words[tailWord] = firstSequence | 0
  return shared
}

/** Returns the views that codecs need, for any buffer. */
export function memoryOf (
  buffer: ArrayBufferLike,
  byteOffset = 0,
  byteLength = buffer.byteLength - byteOffset
): Memory {
  return { bytes: new Uint8Array(buffer, byteOffset, byteLength), view: new DataView(buffer, byteOffset, byteLength) }
}

/** The producer's end. Used by one thread only. */
export class RingWriter {
  /** The memory in which {@link reserve} last found space: the ring, or its overflow memory (the spill area). */
  memory: Memory
  readonly capacity: number
  /** The largest payload that always fits into an empty ring, whatever the position of its tail. */
  readonly payloadBytesMax: number
  readonly #words: Int32Array
  readonly #mask: number
  readonly #ringMemory: Memory
  readonly #spill: SpillArea | undefined
  readonly #spillMemory: Memory | undefined
  #tail: number
  #published: number
  #head: number
  #reservedIndex = -1
  #reservedBytes = 0
  #reservedExtent: Extent | undefined
  /** The payload bytes written to overflow memory instead of the ring since the last {@link publish}. */
  #spilledBytes = 0

  constructor (shared: SharedArrayBuffer, spill?: SpillArea) {
    this.#words = new Int32Array(shared)
    this.memory = this.#ringMemory = memoryOf(shared)
    this.#spill = spill
    this.#spillMemory = spill && memoryOf(spill.shared)
    this.capacity = shared.byteLength - headerBytes
    this.payloadBytesMax = this.capacity / 2 - frameHeaderBytes
    this.#mask = this.capacity - 1
    this.#tail = Atomics.load(this.#words, tailWord)
    this.#published = this.#tail
    this.#head = Atomics.load(this.#words, headWord)
  }

  /** The number of bytes that are written but not yet visible to the consumer. */
  get unpublishedBytes (): number {
    return ((this.#tail - this.#published) | 0) + this.#spilledBytes
  }

  /**
   * Reserves space for one payload and returns its offset in {@link memory}, or -1 if the ring is too full. Write
   * exactly `bytes` bytes there, then call {@link commit}. A reservation that is not committed is discarded.
   * A payload above {@link payloadBytesMax} needs space in the spill area, which even an empty ring cannot promise.
   */
  reserve (bytes: number): number {
    this.#reservedBytes = bytes
    if (this.#spill === undefined) return this.#reserveInRing(bytes)
    // Once the ring is about half full, payloads go to a shared overflow buffer (the spill area), and the ring holds
    // only small references to them. A backlog can therefore be much larger than the ring.
    const spills = bytes > referenceBytes && !this.#hasFree(2 * bytes + this.capacity / 2)
    const extent = this.#reservedExtent = spills ? this.#spill.extentFor(this, bytes) : undefined
    this.memory = extent === undefined ? this.#ringMemory : this.#spillMemory!
    if (extent === undefined) return bytes > this.payloadBytesMax ? -1 : this.#reserveInRing(bytes)
    return this.#reserveInRing(referenceBytes) < 0 ? -1 : extent.next
  }

  #reserveInRing (bytes: number): number {
    assert(bytes <= this.payloadBytesMax, 'payload larger than half the ring')
    const frameBytes = (frameHeaderBytes + bytes + 7) & ~7
    let index = this.#tail & this.#mask
    const untilEnd = this.capacity - index
    const needed = frameBytes <= untilEnd ? frameBytes : untilEnd + frameBytes
    if (!this.#hasFree(needed)) return -1
    const wrapsEarly = index >= warmBytes && frameBytes <= smallFrameBytes && this.#hasFree(untilEnd + warmBytes / 2)
    if (frameBytes > untilEnd || wrapsEarly) {
      this.#words[(headerBytes + index) >> 2] = wrapMark
      this.#tail = (this.#tail + untilEnd) | 0
      index = 0
    }
    this.#reservedIndex = index
    return headerBytes + index + frameHeaderBytes
  }

  /** Ends the frame that was reserved last. The consumer sees it after {@link publish}. */
  commit (tag: number): void {
    const index = this.#reservedIndex
    assert(index >= 0, 'commit without reserve')
    const word = (headerBytes + index) >> 2
    const bytes = this.#reservedBytes
    const extent = this.#reservedExtent
    this.#reservedIndex = -1
    this.#words[word + 1] = tag
    if (extent === undefined) {
      this.#words[word] = bytes
      this.#tail = (this.#tail + ((frameHeaderBytes + bytes + 7) & ~7)) | 0
      return
    }
    this.#words[word] = spillMark
    this.#words[word + 2] = extent.next
    this.#words[word + 3] = bytes
    extent.sequence = this.#tail = (this.#tail + frameHeaderBytes + referenceBytes) | 0
    extent.next += (bytes + 7) & ~7
    this.#spilledBytes += bytes
  }

  /** Makes all committed frames visible. Returns false when there was nothing new. */
  publish (): boolean {
    if (this.#tail === this.#published) return false
    Atomics.store(this.#words, tailWord, this.#tail)
    this.#published = this.#tail
    this.#spilledBytes = 0
    return true
  }

  /** Whether the consumer is done with all frames before `sequence`, which may be any earlier write position. */
  isReleased (sequence: number): boolean {
    this.#head = Atomics.load(this.#words, headWord)
    return (this.#tail - sequence) >>> 0 >= (this.#tail - this.#head) >>> 0
  }

  /** Whether a payload of `bytes` would fit into the ring itself now, without using overflow memory. */
  hasCapacity (bytes: number): boolean {
    const frameBytes = (frameHeaderBytes + bytes + 7) & ~7
    const untilEnd = this.capacity - (this.#tail & this.#mask)
    return this.#hasFree(frameBytes <= untilEnd ? frameBytes : untilEnd + frameBytes)
  }

  /**
   * Asks the consumer to wake this thread when it next frees space. Check {@link hasCapacity} once more afterwards,
   * because space may have been freed just before the request.
   */
  wantSpace (): void {
    Atomics.store(this.#words, spaceWantedWord, 1)
  }

  #hasFree (bytes: number): boolean {
    if (this.capacity - ((this.#tail - this.#head) | 0) >= bytes) return true
    this.#head = Atomics.load(this.#words, headWord)
    return this.capacity - ((this.#tail - this.#head) | 0) >= bytes
  }
}

/** Reads a ring, on one thread only. Each {@link next} sets `offset`, `length` and `tag` for the next frame. */
export class RingReader {
  /** The memory that holds the current frame's payload: the ring, or the producer's overflow memory (spill area). */
  memory: Memory
  readonly capacity: number
  /** Where the payload starts in {@link memory}. */
  offset = 0
  /** The size of the payload in bytes. */
  length = 0
  tag = 0
  readonly #words: Int32Array
  readonly #mask: number
  readonly #ringMemory: Memory
  readonly #spillMemory: Memory | undefined
  #head: number
  #released: number
  #tail: number
  /** The payload bytes read from overflow memory instead of the ring since the last {@link release}. */
  #spilledBytes = 0

  /** @param spill  the shared memory in which the producer puts payloads that do not fit into the ring */
  constructor (shared: SharedArrayBuffer, spill?: SharedArrayBuffer) {
    this.#words = new Int32Array(shared)
    this.memory = this.#ringMemory = memoryOf(shared)
    this.#spillMemory = spill && memoryOf(spill)
    this.capacity = shared.byteLength - headerBytes
    this.#mask = this.capacity - 1
    this.#head = Atomics.load(this.#words, headWord)
    this.#released = this.#head
    this.#tail = this.#head
  }

  /** Advances to the next published frame. Its bytes stay valid until {@link release}. */
  next (): boolean {
    if (this.#head === this.#tail) {
      this.#tail = Atomics.load(this.#words, tailWord)
      if (this.#head === this.#tail) return false
    }
    let index = this.#head & this.#mask
    let length = this.#words[(headerBytes + index) >> 2]!
    if (length === wrapMark) {
      this.#head = (this.#head + this.capacity - index) | 0
      // The ring may be empty after wrapping around, if the writer reserved space at its start but never used it.
      if (this.#head === this.#tail) return false
      index = 0
      length = this.#words[headerBytes >> 2]!
    }
    const isSpilled = length === spillMark
    if (isSpilled) length = referenceBytes
    assert(length >= 0 && index + frameHeaderBytes + length <= this.capacity, 'frame leaves the ring')
    this.tag = this.#words[(headerBytes + index + 4) >> 2]!
    this.offset = headerBytes + index + frameHeaderBytes
    this.length = length
    this.#head = (this.#head + ((frameHeaderBytes + length + 7) & ~7)) | 0
    assert(((this.#tail - this.#head) | 0) >= 0, 'frame longer than what was published')
    if (isSpilled) this.#followReference()
    else this.memory = this.#ringMemory
    return true
  }

  #followReference (): void {
    const word = this.offset >> 2
    this.memory = this.#spillMemory!
    this.offset = this.#words[word]!
    this.length = this.#words[word + 1]!
    assert(this.offset + this.length <= this.memory.bytes.length, 'payload leaves the spill area')
    this.#spilledBytes += this.length
  }

  /** Whether there is a published frame that {@link next} has not reached yet. */
  hasNext (): boolean {
    return this.#head !== this.#tail || this.#head !== Atomics.load(this.#words, tailWord)
  }

  /** The number of bytes that were read but not yet released to the producer. */
  get unreleasedBytes (): number {
    return ((this.#head - this.#released) | 0) + this.#spilledBytes
  }

  /**
   * Releases the bytes of all frames read so far to the producer. No view of them may be used afterwards.
   * @returns whether the producer asked to be woken
   */
  release (): boolean {
    if (this.#head === this.#released) return false
    Atomics.store(this.#words, headWord, this.#head)
    this.#released = this.#head
    this.#spilledBytes = 0
    return Atomics.load(this.#words, spaceWantedWord) === 1 && Atomics.exchange(this.#words, spaceWantedWord, 0) === 1
  }
}
