/**
 * Tracks the actors that asked for a `turn-end` message at the end of this event loop turn. The thread's network actor
 * is notified last, so that it can write out the replies that the other actors send when they are notified.
 */
import { emptyList } from '../../base/collections/empty-list.ts'
import type { ThreadIndex } from '../../base/ids.ts'
import type { Cell } from './cell.ts'

export class TurnEnds {
  readonly #gateway: number
  #requested: Cell[] = []
  #spare: Cell[] = []
  #gatewayRequested: Cell | undefined

  /** @param thread the thread's index, which is also the id of its network actor */
  constructor (thread: ThreadIndex) {
    this.#gateway = thread
  }

  get isEmpty (): boolean {
    return this.#requested.length === 0 && this.#gatewayRequested === undefined
  }

  /** Registers an actor to be notified at the end of this event loop turn. Repeated calls until then count as one. */
  ask (cell: Cell): void {
    if (cell.wantsTurnEnd) return
    cell.wantsTurnEnd = true
    if (cell.self as number === this.#gateway) this.#gatewayRequested = cell
    else this.#requested.push(cell)
  }

  /**
   * Sends `turn-end` to each actor that asked for it, except the network actor. Actors that ask during this call are
   * left for the next one. Returns false if there was no actor to notify.
   */
  tellRound (tell: (cell: Cell) => void): boolean {
    const requested = this.#requested
    if (requested.length === 0) return false
    this.#requested = this.#spare
    for (let i = 0; i < requested.length; i++) this.#tell(requested[i]!, tell)
    emptyList(requested)
    this.#spare = requested
    return true
  }

  tellGateway (tell: (cell: Cell) => void): void {
    const gateway = this.#gatewayRequested
    this.#gatewayRequested = undefined
    if (gateway !== undefined) this.#tell(gateway, tell)
  }

  #tell (cell: Cell, tell: (cell: Cell) => void): void {
    cell.wantsTurnEnd = false
    tell(cell)
  }
}
