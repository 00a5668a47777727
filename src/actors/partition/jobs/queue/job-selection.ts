/**
 * Lists and counts the jobs of a tube by state and fairness key. A list goes by ascending id, so that its cursor is
 * valid whatever changes, also under another leader. An index by id would make every job dearer, so there is none.
 *
 * - If a state or key has few jobs, all of them are looked at, however many others are stored.
 * - Otherwise the next ids are looked up, which usually fills a page at once.
 * - If those ids are too sparse, the whole table is scanned, at a few milliseconds for a million jobs.
 */
import { type CountsOfKey, recordCounts, type RecordState } from '../../../../protocol/domain/record-states.ts'
import { First } from '../../../../storage/pending/listing.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import type { JobDependencies } from '../job-dependencies.ts'
import type { Statuses } from '../flows/statuses.ts'
import { heapNames, type Tube } from './tube.ts'

/** Each takes about a millisecond. Tests lower them. */
export const selectionLimits = { fewJobs: 16_384, lookups: 65_536 }

export interface SelectionOptions extends JobDependencies<'busy' | 'tables' | 'reservations'> {
  /** `highestJob` is the highest job id so far. */
  readonly state: { readonly highestJob: number }
  readonly statuses: Statuses
}

export interface JobFilter {
  readonly states: readonly RecordState[]
  readonly withFinished: boolean
  /** The fairness key, or '' for any. */
  readonly key: string
}

export class JobSelection {
  readonly #options: SelectionOptions
  readonly #tube: Tube
  readonly #filter: JobFilter
  /** Undefined if the filter has no key, or no job has it. */
  readonly #key

  /** A selection is valid only until the next change. */
  constructor (options: SelectionOptions, tube: Tube, filter: JobFilter) {
    this.#options = options
    this.#tube = tube
    this.#filter = filter
    this.#key = options.tables.slots.optional.findText('key', filter.key)
  }

  /** Returns the slots of the first `limit` jobs whose ids are above `after`. */
  page (after: number, limit: number): number[] {
    const { tables: { slots }, state } = this.#options
    const few = this.#few()
    if (few === undefined) {
      const found: number[] = []
      const lastId = Math.min(state.highestJob, after + selectionLimits.lookups)
      for (let id = after + 1; id <= lastId && found.length < limit; id++) {
        const slot = slots.find(id)
        if (this.#stateOf(slot) !== undefined && this.#isShown(slot)) found.push(slot)
      }
      if (found.length === limit || lastId === state.highestJob) return found
    }
    const first = new First(limit, (a, b) => slots.id(a) < slots.id(b))
    this.#forEach(few, slot => {
      if (slots.id(slot) > after && this.#isShown(slot)) first.add(slot)
    })
    return first.slots
  }

  get counts (): CountsOfKey {
    const { slots } = this.#options.tables
    const counts = { ...recordCounts({}), givenUp: 0 }
    this.#forEach(this.#few(), (slot, state) => {
      if (!this.#isShown(slot)) return
      const hasEnded = state === 'cancelled' || slots.state(slot) === SlotState.done
      if (hasEnded) counts.done++
      if (state !== 'done') counts[hasEnded && state === 'failed' ? 'givenUp' : state]++
    })
    return counts
  }

  /** Visits the selected jobs among `few`, or else among all slots. */
  #forEach (few: ReadonlySet<number> | undefined, visit: (slot: number, state: RecordState) => void): void {
    const check = (slot: number): void => {
      const state = this.#stateOf(slot)
      if (state !== undefined) visit(slot, state)
    }
    if (few !== undefined) return few.forEach(check)
    for (let slot = 0, { end } = this.#options.tables.slots; slot < end; slot++) check(slot)
  }

  /** Returns a small set that contains all selected jobs, or undefined if there is none. */
  #few (): Set<number> | undefined {
    const { busy, tables, reservations } = this.#options
    const [tube, { states, key }] = [this.#tube, this.#filter]
    if (key !== '' && this.#key === undefined) return new Set()
    const heaps = heapNames.filter(name => states.includes(name === 'givenUp' ? 'failed' : name)).map(name =>
      tube[name]
    )
    const inHeaps = heaps.reduce((sum, { count }) => sum + count, 0)
    const withKey = this.#key?.uses ?? Infinity
    if (Math.min(inHeaps, withKey) > selectionLimits.fewJobs) return undefined
    const lists = withKey < inHeaps
      ? [tube.keys?.find(key)?.ready.some(Infinity) ?? [], tables.tubes.parkedWith(this.#key!.number)]
      : heaps.map(heap => heap.some(Infinity))
    // A job that is reserved or being changed is in no heap.
    const running = tube.running > 0 && states.includes('reserved') ? reservations.slots : []
    const few = new Set([...running, ...busy.all].filter(slot => this.#stateOf(slot) !== undefined))
    for (const list of lists) for (const slot of list) few.add(slot)
    return few
  }

  /** Returns the state of a selected job, or undefined for any other slot. */
  #stateOf (slot: number): RecordState | undefined {
    const state = this.#options.tables.tubes.stateIn(this.#tube, slot)
    return state !== undefined && this.#key?.isIn(slot) !== false && this.#filter.states.includes(state)
      ? state
      : undefined
  }

  /** Leaves out the jobs that only wait to be removed. */
  #isShown (slot: number): boolean {
    const { tables: { slots, debounces }, statuses } = this.#options
    if (slots.state(slot) !== SlotState.done && !debounces.isReplaced(slot)) return true
    return this.#filter.withFinished && statuses.isShown(slot)
  }
}
