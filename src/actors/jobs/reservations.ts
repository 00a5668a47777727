/** Which jobs workers have, and until when. Deadlines are in memory alone: a new leader gives each reservation its whole time again. */
import { Heap, type HeapItem } from '../../base/collections/heap.ts'
import { NumberMap } from '../../base/collections/number-map.ts'

export interface Reservation extends HeapItem {
  readonly row: number
  readonly token: number
  /** Its worker is gone. `postponed`: the job is not to blame, and gets its attempt back. */
  abandoned: 'lost' | 'postponed' | undefined
}

const none: readonly Reservation[] = []

export class Reservations {
  readonly #byRow = new NumberMap<Reservation>()
  readonly #byToken = new NumberMap<Reservation[]>()
  /** By their deadlines, in monotonic milliseconds. */
  readonly #deadlines = new Heap<Reservation>()

  get count (): number {
    return this.#byRow.size
  }
  get next (): Reservation | undefined {
    return this.#deadlines.first
  }

  /** All of them, the next one to end first. */
  inOrder (): Iterable<Reservation> {
    return this.#deadlines.inOrder()
  }

  of (row: number): Reservation | undefined {
    return this.#byRow.get(row)
  }

  /** Those of one claim. */
  with (token: number): readonly Reservation[] {
    return this.#byToken.get(token) ?? none
  }

  /** One that goes on keeps its deadline. */
  set (row: number, id: number, token: number, deadlineMs: number): void {
    const known = this.#byRow.get(row)
    if (known?.token === token) return
    if (known !== undefined) this.end(row)
    const reservation: Reservation = { id, rank: deadlineMs, place: 0, row, token, abandoned: undefined }
    this.#byRow.set(row, reservation)
    const same = this.#byToken.get(token)
    if (same === undefined) this.#byToken.set(token, [reservation])
    else same.push(reservation)
    this.#deadlines.add(reservation)
  }

  extend (reservation: Reservation, deadlineMs: number): void {
    this.#deadlines.remove(reservation)
    reservation.rank = deadlineMs
    this.#deadlines.add(reservation)
  }

  /** The jobs of this claim are overdue from now on. */
  abandon (token: number, how: 'lost' | 'postponed'): void {
    for (const reservation of this.with(token)) {
      if (reservation.abandoned !== 'postponed') reservation.abandoned = how
      this.extend(reservation, -Infinity)
    }
  }

  /** The worker gets the jobs of this claim now: each has its whole TTR from here on. */
  restart (token: number, deadlineOf: (row: number) => number): void {
    for (const reservation of this.with(token)) {
      const deadlineMs = deadlineOf(reservation.row)
      reservation.abandoned = undefined
      if (reservation.rank < deadlineMs) this.extend(reservation, deadlineMs)
    }
  }

  end (row: number): void {
    const reservation = this.#byRow.get(row)
    if (reservation === undefined) return
    this.#byRow.delete(row)
    this.#deadlines.remove(reservation)
    const same = this.#byToken.get(reservation.token)!
    if (same.length === 1) this.#byToken.delete(reservation.token)
    else same.splice(same.indexOf(reservation), 1)
  }
}
