/**
 * Spreads a cancellation through its flow, one entry for each job. The cancelled rows stay until their neighbours have
 * finished, so a new leader finds the same doomed jobs and continues.
 */
import { RowState } from '../../pending/rows.ts'
import type { JobChanges } from './job-changes.ts'
import type { JobParts } from './job-parts.ts'

const cancelsPerTurn = 4096

export interface CancellationsOptions extends JobParts {
  readonly changes: JobChanges
}

export class Cancellations {
  readonly #options: CancellationsOptions
  /** The ids of the doomed jobs. Each is added again whenever it is placed. */
  readonly #doomed = new Set<number>()

  constructor (options: CancellationsOptions) {
    this.#options = options
  }

  /** Whether {@link processDue} has work to do. */
  get isDue (): boolean {
    return this.#doomed.size > 0
  }

  /** Called when an unreserved, unfinished job was placed. A reserved job is left to its worker. */
  placed (row: number): void {
    const flows = this.#options.flows()
    if (flows.has(row) && flows.isDoomed(row)) this.#doomed.add(this.#options.rows().id(row))
  }

  processDue (): void {
    if (!this.isDue) return
    const { busy, changes } = this.#options
    const rows = this.#options.rows()
    let left = cancelsPerTurn
    for (const id of this.#doomed) {
      if (left-- === 0) return
      this.#doomed.delete(id)
      const row = rows.find(id)
      if (rows.state(row) !== RowState.job && rows.state(row) !== RowState.buried) continue
      if (busy.has(row)) busy.wait(row, () => this.#doomed.add(id))
      else changes.cancel(row)
    }
  }

  stop (): void {
    this.#doomed.clear()
  }
}
