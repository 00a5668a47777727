/**
 * The bodies of the newest jobs, one behind the other in a few large pieces of memory: so a body costs no object of its own. The oldest piece is
 * forgotten first, and any piece whose jobs are all gone.
 */
interface Piece {
  readonly memory: Uint8Array
  /** Of the first job; the others follow without a gap. */
  readonly firstId: number
  /** Where the body of each job ends. */
  readonly ends: number[]
  /** Jobs that are not gone. */
  count: number
}

/** Empty bodies never fill a piece, and each takes a place in its `ends`. */
const pieceJobsMax = 8192

export class NewestBodies {
  readonly #bytesMax: number
  readonly #pieceBytes: number
  /** Oldest first; the last one takes new bodies. */
  #pieces: Piece[] = []
  #bytes = 0

  /** @param pieceBytes  a larger body has a piece of its own */
  constructor (bytesMax: number, pieceBytes: number) {
    this.#bytesMax = bytesMax
    this.#pieceBytes = pieceBytes
  }

  /** @param id  above those of all jobs before it */
  add (id: number, body: Uint8Array): void {
    let piece = this.#pieces.at(-1)
    if (piece === undefined || !takes(piece, id, body.length)) piece = this.#begin(id, body.length)
    const start = endOf(piece)
    piece.memory.set(body, start)
    piece.ends.push(start + body.length)
    piece.count++
  }

  /** Returns undefined for a job that is forgotten. What it returns stays as it is for as long as somebody holds it. */
  get (id: number): Uint8Array | undefined {
    const piece = this.#find(id)
    if (piece === undefined) return undefined
    const index = id - piece.firstId
    return piece.memory.subarray(index === 0 ? 0 : piece.ends[index - 1]!, piece.ends[index]!)
  }

  /** The job is gone. Called once. */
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
    while (this.#pieces.length > 0 && this.#bytes + bytes > this.#bytesMax) this.#forget(0)
    const piece: Piece = { memory: new Uint8Array(bytes), firstId, ends: [], count: 0 }
    this.#pieces.push(piece)
    this.#bytes += bytes
    return piece
  }

  #forget (index: number): void {
    const [piece] = this.#pieces.splice(index, 1)
    this.#bytes -= piece!.memory.length
  }
}

function takes (piece: Piece, id: number, bodyBytes: number): boolean {
  const { firstId, ends, memory } = piece
  return id === firstId + ends.length && ends.length < pieceJobsMax && endOf(piece) + bodyBytes <= memory.length
}

const endOf = ({ ends }: Piece): number => ends.length === 0 ? 0 : ends[ends.length - 1]!
