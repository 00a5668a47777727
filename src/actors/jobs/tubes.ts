/**
 * The tubes of a leader, and in which order their jobs leave them.
 *
 * ```
 *   ready     by priority, then id      claimed by workers
 *   delayed   by their time             -> ready, once that has come
 *   buried    by when they were         kicked by somebody
 * ```
 * One function puts a job where its row says that it belongs. Jobs with an entry under way stand in no order: nobody picks them.
 */
import { Heap, type HeapItem } from '../../base/collections/heap.ts'
import { copied, IndexHeap, type IndexOrder, Places } from '../../base/collections/index-heap.ts'
import { Numbered } from '../../base/collections/numbered.ts'
import type { JobTable } from '../../pending/job-table.ts'
import { type Rows, RowState } from '../../pending/rows.ts'

/** Jobs with a smaller priority count as urgent, as in beanstalkd. */
const urgentBelow = 1024
/** Jobs that become ready in one turn. */
const duePerTurn = 8192
const sizeMin = 64

/** Where a job stands; 0: it has no tube yet. */
const JobStatus = { pause: 1, ready: 2, urgent: 3, delayed: 4, buried: 5, reserved: 6 } as const
/** Besides: it is picked, and in no order until it is put back. */
const picked = 8

/** Also one that is picked. */
const isReady = (status: number): boolean => status % picked === JobStatus.ready || status % picked === JobStatus.urgent

/** `urgent` ones are ready, too. */
export type JobCounts = Readonly<Record<'urgent' | 'ready' | 'delayed' | 'buried' | 'reserved', number>>

/** A count for each {@link JobStatus}. A plain array, as a typed one costs three times the memory. */
const noCounts = (): number[] => [0, 0, 0, 0, 0, 0, 0]

function countsOf (byStatus: readonly number[]): JobCounts {
  const [, , plain = 0, urgent = 0, delayed = 0, buried = 0, reserved = 0] = byStatus
  return { urgent, ready: plain + urgent, delayed, buried, reserved }
}

export class Tube<Waiter> implements HeapItem {
  /** Of the tube, among those that there are. */
  readonly id: number
  readonly name: string
  /** When the next delayed job is due or the pause is over, in milliseconds since 1970. */
  rank = Infinity
  place = 0
  readonly ready: IndexHeap
  readonly delayed: IndexHeap
  readonly buried: IndexHeap
  /** Its jobs, by {@link JobStatus}: also those that are picked. */
  readonly #counts = noCounts()
  /** The row that was picked last from each order. */
  readonly picks = { ready: -1, delayed: -1, buried: -1 }
  /** Row of its pause; -1: it is not paused. */
  pause = -1
  /** How long that was asked for. */
  pauseMs = 0
  /** Connections that put jobs into it, or claim them. */
  using = 0
  watching = 0
  /** Who waits for a job of it, first come first. */
  readonly waiting = new Set<Waiter>()
  /** Since this replica leads. */
  readonly totals = { put: 0, deleted: 0, timeouts: 0, pauses: 0 }

  constructor (id: number, name: string, heap: (order: 'priority' | 'due') => IndexHeap) {
    this.id = id
    this.name = name
    this.ready = heap('priority')
    this.delayed = heap('due')
    this.buried = heap('due')
  }

  count (status: number, change: number): void {
    this.#counts[status]! += change
  }

  get isEmpty (): boolean {
    return this.#counts.every(count => count === 0)
  }

  get counts (): JobCounts {
    return countsOf(this.#counts)
  }

  /** While jobs in this state are missing from their order, returns the row that was picked last; otherwise -1. */
  lastPicked (state: 'ready' | 'delayed' | 'buried'): number {
    return this.counts[state] > this[state].count ? this.picks[state] : -1
  }
}

export class Tubes<Waiter> {
  readonly #rows: Rows
  readonly #jobs: JobTable
  readonly #places = new Places()
  /** {@link JobStatus} of each row, and the number of its tube. */
  #statuses = new Uint8Array(0)
  #tubeOf = new Uint32Array(0)
  /** When it became ready, in seconds since 1970. */
  #readySince = new Uint32Array(0)
  readonly #byName = new Map<string, Tube<Waiter>>()
  readonly #byNumber = new Numbered<Tube<Waiter>>()
  readonly #counts = noCounts()
  /** Those in which something becomes due. */
  readonly #timed = new Heap<Tube<Waiter>>()
  readonly #byPriority: IndexOrder
  readonly #byDue: IndexOrder

