/**
 * Lets a reservation expire although no leader stays for a whole TTR. A leader records in the log how much of the TTR
 * has passed for the reservations that it found at its election, and the next leader grants only the rest.
 *
 * - The worker touches the job or repeats its claim. The response waits until the record is cleared, and this leader
 *   writes no further one, so later touches need no entry.
 * - A record is lost with its leader. The job returns later, but never early.
 * - The brokers' clocks differ. Records are durations on a monotonic clock.
 * - The job is reserved again. The entry that reserves it clears the record.
 */
import { jobControlLevel } from '../../../base/versions.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { JobParts } from '../job-parts.ts'
import type { Reservation } from './reservations.ts'

/** The time between two rounds of records is half the leader's time in office, so a stable leader writes few. */
const intervalMsMin = 250
const recordsPerTurn = 8192

/** The change that gives a job its whole TTR under the next leader. */
export const unusedTtr = { optional: { usedTtrMs: 0 } } as const

type InheritedOptions = JobParts<
  'replica' | 'busy' | 'tables' | 'time' | 'deadlineOf' | 'featureLevel' | 'entries' | 'reservations' | 'isDiskLow'
>

export class InheritedReservations {
  readonly #options: InheritedOptions
  readonly #untouched = new Set<Reservation>()
  #round: Iterator<Reservation, undefined> | undefined
  #inheritedAt = 0
  #roundAt = 0

  constructor (options: InheritedOptions) {
    this.#options = options
  }

  /** The time until {@link processDue} has work to do. */
  get waitMs (): number {
    return this.#untouched.size === 0 ? Infinity : this.#roundAt - this.#options.time.now
  }

  /** Returns how much of the job's TTR has passed according to the log. */
  usedMs (row: number): number {
    const { optional } = this.#options.tables.rows
    return optional.has(row) ? optional.number(row, 'usedTtrMs') : 0
  }

  add (reservation: Reservation): void {
    this.#untouched.add(reservation)
    this.#inheritedAt = this.#options.time.now
    this.#roundAt = this.#inheritedAt + intervalMsMin
  }

  /**
   * Call it before a worker is promised a whole TTR. The job must have no entry in flight.
   * @returns false if the promise must wait: for the row if it is busy now, or else for a leader that can append
   */
  renew (reservation: Reservation, out: Outbox): boolean {
    const { replica, entries } = this.#options
    this.#untouched.delete(reservation)
    if (this.usedMs(reservation.row) === 0) return true
    if (replica.canAppend) entries.change(reservation.row, unusedTtr, () => {})
    out.turnEnd()
    return false
  }

  processDue (): void {
    if (this.waitMs > 0) return
    const { time, featureLevel, isDiskLow } = this.#options
    const mayWrite = featureLevel() >= jobControlLevel && !isDiskLow()
    this.#round ??= this.#untouched.values()
    for (let left = recordsPerTurn; left > 0; left--) {
      const { value: reservation } = this.#round.next()
      if (reservation === undefined) {
        this.#round = undefined
        this.#roundAt = time.now + Math.max(intervalMsMin, (time.now - this.#inheritedAt) / 2)
        return
      }
      if (this.#options.reservations.of(reservation.row) !== reservation) this.#untouched.delete(reservation)
      else if (mayWrite) this.#record(reservation)
    }
  }

  stop (): void {
    this.#untouched.clear()
    this.#round = undefined
  }

  #record ({ row, rank: deadlineMs, abandoned }: Reservation): void {
    const { busy, entries, deadlineOf } = this.#options
    const usedTtrMs = Math.floor(deadlineOf(row) - deadlineMs)
    if (busy.has(row) || abandoned !== undefined || usedTtrMs <= 0) return
    entries.change(row, { optional: { usedTtrMs } }, () => {})
  }
}
