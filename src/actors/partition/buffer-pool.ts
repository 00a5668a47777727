/**
 * Reuses the buffers of share groups and of job bodies. V8 answers a stream of large new buffers with full garbage
 * collections, which took a third of the broker's time. A buffer that is never returned is simply collected.
 */
import { assert } from '../../base/assert.ts'
const pooledBytesMin = 4096
const freeBytesMax = 8 << 20

export class BufferPool {
  /** The free buffers by size. */
  readonly #free = new Map<number, ArrayBufferLike[]>()
  readonly #returned: ArrayBufferLike[] = []
  /** The number of holders of each lent buffer. */
  readonly #lent = new WeakMap<ArrayBufferLike, number>()
  #bytes = 0
  #now = 0

  /** Returns uninitialized bytes at the start of a buffer of their own. */
  take (length: number): Uint8Array {
    if (length < pooledBytesMin) return new Uint8Array(length)
    // There are four sizes for each power of two.
    const step = 1 << (29 - Math.clz32(length))
    const size = Math.ceil(length / step) * step
    let buffer = this.#free.get(size)?.pop()
    if (buffer === undefined) buffer = new ArrayBuffer(size)
    else this.#bytes -= size
    this.#lent.set(buffer, 1)
    return new Uint8Array(buffer, 0, length)
  }

  copy (bytes: Uint8Array): Uint8Array {
    const copy = this.take(bytes.length)
    copy.set(bytes)
    return copy
  }

  /** Keeps a part of a lent buffer intact until that part, too, is given back. One below 4 KiB keeps it for good. */
  hold (part: Uint8Array): Uint8Array {
    const holders = this.#lent.get(part.buffer)
    if (holders !== undefined) this.#lent.set(part.buffer, holders + 1)
    return part
  }

  /** Returns bytes to the pool. They stay intact for this event loop turn, in which a message may still carry them. */
  give (bytes: Uint8Array): void {
    const holders = bytes.length < pooledBytesMin ? undefined : this.#lent.get(bytes.buffer)
    if (holders === undefined) return
    this.#lent.set(bytes.buffer, holders - 1)
    if (holders > 1) return
    this.#lent.delete(bytes.buffer)
    const size = bytes.buffer.byteLength
    if (size > freeBytesMax) return
    // A full pool probably holds sizes that are no longer needed.
    if (this.#bytes + size > freeBytesMax) this.clear()
    this.#bytes += size
    this.#returned.push(bytes.buffer)
  }

  /** Frees the buffers that were returned in earlier turns. Call it before the turn's first use of the pool's bytes. */
  beginTurn (now: number): void {
    if (now === this.#now) return
    this.#now = now
    for (let buffer; (buffer = this.#returned.pop()) !== undefined;) {
      const free = this.#free.get(buffer.byteLength)
      if (free === undefined) this.#free.set(buffer.byteLength, [buffer])
      else free.push(buffer)
    }
  }

  clear (): void {
    this.#free.clear()
    this.#returned.length = this.#bytes = 0
  }

  checkInvariants (): void {
    const buffers = [...this.#free.values(), this.#returned].flat()
    const isUnused = new Set(buffers).size === buffers.length && !buffers.some(buffer => this.#lent.has(buffer))
    assert(isUnused, 'a buffer is either lent or in the pool, and only once')
    const bytes = buffers.reduce((sum, buffer) => sum + buffer.byteLength, 0)
    assert(this.#bytes === bytes && bytes <= freeBytesMax, 'the pool counts its bytes, and keeps to its limit')
  }
}