  constructor (rows: Rows) {
    this.#rows = rows
    const jobs = this.#jobs = rows.jobs!
    this.#byPriority = (a, b) => {
      const [first, second] = [jobs.priority(a), jobs.priority(b)]
      return first !== second ? first < second : rows.id(a) < rows.id(b)
    }
    this.#byDue = (a, b) => rows.due(a) !== rows.due(b) ? rows.due(a) < rows.due(b) : rows.id(a) < rows.id(b)
  }

  /** Of all tubes together. */
  get counts (): JobCounts {
    return countsOf(this.#counts)
  }
  get count (): number {
    return this.#byName.size
  }
  get all (): MapIterator<Tube<Waiter>> {
    return this.#byName.values()
  }
  /** Milliseconds since 1970; Infinity: nothing becomes due. */
  get nextDue (): number {
    return this.#timed.first?.rank ?? Infinity
  }

  find (name: string): Tube<Waiter> | undefined {
    return this.#byName.get(name)
  }

  /** The tube of that name; it is made where there is none. */
  get (name: string): Tube<Waiter> {
    const found = this.#byName.get(name)
    if (found !== undefined) return found
    const heap = (order: string): IndexHeap =>
      new IndexHeap(order === 'due' ? this.#byDue : this.#byPriority, this.#places)
    const tube = this.#byNumber.add(number => new Tube<Waiter>(number, name, heap))
    this.#byName.set(name, tube)
    return tube
  }

  /** Forgets a tube that nobody refers to. */
  drop (tube: Tube<Waiter>): void {
    if (!tube.isEmpty || tube.using + tube.watching + tube.waiting.size > 0) return
    if (this.#byNumber.get(tube.id) !== tube) return
    this.#byName.delete(tube.name)
    this.#byNumber.delete(tube.id)
  }

  /** The ready job that goes first, of all these tubes; -1: there is none. Paused ones keep theirs. */
  best (tubes: ReadonlyArray<Tube<Waiter>>): number {
    let best = -1
    for (const { pause, ready: { first } } of tubes) {
      if (pause === -1 && first !== -1 && (best === -1 || this.#byPriority(first, best))) best = first
    }
    return best
  }

  /** The job was never put into its tube. */
  isNew (row: number): boolean {
    return (this.#statuses[row] ?? 0) === 0
  }

  /** Puts a job where its row says that it belongs. @returns its tube */
  put (row: number, dateMs: number): Tube<Waiter> {
    const wasReady = isReady(this.#statuses[row]!)
    const tube = this.end(row) ?? this.#enter(row)
    const status = this.#statusOf(row, dateMs)
    this.#statuses[row] = status
    if (isReady(status) && !wasReady) this.#readySince[row] = dateMs / 1000
    this.#count(tube, status, 1)
    this.#heapOf(tube, status)?.add(row)
    if (status === JobStatus.pause) tube.pause = row
    if (status === JobStatus.pause || status === JobStatus.delayed) this.time(tube)
    return tube
  }

  /** Takes a job out of its order: an entry of it is under way. @returns its tube; undefined: it was never put into one */
  pick (row: number): Tube<Waiter> | undefined {
    const tube = this.#takeOut(row)
    if (tube === undefined) return undefined
    const status = this.#statuses[row]! - picked
    if (isReady(status)) tube.picks.ready = row
    else if (status === JobStatus.delayed) tube.picks.delayed = row
    else if (status === JobStatus.buried) tube.picks.buried = row
    return tube
  }

  #takeOut (row: number): Tube<Waiter> | undefined {
    const status = this.#statuses[row] ?? 0
    if (status === 0) return undefined
    const tube = this.#byNumber.get(this.#tubeOf[row]!)!
    if (status >= picked) return tube
    this.#statuses[row] = status + picked
    this.#heapOf(tube, status)?.remove(row)
    if (status === JobStatus.delayed) this.time(tube)
    return tube
  }

  /** The job is gone, and its number may be another one's. */
  end (row: number): Tube<Waiter> | undefined {
    const tube = this.#takeOut(row)
    if (tube === undefined) return undefined
    this.#count(tube, this.#statuses[row]! - picked, -1)
    this.#statuses[row] = 0
    return tube
  }

  /** It is ready, delayed or buried, and not picked. */
  isInOrder (row: number): boolean {
    const status = this.#statuses[row] ?? 0
    return status >= JobStatus.ready && status <= JobStatus.buried
  }

  /** A job that {@link isInOrder} has another row number. */
  move (from: number, to: number): void {
    this.#heapOf(this.#byNumber.get(this.#tubeOf[from]!)!, this.#statuses[from]!)!.replace(from, to)
    for (const column of [this.#statuses, this.#tubeOf, this.#readySince]) column[to] = column[from]!
    this.#statuses[from] = 0
  }

  /** How long the job that is ready for longest has been so. Of more than `rowsMax` ready ones, only some of those that go next are looked at. */
  oldestReadyMs ({ ready }: Tube<Waiter>, rowsMax: number, dateMs: number): number {
    let since = Infinity
    for (const row of ready.some(rowsMax)) since = Math.min(since, this.#readySince[row]!)
    return since === Infinity ? 0 : Math.max(0, dateMs - 1000 * since)
  }

  /** It is delayed or buried. */
  isKickable (row: number): boolean {
    const status = this.#statuses[row]! % picked
    return status === JobStatus.delayed || status === JobStatus.buried
  }

  /** Something else of the tube may be the next that is due. */
  time (tube: Tube<Waiter>): void {
    const { first } = tube.delayed
    const due = Math.min(
      first === -1 ? Infinity : this.#rows.due(first),
      tube.pause === -1 ? Infinity : this.#rows.due(tube.pause)
    )
    if (due === tube.rank) return
    if (tube.rank !== Infinity) this.#timed.remove(tube)
    tube.rank = due
    if (due !== Infinity) this.#timed.add(tube)
  }

  /** Makes jobs ready whose time has come. @returns the tubes in which something is due */
  due (dateMs: number): Array<Tube<Waiter>> {
    const tubes: Array<Tube<Waiter>> = []
    let left = duePerTurn
    for (let tube = this.#timed.first; tube !== undefined && tube.rank <= dateMs; tube = this.#timed.first) {
      tubes.push(tube)
      for (let row = tube.delayed.first; row !== -1 && this.#rows.due(row) <= dateMs; row = tube.delayed.first) {
        if (left-- === 0) return tubes
        this.put(row, dateMs)
      }
      // Its pause is for the caller to end.
      if (tube.rank <= dateMs) {
        this.#timed.remove(tube)
        tube.rank = Infinity
      }
    }
    return tubes
  }

  #count (tube: Tube<Waiter>, status: number, change: number): void {
    tube.count(status, change)
    this.#counts[status]! += change
  }

  #statusOf (row: number, dateMs: number): number {
    const state = this.#rows.state(row)
    if (state === RowState.pause) return JobStatus.pause
    if (state === RowState.reserved) return JobStatus.reserved
    if (state === RowState.buried) return JobStatus.buried
    if (this.#rows.due(row) > dateMs) return JobStatus.delayed
    return this.#jobs.priority(row) < urgentBelow ? JobStatus.urgent : JobStatus.ready
  }

  #heapOf ({ ready, delayed, buried }: Tube<Waiter>, status: number): IndexHeap | undefined {
    switch (status) {
      case JobStatus.ready:
      case JobStatus.urgent:
        return ready
      case JobStatus.delayed:
        return delayed
      case JobStatus.buried:
        return buried
      default:
        return undefined
    }
  }

  #enter (row: number): Tube<Waiter> {
    if (row >= this.#statuses.length) this.resize()
    const tube = this.get(this.#jobs.tube(row))
    this.#tubeOf[row] = tube.id
    return tube
  }

  /** Fits the columns to the row numbers that are in use. */
  resize (): void {
    const size = 2 ** Math.ceil(Math.log2(Math.max(sizeMin, this.#rows.end)))
    if (size === this.#statuses.length) return
    this.#statuses = copied(this.#statuses, new Uint8Array(size))
    this.#tubeOf = copied(this.#tubeOf, new Uint32Array(size))
    this.#readySince = copied(this.#readySince, new Uint32Array(size))
    this.#places.resize(size)
  }
}
