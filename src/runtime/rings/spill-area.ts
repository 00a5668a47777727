/**
 * The shared memory in which a thread puts the payloads that are too large or too many for its small rings. A ring then
 * carries only the payload's position. All outgoing rings of a thread share one area, so memory grows with the number
 * of threads and not of pairs, and a single busy pair can still use all of it.
 *
 * Only the sending thread allocates and frees. It takes the first free pages, so that the rest never become resident,
 * and learns from each ring's head which pages the receiver has finished with.
 *
 * A receiver that hangs may hold the whole area, and messages to the others then cross their rings in pieces. One that
 * is being terminated may still read, so its pages are freed only when its replacement connects.
 */

const pageBytes = 64 * 1024

/** A range of shared memory pages that is allocated to one ring buffer, for payloads that do not fit into it. */
export interface Extent {
  readonly start: number
  readonly end: number
  /** The offset of the first unused byte. */
  next: number
  /** The ring position after the last frame that uses these pages. They can be freed once the receiver gets there. */
  sequence: number
}

export interface SpillingRing {
  /** Whether the receiver has released all frames before `sequence`. */
  isReleased(sequence: number): boolean
}

export class SpillArea {
  readonly shared: SharedArrayBuffer
  readonly payloadBytesMax: number
  /** Holds 1 for each page that is allocated to a ring, and 0 for each free page. */
  readonly #taken: Uint8Array
  /** The page ranges that are allocated to each ring, oldest first. */
  readonly #extents = new Map<SpillingRing, Extent[]>()

  constructor (shared: SharedArrayBuffer) {
    this.shared = shared
    this.payloadBytesMax = shared.byteLength / 8
    this.#taken = new Uint8Array(Math.floor(shared.byteLength / pageBytes))
  }

  /**
   * Finds or allocates pages for `ring` with `bytes` free, or returns undefined if the area is too full. The space is
   * not reserved: to use it, the caller must advance the result's `next` and `sequence` before calling this again.
   */
  extentFor (ring: SpillingRing, bytes: number): Extent | undefined {
    const last = this.#extents.get(ring)?.at(-1)
    if (last !== undefined && last.next + bytes <= last.end) return last
    this.#reclaim(ring)
    const pages = Math.ceil(bytes / pageBytes)
    const first = this.#findFree(pages)
    if (first < 0) return undefined
    this.#taken.fill(1, first, first + pages)
    const start = first * pageBytes
    const extent = { start, end: start + pages * pageBytes, next: start, sequence: 0 }
    if (this.#extents.get(ring)?.push(extent) === undefined) this.#extents.set(ring, [extent])
    return extent
  }

  /** Frees all pages of a ring. Wait until its receiving thread has exited: a hung thread might still read them. */
  forget (ring: SpillingRing): void {
    for (const extent of this.#extents.get(ring) ?? []) this.#free(extent)
    this.#extents.delete(ring)
  }

  /** Frees the pages that have been read. The given ring is about to allocate, so its list is kept even if empty. */
  #reclaim (active: SpillingRing): void {
    for (const [ring, extents] of this.#extents) {
      while (extents.length > 0 && ring.isReleased(extents[0]!.sequence)) this.#free(extents.shift()!)
      if (extents.length === 0 && ring !== active) this.#extents.delete(ring)
    }
  }

  #free ({ start, end }: Extent): void {
    this.#taken.fill(0, start / pageBytes, end / pageBytes)
  }

  /** Returns the first of `pages` consecutive free pages, or -1. */
  #findFree (pages: number): number {
    const taken = this.#taken
    for (let page = 0, free = 0; page < taken.length; page++) {
      free = taken[page] === 0 ? free + 1 : 0
      if (free === pages) return page + 1 - pages
    }
    return -1
  }
}
