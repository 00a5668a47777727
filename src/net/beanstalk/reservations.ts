/**
 * The jobs that a client has reserved, each with the token that ends the reservation. The leader decides whether one still holds: a reservation
 * whose time is over by this clock is kept for a while, because a new leader gives each job its whole time again.
 */
import { NumberMap } from '../../base/collections/number-map.ts'

/** During the last second of a job's time its worker is not made to wait for another one. */
const marginMs = 1000
const overdueMsMax = 60_000
const sweepSizeMin = 64

export interface Reservation {
  readonly id: number
  readonly token: number
  readonly ttrMs: number
  endsMs: number
}

export class Reservations {
  readonly #byId = new NumberMap<Reservation>()
  /** No reservation that has not ended ends before it. */
  #soonestMs = Infinity
  #sweepSize = sweepSizeMin

  add (id: number, token: number, ttrMs: number, now: number): void {
    if (this.#byId.size >= this.#sweepSize) this.#sweep(now)
    this.#byId.set(id, { id, token, ttrMs, endsMs: now + ttrMs })
    this.#soonestMs = Math.min(this.#soonestMs, now + ttrMs)
  }

  get (id: number): Reservation | undefined {
    return this.#byId.get(id)
  }

  extend (reservation: Reservation, now: number): void {
    reservation.endsMs = now + reservation.ttrMs
  }

  remove (id: number): void {
    this.#byId.delete(id)
  }

  /** Nobody knows whether the reservation that was removed has ended. */
  restore (reservation: Reservation): void {
    this.#byId.set(reservation.id, reservation)
    this.#soonestMs = Math.min(this.#soonestMs, reservation.endsMs)
  }

  tokens (): number[] {
    return this.#byId.values().map(({ token }) => token)
  }

  /** How long the client can wait for another job before one that it has needs its attention; 0 or less: not at all. */
  waitMs (now: number): number {
    if (this.#byId.size === 0) this.#soonestMs = Infinity
    // Most often the bound is far enough away.
    else if (this.#soonestMs - marginMs <= now) {
      this.#soonestMs = Infinity
      for (const { endsMs } of this.#byId.values()) {
        if (endsMs > now) this.#soonestMs = Math.min(this.#soonestMs, endsMs)
      }
    }
    return this.#soonestMs - marginMs - now
  }

  #sweep (now: number): void {
    for (const { id, endsMs } of this.#byId.values()) if (now - endsMs > overdueMsMax) this.#byId.delete(id)
    this.#sweepSize = Math.max(sweepSizeMin, 2 * this.#byId.size)
  }
}
