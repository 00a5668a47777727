/**
 * The jobs that a client has reserved, each with the token that ends the reservation. Only the leader decides whether a
 * reservation still holds. One that has expired by the local clock is kept for a while, because a new leader gives each
 * job its full time to run (TTR) again.
 */
import { NumberMap } from '../../base/collections/number-map.ts'

/** During the last second of a job's TTR, its worker gets `DEADLINE_SOON` instead of waiting for another job. */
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
  /** No running reservation expires before this time. It is a lower bound, so the first expiry may be later. */
  #soonestMs = Infinity
  #sweepSize = sweepSizeMin

  add (id: number, token: number, ttrMs: number, now: number): void {
    if (this.#byId.size >= this.#sweepSize) this.#sweep(now)
    this.#byId.set(id, { id, token, ttrMs, endsMs: now + ttrMs })
    this.#soonestMs = Math.min(this.#soonestMs, now + ttrMs)
  }

  get count (): number {
    return this.#byId.size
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

  /** Tracks a reservation again after a request to end it had an unknown outcome, since it may still be valid. */
  restore (reservation: Reservation): void {
    this.#byId.set(reservation.id, reservation)
    this.#soonestMs = Math.min(this.#soonestMs, reservation.endsMs)
  }

  tokens (): number[] {
    return this.#byId.values().map(({ token }) => token)
  }

  /** Returns the time until one of the client's reservations is about to expire; 0 or less if one already is. */
  waitMs (now: number): number {
    if (this.#byId.size === 0) this.#soonestMs = Infinity
    // `#soonestMs` may be earlier than the real next expiry. Finding that means scanning all reservations, so do it
    // only when `#soonestMs` is near.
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
