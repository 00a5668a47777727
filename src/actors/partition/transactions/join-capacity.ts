/**
 * The memory for the batches that wait for their transaction coordinator, across all partitions of a thread. It is
 * limited, so that an unavailable coordinator cannot stall other producers. Its buffers are reused, because allocating
 * one for each transaction and partition makes V8 run full garbage collections all the time.
 */
import { assert } from '../../../base/assert.ts'
import { copyBytes } from '../../../base/copy-bytes.ts'

/** Further batches get NOT_ENOUGH_REPLICAS, which producers retry. */
const countMax = 1000
/** The base-2 logarithm of the smallest buffer's size. */
const sizeClassMin = 10

const sizeClassOf = (bytes: number): number => Math.max(sizeClassMin, 32 - Math.clz32(bytes - 1))

export class JoinCapacity {
  readonly #bytesMax: number
  #bytes = 0
  #count = 0
  /** The released buffers by size class. Together they have at most `bytesMax` bytes. */
  #spares: ArrayBuffer[][] = []
  #spareBytes = 0

  constructor (bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /**
   * Returns a copy of the batch that is valid until {@link release}, or undefined if there is no capacity. A single
   * batch may always wait, whatever its size.
   */
  take (batch: Uint8Array): Uint8Array | undefined {
    const bytes = batch.length
    if (this.#count > 0 && (this.#count >= countMax || this.#bytes + bytes > this.#bytesMax)) return undefined
    this.#count++
    this.#bytes += bytes
    const sizeClass = sizeClassOf(bytes)
    const spare = this.#spares[sizeClass]?.pop()
    if (spare !== undefined) this.#spareBytes -= spare.byteLength
    const copy = new Uint8Array(spare ?? new ArrayBuffer(2 ** sizeClass), 0, bytes)
    copyBytes(batch, copy, 0)
    return copy
  }

  /** Returns a buffer from {@link take} for reuse. Its bytes stay unchanged until the next {@link take}. */
  release (copy: Uint8Array): void {
    this.#count--
    this.#bytes -= copy.length
    const sizeClass = sizeClassOf(copy.length)
    if (this.#spareBytes + 2 ** sizeClass > this.#bytesMax) {
      // The pool is full. Empty it, or buffers of sizes that are no longer used would occupy it forever.
      this.#spares = []
      this.#spareBytes = 0
      return
    }
    this.#spareBytes += 2 ** sizeClass
    ;(this.#spares[sizeClass] ??= []).push(copy.buffer as ArrayBuffer)
  }

  checkInvariants (): void {
    assert(this.#count === 0 ? this.#bytes === 0 : this.#bytes > 0, 'bytes are counted only while batches wait')
    assert(
      this.#count <= 1 || (this.#count <= countMax && this.#bytes <= this.#bytesMax),
      'only a single batch may exceed the capacity'
    )
    const spareBytes = this.#spares.flat().reduce((sum, { byteLength }) => sum + byteLength, 0)
    assert(spareBytes === this.#spareBytes && spareBytes <= this.#bytesMax, 'the spare buffers are counted and bounded')
  }
}
