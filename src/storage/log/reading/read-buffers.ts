/**
 * A pool of reusable read buffers. There are four sizes per power of two (1, 1.25, 1.5 and 1.75 times), because most
 * reads want slightly more than a power of two. When the pool is exhausted, a read gets a small unpooled buffer instead
 * of waiting for one that a slow client holds.
 */
import { assert } from '../../../base/assert.ts'
import type { Passed } from './passed-batches.ts'

const classBytesMin = 16384
const smallBytes = 16384

/** The result of a read, in a buffer that may be pooled. Release it exactly once, after the last use. */
export interface ReadLease {
  /** Whole batches, the first of which contains the requested offset. They are valid until `release`. */
  readonly bytes: Uint8Array
  /** Set if the read found only batches that the client must not see. `bytes` is then empty or one abort record. */
  readonly passed?: Passed | undefined
  release(): void
}

/** Wraps bytes that are not from the buffer pool as a read result, whose `release` does nothing. */
export const unpooledLease = (bytes: Uint8Array, passed?: Passed): ReadLease => ({ bytes, passed, release: () => {} })

export interface ReadBuffer {
  readonly bytes: Uint8Array<ArrayBuffer>
  /** A view of `bytes`, so that a read needs no new one for its checksums. */
  readonly view: DataView
  /** The index of the buffer's size class; -1 if it is not pooled and is left to the garbage collector. */
  readonly sizeClass: number
}

function newBuffer (size: number, sizeClass: number): ReadBuffer {
  const bytes = new Uint8Array(size)
  return { bytes, view: new DataView(bytes.buffer), sizeClass }
}

class Lease implements ReadLease {
  readonly bytes: Uint8Array
  readonly #buffers: ReadBuffers
  #buffer: ReadBuffer | undefined

  constructor (buffers: ReadBuffers, buffer: ReadBuffer, bytes: Uint8Array) {
    this.#buffers = buffers
    this.#buffer = buffer
    this.bytes = bytes
  }

  release (): void {
    assert(this.#buffer !== undefined, 'a lease is released once')
    this.#buffers.give(this.#buffer)
    this.#buffer = undefined
  }
}

export class ReadBuffers {
  readonly #bytesMax: () => number
  readonly #free: ReadBuffer[][] = []
  #bytes = 0

  constructor (bytesMax: () => number) {
    this.#bytesMax = bytesMax
  }

  /** The total size of the pooled buffers, whether in use or free. */
  get bytes (): number {
    return this.#bytes
  }

  /**
   * Returns a buffer of at least `wanted` bytes. If memory is short and `exactly` is false, the buffer may be smaller.
   */
  take (wanted: number, exactly: boolean): ReadBuffer {
    let power = classBytesMin
    let sizeClass = 0
    for (; power * 2 < wanted; power *= 2) sizeClass += 4
    const quarters = Math.max(0, Math.ceil((wanted - power) / (power / 4)))
    sizeClass += quarters
    const size = power + quarters * power / 4
    const free = this.#free[sizeClass]?.pop()
    if (free !== undefined) return free
    const bytesMax = this.#bytesMax()
    if (this.#bytes + size > bytesMax) this.dropFree(this.#bytes + size - bytesMax)
    if (this.#bytes + size > bytesMax) {
      return newBuffer(exactly ? wanted : Math.min(wanted, smallBytes), -1)
    }
    this.#bytes += size
    return newBuffer(size, sizeClass)
  }

  lease (buffer: ReadBuffer, start: number, end: number): ReadLease {
    // Responses are counted by their bytes, so a few of them must not keep a whole buffer outside the pool alive.
    if (buffer.sizeClass < 0 && 2 * (end - start) < buffer.bytes.length) {
      return unpooledLease(buffer.bytes.slice(start, end))
    }
    return new Lease(this, buffer, buffer.bytes.subarray(start, end))
  }

  give (buffer: ReadBuffer): void {
    if (buffer.sizeClass < 0) return
    const list = this.#free[buffer.sizeClass] ??= []
    list.push(buffer)
  }

  /** Drops unused buffers, largest first, until `bytes` have been freed. */
  dropFree (bytes = Infinity): void {
    for (let sizeClass = this.#free.length - 1; sizeClass >= 0; sizeClass--) {
      for (let free = this.#free[sizeClass]?.pop(); free !== undefined; free = this.#free[sizeClass]!.pop()) {
        this.#bytes -= free.bytes.length
        bytes -= free.bytes.length
        if (bytes <= 0) return
      }
    }
  }
}
