/**
 * Remembers the calls that have changed schedules, so that a retry after a lost response changes nothing. Each call
 * leaves a *receipt*, which is stored like a schedule without a timing rule. It is written in the same batch as the
 * change, so every later leader has it, even if the schedule is gone.
 */
import { PendingStatus } from '../../../../protocol/domain/pending-status.ts'
import { isAhead } from '../../../../protocol/domain/schedules/timetable.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { ScheduleRetry } from '../../messages.ts'
import type { ScheduleDependencies } from './dependencies.ts'
import { writeBody } from '../slot-bodies.ts'
import type { DueMs, WallMs } from '../../../../base/timing/dates.ts'
import { fixedDeadline } from '../../../../storage/pending/deadlines.ts'

const receiptsMax = 10_000
/** How long a call is remembered beyond its client's timeout, because a retry may still be on its way then. */
const marginMs = 60_000
const timeoutMsMax = 24 * 3_600_000
const noBytes = new Uint8Array(0)

const keyOf = ({ sender, sequence }: ScheduleRetry): string => `${sender.slice(0, 48)} ${sequence}`

export class Receipts {
  readonly #dependencies: ScheduleDependencies
  /** The ids of the stored receipts, oldest first. The key is the call's sender and sequence number. */
  readonly #ids = new Map<string, number>()

  constructor (dependencies: ScheduleDependencies) {
    this.#dependencies = dependencies
  }

  get count (): number {
    return this.#ids.size
  }

  load (found: readonly number[]): void {
    const { slots } = this.#dependencies.store()
    for (const slot of found.toSorted((a, b) => slots.id(a) - slots.id(b))) {
      this.#ids.set(slots.optional.text(slot, 'name'), slots.id(slot))
    }
  }

  /** Checks whether a call has already taken effect. If so, returns the id of the run it triggered, or 0 if none. */
  find (retry: ScheduleRetry, dateMs: WallMs): number | 'new' | 'in-flight' | 'forgotten' {
    const { slots } = this.#dependencies.store()
    const id = this.#ids.get(keyOf(retry))
    if (id !== undefined) return slots.find(id) === -1 ? 'in-flight' : slots.optional.number(slots.find(id), 'lastRun')
    if (retry.ageMs === 0 || this.count < receiptsMax) return 'new'
    const oldest = slots.find(this.#ids.values().next().value!)
    return slots.optional.number(oldest, 'sinceMs') < dateMs - retry.ageMs ? 'new' : 'forgotten'
  }

  /** Adds a call's receipt to the batch that is being built, so that retries of the call are recognized. */
  write (retry: ScheduleRetry, { id, tube, run }: { id: number, tube: string, run: number }, dateMs: WallMs): void {
    const { entries } = this.#dependencies
    for (const key of this.#ids.keys()) if (this.count < receiptsMax || this.#remove(key)) break
    const due = fixedDeadline(dateMs + Math.max(0, Math.min(retry.timeoutMs, timeoutMsMax)) + marginMs)
    const optional = { name: keyOf(retry), lastRun: run, sinceMs: dateMs }
    const columns = {
      due,
      state: SlotState.schedule,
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
    const { store, replica, runs, entries, whenApplied } = this.#dependencies
    const [{ slots }, before] = [store(), this.count]
    for (const [key, id] of replica.canAppend ? this.#ids : []) {
      const slot = slots.find(id)
      if (slot === -1) continue
      if (slots.due(slot) < dueMs || isAhead({ sinceMs: slots.optional.number(slot, 'sinceMs') }, wallMs)) {
        this.#remove(key)
      }
    }
    if (this.count < before) whenApplied(runs.append(entries, wallMs, out), () => {})
  }

  /** Deletes the receipt that identifies a call's retries. Returns false if a write to it is still in flight. */
  #remove (key: string): boolean {
    const { store, busy, entries } = this.#dependencies
    const id = this.#ids.get(key)!
    const slot = store().slots.find(id)
    if (slot === -1 || busy.has(slot)) return false
    busy.add(slot)
    entries.finish(id, PendingStatus.unknown, 0)
    return this.#ids.delete(key)
  }
}
