/** Who asked for the end of this turn. The thread's network actor is told last, so that it writes what the others answer at their turn's end. */
import type { ThreadIndex } from '../base/domain/ids.ts'
import type { Cell } from './cell.ts'

export class TurnEnds {
  readonly #edge: number
  #requested: Cell[] = []
  #spare: Cell[] = []
  #edgeRequested: Cell | undefined

  /** The thread's network actor has the thread's index as its id. */
  constructor (thread: ThreadIndex) {
    this.#edge = thread
  }

  get isEmpty (): boolean {
    return this.#requested.length === 0 && this.#edgeRequested === undefined
  }

  /** Asking twice before being told is the same as asking once. */
  ask (cell: Cell): void {
    if (cell.wantsTurnEnd) return
    cell.wantsTurnEnd = true
    if (cell.self as number === this.#edge) this.#edgeRequested = cell
    else this.#requested.push(cell)
  }

  /** Tells everybody but the network actor; who asks meanwhile is told in the next round. Returns false when there is nobody. */
  tellRound (tell: (cell: Cell) => void): boolean {
    const requested = this.#requested
    if (requested.length === 0) return false
    this.#requested = this.#spare
    for (let i = 0; i < requested.length; i++) this.#tell(requested[i]!, tell)
    requested.length = 0
    this.#spare = requested
    return true
  }

  tellEdge (tell: (cell: Cell) => void): void {
    const edge = this.#edgeRequested
    this.#edgeRequested = undefined
    if (edge !== undefined) this.#tell(edge, tell)
  }

  #tell (cell: Cell, tell: (cell: Cell) => void): void {
    cell.wantsTurnEnd = false
    tell(cell)
  }
}
