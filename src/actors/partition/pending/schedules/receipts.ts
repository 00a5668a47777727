/**
 * Remembers the calls that have changed schedules, so that a retry after a lost response changes nothing. Each call
 * leaves a *receipt*, which is stored like a schedule without a timing rule. It is written in the same batch as the
 * change, so every later leader has it, even if the schedule is gone.
 */
import { PendingStatus } from '../../../../protocol/domain/pending-status.ts'
import { isAhead } from '../../../../protocol/domain/schedules/timetable.ts'
import { RowState } from '../../../../storage/pending/rows.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { ScheduleRetry } from '../../messages.ts'
import type { ScheduleParts } from './parts.ts'
import { writeBody } from './runs.ts'
import type { DueMs, WallMs } from '../../../../base/timing/dates.ts'
import { fixedDeadline } from '../../../../storage/pending/deadlines.ts'

const receiptsMax = 10_000
/** How long a call is remembered beyond its client's timeout, because a retry may still be on its way then. */
const marginMs = 60_000
const timeoutMsMax = 24 * 3_600_000
const noBytes = new Uint8Array(0)

const keyOf = ({ sender, sequence }: ScheduleRetry): string => `${sender.slice(0, 48)} ${sequence}`

export class Receipts {
  readonly #parts: ScheduleParts
  /** The ids of the stored receipts, oldest first. The key is the call's sender and sequence number. */
  readonly #ids = new Map<string, number>()

  constructor (parts: ScheduleParts) {
    this.#parts = parts
  }

  get count (): number {
    return this.#ids.size
  }

  load (found: readonly number[]): void {
    const { rows } = this.#parts.store()
    for (const row of found.toSorted((a, b) => rows.id(a) - rows.id(b))) {
      this.#ids.set(rows.optional.text(row, 'name'), rows.id(row))
    }
  }

  /** Checks whether a call has already taken effect. If so, returns the id of the run it triggered, or 0 if none. */
  find (retry: ScheduleRetry, dateMs: WallMs): number | 'new' | 'in-flight' | 'forgotten' {
    const { rows } = this.#parts.store()
    const id = this.#ids.get(keyOf(retry))
    if (id !== undefined) return rows.find(id) === -1 ? 'in-flight' : rows.optional.number(rows.find(id), 'lastRun')
    if (retry.ageMs === 0 || this.count < receiptsMax) return 'new'
    const oldest = rows.find(this.#ids.values().next().value!)
    return rows.optional.number(oldest, 'sinceMs') < dateMs - retry.ageMs ? 'new' : 'forgotten'
  }

  /** Adds a call's receipt to the batch that is being built, so that retries of the call are recognized. */
  write (retry: ScheduleRetry, { id, tube, run }: { id: number, tube: string, run: number }, dateMs: WallMs): void {
    const { entries } = this.#parts
    for (const key of this.#ids.keys()) if (this.count < receiptsMax || this.#remove(key)) break
    const due = fixedDeadline(dateMs + Math.max(0, Math.min(retry.timeoutMs, timeoutMsMax)) + marginMs)
    const optional = { name: keyOf(retry), lastRun: run, sinceMs: dateMs }
    const columns = {
      due,
      state: RowState.schedule,
      priority: 0,
      attempts: 0,
      token: 0,
      idempotencyKey: '',
      ttrMs: 0,
      tube,
      optional
    }
    entries.relocated(id, columns, writeBody(entries, noBytes, dateMs))
    this.#ids.set(optional.name, id)
  }

  expire (dueMs: DueMs, wallMs: WallMs, out: Outbox): void {
    const { store, replica, runs, entries, whenApplied } = this.#parts
    const [{ rows }, before] = [store(), this.count]
    for (const [key, id] of replica.canAppend ? this.#ids : []) {
      const row = rows.find(id)
      if (row === -1) continue
      if (rows.due(row) < dueMs || isAhead({ sinceMs: rows.optional.number(row, 'sinceMs') }, wallMs)) {
        this.#remove(key)
      }
    }
    if (this.count < before) whenApplied(runs.append(entries, wallMs, out), () => {})
  }

  /** Deletes the receipt that identifies a call's retries. Returns false if a write to it is still in flight. */
  #remove (key: string): boolean {
    const { store, busy, entries } = this.#parts
    const id = this.#ids.get(key)!
    const row = store().rows.find(id)
    if (row === -1 || busy.has(row)) return false
    busy.add(row)
    entries.finish(id, PendingStatus.unknown, 0)
    return this.#ids.delete(key)
  }
}
