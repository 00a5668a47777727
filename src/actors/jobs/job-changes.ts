/**
 * Writes the entries that change a job's state, and adjusts its counts. Statistics are updated at the commit.
 *
 * | the job is                          | attempts | crashes |
 * |---|---|---|
 * | released or buried by its worker    | kept     | kept    |
 * | postponed                           | - 1      | kept    |
 * | taken back: TTR over, worker lost   | kept     | + 1     |
 * | kicked while buried                 | 0        | 0       |
 *
 * Below the feature level {@link jobCrashesLevel}, no job is postponed and no crash is counted.
 */
import { jobCrashesLevel } from '../../base/versions.ts'
import { crashesMax, type JobColumns } from '../../pending/entries.ts'
import { RowState } from '../../pending/rows.ts'
import type { Claim } from './claims.ts'
import type { JobParts } from './job-parts.ts'
import type { FinishJob } from './messages.ts'
import { atOnce } from './new-jobs.ts'
import type { Reservation } from './reservations.ts'
import type { Tubes } from './tubes.ts'

type Change = { -readonly [Name in keyof JobColumns]?: JobColumns[Name] }

export interface JobChangesOptions extends JobParts {
  readonly tubes: () => Tubes<Claim>
}

/** Each method takes a job that has no log entry in flight, and marks it busy until the new entry is committed. */
export class JobChanges {
  readonly #options: JobChangesOptions

  constructor (options: JobChangesOptions) {
    this.#options = options
  }

  delete (row: number, token: number, committed: () => void): void {
    const { totals } = this.#options.tubes().pick(row)!
    this.#options.entries.end(row, token, () => {
      totals.deleted++
      committed()
    })
  }

  /** Releases, buries or kicks a job. */
  move (row: number, { id, to, delayMs, priority, postpone, error }: FinishJob, committed: () => void): void {
    const { rows, tubes, entries, histories, dateMs } = this.#options
    const change: Change = to === 'buried'
      ? { state: RowState.buried, due: dateMs() }
      : { state: RowState.job, due: delayMs > 0 ? dateMs() + delayMs : atOnce }
    if (priority !== -1) change.priority = priority
    const count = to === 'buried' ? 'buries' : rows().state(row) === RowState.reserved ? 'releases' : 'kicks'
    let uncounted = 0
    if (count === 'kicks') uncounted = this.#reset(row, change)
    else if (count === 'releases' && postpone === true) uncounted = this.#postpone(row, change)
    tubes().pick(row)
    entries.change(row, change, () => {
      const history = histories.of(id)
      history[count]++
      history.earlierAttempts += uncounted
      history.delayMs = delayMs
      if (error !== undefined) history.lastError = error
      committed()
    })
  }

  /** Makes a buried or delayed job ready. */
  kick (row: number, committed: () => void): void {
    const { rows, tubes, entries, histories } = this.#options
    const change: Change = { state: RowState.job, due: atOnce }
    const uncounted = this.#reset(row, change)
    tubes().pick(row)
    entries.change(row, change, () => {
      const history = histories.of(rows().id(row))
      history.kicks++
      history.earlierAttempts += uncounted
      committed()
    })
  }

  /** Makes a reserved job ready again, because its TTR has expired or its worker is gone. */
  takeBack ({ row, id, abandoned }: Reservation): void {
    const { rows, tubes, entries, histories } = this.#options
    const change: Change = { state: RowState.job, due: atOnce, token: 0 }
    let uncounted = 0
    if (abandoned === 'postponed') uncounted = this.#postpone(row, change)
    else if (this.#countsCrashes) change.crashes = Math.min(rows().jobs!.crashes(row) + 1, crashesMax)
    const { totals } = tubes().pick(row)!
    entries.change(row, change, () => {
      if (uncounted > 0) histories.of(id).earlierAttempts += uncounted
      if (abandoned !== undefined) return
      histories.of(id).timeouts++
      totals.timeouts++
    })
  }

  get #countsCrashes (): boolean {
    return this.#options.featureLevel() >= jobCrashesLevel
  }

  /** Refunds the current attempt. Returns the number of refunded attempts. */
  #postpone (row: number, change: Change): number {
    if (!this.#countsCrashes) return 0
    change.attempts = this.#options.rows().jobs!.attempts(row) - 1
    return 1
  }

  /**
   * Resets the counts of a buried job, so that it is retried like a new one. Returns the number of refunded attempts.
   */
  #reset (row: number, change: Change): number {
    const rows = this.#options.rows()
    if (rows.state(row) !== RowState.buried) return 0
    change.attempts = 0
    // `crashes` is written only if it is above 0, which proves that the cluster's feature level supports the field.
    if (rows.jobs!.crashes(row) > 0) change.crashes = 0
    return rows.jobs!.attempts(row)
  }
}
