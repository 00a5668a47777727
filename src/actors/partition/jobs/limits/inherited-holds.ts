/**
 * Passes the hold of a fairness key from a debounced job to its successor, if that has the same key. The successor is
 * stored as an ordinary holder, which is delayed at least until the hold ends.
 *
 * If its own delay is longer, the leader clears `holdsKey` when the hold ends, or a stream of puts could hold the key
 * for ever. That time is not stored, so under a new leader the hold lasts until the successor is due.
 */
import type { Due } from '../../../../storage/pending/deadlines.ts'
import type { OptionalColumns } from '../../../../storage/pending/optional-columns.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import type { JobDependencies } from '../job-dependencies.ts'
import type { NewJob } from '../messages.ts'
import type { Group } from './debounces.ts'

const endsPerTurn = 4096
/** How long to wait before trying again to end a hold, if another change to its job is pending. */
const busyMs = 100

export class InheritedHolds {
  readonly #options: JobDependencies<'busy' | 'tables' | 'time' | 'entries'>

  constructor (options: JobDependencies<'busy' | 'tables' | 'time' | 'entries'>) {
    this.#options = options
  }

  /** The time until {@link processDue} has work to do. */
  get waitMs (): number {
    return (this.#options.tables.debounces.holdEnds.first?.rank ?? Infinity) - this.#options.time.dateMs
  }

  /**
   * Returns the columns of a new job that inherits a hold which outlasts its delay, so that it is never seen as ready.
   * {@link passOn} covers the other cases, and a holder whose change is not committed yet.
   */
  dueOf ({ tube, debounceId, key = '', delayMs }: NewJob, optional: OptionalColumns | undefined): Due | undefined {
    const { busy, tables: { slots, debounces }, time } = this.#options
    const group = debounceId === undefined ? undefined : debounces.find(tube, debounceId)
    if (group === undefined) return undefined
    const slot = slots.find(group.ids.at(-1)!)
    const holdMs = busy.has(slot) || slots.optional.text(slot, 'key') !== key ? 0 : this.#leftMs(slot, group)
    return holdMs > delayMs ? time.after(holdMs, { ...optional, holdsKey: 1 }) : undefined
  }

  /** Call it when a worker makes a job hold its key. If the job has a successor, that gets the hold. */
  begin (slot: number, holdMs: number): void {
    const group = this.#groupOf(slot)
    if (group === undefined) return
    this.#options.tables.debounces.setHoldEnd(group, Infinity)
    if (this.#options.tables.debounces.hasSuccessor(slot)) this.#pass(slot, group, holdMs)
  }

  /** Call it before a job is cancelled. A replaced job keeps its hold until then, so the key is never free. */
  passOn (slot: number): void {
    const group = this.#options.tables.debounces.isReplaced(slot) ? this.#groupOf(slot) : undefined
    if (group !== undefined) this.#pass(slot, group, this.#leftMs(slot, group))
  }

  /** Ends the holds that are shorter than the delays of their jobs. */
  processDue (): void {
    const { busy, tables: { slots, debounces }, time } = this.#options
    for (let left = endsPerTurn; left > 0 && this.waitMs <= 0; left--) {
      const { group, atMs } = debounces.holdEnds.first!
      const slot = slots.find(group.ids.at(-1)!)
      debounces.setHoldEnd(group, atMs, busy.has(slot) ? time.dateMs + busyMs : Infinity)
      if (!busy.has(slot) && this.#holds(slot)) this.#change(slot, { optional: { holdsKey: 0 } })
    }
  }

  #pass (from: number, group: Group, holdMs: number): void {
    const { busy, tables: { slots, debounces }, time } = this.#options
    const to = slots.find(group.ids.at(-1)!)
    // A busy successor is being cancelled, buried or kicked, which would end the hold anyway.
    if (holdMs <= 0 || busy.has(to) || slots.state(to) !== SlotState.job || this.#holds(to)) return
    if (slots.optional.text(to, 'key') !== slots.optional.text(from, 'key')) return
    const endMs = time.dateMs + holdMs
    if (slots.due(to) <= endMs) return this.#change(to, time.after(holdMs, { holdsKey: 1 }))
    debounces.setHoldEnd(group, endMs)
    this.#change(to, { optional: { holdsKey: 1 } })
  }

  #change (slot: number, columns: Partial<Due>): void {
    this.#options.tables.tubes.pick(slot)
    this.#options.entries.change(slot, columns, () => {})
  }

  #groupOf (slot: number): Group | undefined {
    const { slots, debounces } = this.#options.tables
    return debounces.find(slots.jobs!.tube(slot), slots.optional.text(slot, 'debounceId'))
  }

  #holds (slot: number): boolean {
    const { slots } = this.#options.tables
    return slots.state(slot) === SlotState.job && slots.optional.number(slot, 'holdsKey') === 1
  }

  #leftMs (slot: number, { holdEnd }: Group): number {
    const { tables: { slots }, time } = this.#options
    return this.#holds(slot) ? Math.min(slots.due(slot), holdEnd?.atMs ?? Infinity) - time.dateMs : 0
  }
}
