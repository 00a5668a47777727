/**
 * Caches the bodies of the newest jobs back to back in a few large buffers (pieces), so that a body needs no object of
 * its own. The oldest piece is evicted first, and a piece is also freed when all its jobs have ended.
 */
import { assert } from '../../../../base/assert.ts'
import type { BufferPool } from '../../buffer-pool.ts'

interface Piece {
  readonly memory: Uint8Array
  /** The id of the first job. The other ids are consecutive. */
  readonly firstId: number
  /** For each job, the position in `memory` at which its body ends. */
  readonly ends: number[]
  readonly createdTimes: number[]
  /** The number of unfinished jobs whose bodies are in this buffer. */
  count: number
}

/** The most bodies per buffer. Empty bodies never fill a buffer, so `ends` could otherwise grow forever. */
const pieceJobsMax = 8192

export class NewestBodies {
  readonly #bytesMax: number
  readonly #pieceBytes: number
  readonly #isMemoryShort: () => boolean
  readonly #pool: BufferPool | undefined
  /** The buffers, oldest first. New bodies go into the last one. */
  #pieces: Piece[] = []
  #bytes = 0

  /** @param pieceBytes the size of each of the cache's buffers; a larger body gets a buffer of its own */
  constructor (bytesMax: number, pieceBytes: number, isMemoryShort = () => false, pool?: BufferPool) {
    this.#pool = pool
    this.#isMemoryShort = isMemoryShort
    this.#bytesMax = bytesMax
    this.#pieceBytes = pieceBytes
  }

  /** @param id  must be higher than all earlier ids */
  add (id: number, body: Uint8Array, createdMs = 0): void {
    let piece = this.#pieces.at(-1)
    if (piece === undefined || !takes(piece, id, body.length)) piece = this.#begin(id, body.length)
    const start = endOf(piece)
    piece.memory.set(body, start)
    piece.ends.push(start + body.length)
    piece.createdTimes.push(createdMs)
    piece.count++
  }

  /** Returns the body, or undefined if it is not cached. It is not overwritten until the pool gets it back. */
  get (id: number): Uint8Array | undefined {
    const piece = this.#find(id)
    if (piece === undefined) return undefined
    const index = id - piece.firstId
    const body = piece.memory.subarray(index === 0 ? 0 : piece.ends[index - 1]!, piece.ends[index]!)
    return this.#pool?.hold(body) ?? body
  }

  /** Returns the time that was given with a cached body. */
  createdMsOf (id: number): number {
    const piece = this.#find(id)!
    return piece.createdTimes[id - piece.firstId]!
  }

  /** Releases the body of a job that has ended. It must be called only once per job. */
  remove (id: number): void {
    const piece = this.#find(id)
    if (piece !== undefined && --piece.count === 0 && piece !== this.#pieces.at(-1)) {
      this.#forget(this.#pieces.indexOf(piece))
    }
  }

  clear (): void {
    this.#pieces = []
    this.#bytes = 0
  }

  #find (id: number): Piece | undefined {
    const pieces = this.#pieces
    for (let i = 0; i < pieces.length; i++) {
      const piece = pieces[i]!
      if (id >= piece.firstId && id < piece.firstId + piece.ends.length) return piece
    }
    return undefined
  }

  #begin (firstId: number, bodyBytes: number): Piece {
    const bytes = Math.max(this.#pieceBytes, bodyBytes)
    if (this.#pieces.at(-1)?.count === 0) this.#forget(this.#pieces.length - 1)
    const bytesMax = this.#isMemoryShort() ? this.#bytesMax / 8 : this.#bytesMax
    while (this.#pieces.length > 0 && this.#bytes + bytes > bytesMax) this.#forget(0)
    const memory = this.#pool?.take(bytes) ?? new Uint8Array(bytes)
    const piece: Piece = { memory, firstId, ends: [], createdTimes: [], count: 0 }
    this.#pieces.push(piece)
    this.#bytes += bytes
    return piece
  }

  #forget (index: number): void {
    const [piece] = this.#pieces.splice(index, 1)
    this.#bytes -= piece!.memory.length
    this.#pool?.give(piece!.memory)
  }

  checkInvariants (): void {
    const pieces = this.#pieces
    assert(this.#bytes === pieces.reduce((sum, { memory }) => sum + memory.length, 0), 'the size covers all pieces')
    assert(this.#bytes <= this.#bytesMax || pieces.length === 1, 'only a single large body exceeds the budget')
    for (const [i, { firstId, ends, count }] of pieces.entries()) {
      const next = pieces[i + 1]
      assert(count >= Number(next !== undefined) && count <= ends.length, 'only the last piece may have no jobs')
      assert(firstId + ends.length <= (next?.firstId ?? Infinity), 'the ids of the pieces ascend')
    }
  }
}

function takes (piece: Piece, id: number, bodyBytes: number): boolean {
  const { firstId, ends, memory } = piece
  return id === firstId + ends.length && ends.length < pieceJobsMax && endOf(piece) + bodyBytes <= memory.length
}

const endOf = ({ ends }: Piece): number => ends.length === 0 ? 0 : ends[ends.length - 1]!
