/**
 * The leader's tubes, and the order in which jobs leave each state.
 *
 * ```
 *   ready     by priority, then id      claimed by workers
 *   delayed   by due time               ready when due
 *   buried    by time of burial         kicked by a client
 *   blocked   by due time, then id      placed again when its children have finished
 * ```
 * {@link Tubes.put} places a job according to its row. A job with an entry in flight is in no heap, so it cannot be
 * picked.
 */
import { Heap, type HeapItem } from '../../base/collections/heap.ts'
import { copied, IndexHeap, type IndexOrder, Places } from '../../base/collections/index-heap.ts'
import { Numbered } from '../../base/collections/numbered.ts'
import type { JobTable } from '../../pending/job-table.ts'
import { type Rows, RowState } from '../../pending/rows.ts'

/** Jobs with a smaller priority count as urgent, as in beanstalkd. */
const urgentBelow = 1024
/** The maximum number of delayed jobs that become ready per turn. */
const duePerTurn = 8192
const sizeMin = 64

/** The status of a job in its tube. 0 means that the job is not in a tube yet. */
const JobStatus = { pause: 1, ready: 2, urgent: 3, delayed: 4, buried: 5, blocked: 6, reserved: 7 } as const
/** A flag that is added to a job's status while the job is out of its heap, because a change to it is in flight. */
const picked = 8

/** Whether a status is `ready` or `urgent`, with or without the {@link picked} flag. */
const isReady = (status: number): boolean => status % picked === JobStatus.ready || status % picked === JobStatus.urgent

/** `ready` includes the `urgent` jobs. */
export type JobCounts = Readonly<Record<'urgent' | 'ready' | 'delayed' | 'buried' | 'blocked' | 'reserved', number>>

/** A count for each {@link JobStatus}. A plain array, as a typed one costs three times the memory. */
const noCounts = (): number[] => [0, 0, 0, 0, 0, 0, 0, 0]

function countsOf (byStatus: readonly number[]): JobCounts {
  const [, , plain = 0, urgent = 0, delayed = 0, buried = 0, blocked = 0, reserved = 0] = byStatus
  return { urgent, ready: plain + urgent, delayed, buried, blocked, reserved }
}

export class Tube<Waiter> implements HeapItem {
  /** A number that is unique among the existing tubes. */
  readonly id: number
  readonly name: string
  /** When the next delayed job is due or the pause is over, in milliseconds since 1970. */
  rank = Infinity
  place = 0
  readonly ready: IndexHeap
  readonly delayed: IndexHeap
  readonly buried: IndexHeap
  readonly blocked: IndexHeap
  /** The tube's job counts by {@link JobStatus}, including picked jobs. */
  readonly #counts = noCounts()
  /** The row that was picked last from each heap. */
  readonly picks = { ready: -1, delayed: -1, buried: -1 }
  /** The row of the tube's pause, or -1 if the tube is not paused. */
  pause = -1
  /** The requested length of the pause. */
  pauseMs = 0
  /** The numbers of connections that put jobs into the tube (`using`) and that claim jobs from it (`watching`). */
  using = 0
  watching = 0
  /** The claims that wait for a job of this tube, in order of arrival. */
  readonly waiting = new Set<Waiter>()
  /** The totals since this replica became the leader. */
  readonly totals = { put: 0, deleted: 0, timeouts: 0, pauses: 0 }

  constructor (id: number, name: string, heap: (order: 'priority' | 'due') => IndexHeap) {
    this.id = id
    this.name = name
    this.ready = heap('priority')
    this.delayed = heap('due')
    this.buried = heap('due')
    this.blocked = heap('due')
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

  /**
   * If any job in this state is out of its heap because a change to it is in flight, returns the row that was last
   * taken from that heap. Otherwise returns -1.
   */
  lastPicked (state: 'ready' | 'delayed' | 'buried'): number {
    return this.counts[state] > this[state].count ? this.picks[state] : -1
  }
}

export interface TubesOptions {
  /** Whether a job that is neither reserved nor buried must be held back. Put the job again when this changes. */
  readonly isBlocked?: (row: number) => boolean
}

export class Tubes<Waiter> {
  readonly #isBlocked: TubesOptions['isBlocked']
  readonly #rows: Rows
  readonly #jobs: JobTable
  readonly #places = new Places()
  /** The {@link JobStatus} of each row, and the number of its tube. */
  #statuses = new Uint8Array(0)
  #tubeOf = new Uint32Array(0)
  /** When each row became ready, in seconds since 1970. */
  #readySince = new Uint32Array(0)
  readonly #byName = new Map<string, Tube<Waiter>>()
  readonly #byNumber = new Numbered<Tube<Waiter>>()
  readonly #counts = noCounts()
  /** The tubes that have a delayed job or a pause, ordered by their next due time. */
  readonly #timed = new Heap<Tube<Waiter>>()
  readonly #byPriority: IndexOrder
  readonly #byDue: IndexOrder

  constructor (rows: Rows, { isBlocked }: TubesOptions = {}) {
    this.#isBlocked = isBlocked
    this.#rows = rows
    const jobs = this.#jobs = rows.jobs!
    this.#byPriority = (a, b) => {
      const [first, second] = [jobs.priority(a), jobs.priority(b)]
      return first !== second ? first < second : rows.id(a) < rows.id(b)
    }
    this.#byDue = (a, b) => rows.due(a) !== rows.due(b) ? rows.due(a) < rows.due(b) : rows.id(a) < rows.id(b)
  }

  /** The job counts of all tubes together. */
  get counts (): JobCounts {
    return countsOf(this.#counts)
  }
  get count (): number {
    return this.#byName.size
  }
  get all (): MapIterator<Tube<Waiter>> {
    return this.#byName.values()
  }
  /** The next due time in milliseconds since 1970, or Infinity if there is none. */
  get nextDue (): number {
    return this.#timed.first?.rank ?? Infinity
  }

  find (name: string): Tube<Waiter> | undefined {
    return this.#byName.get(name)
  }

  /** Returns the tube with this name, and creates it if necessary. */
  get (name: string): Tube<Waiter> {
    const found = this.#byName.get(name)
    if (found !== undefined) return found
    const heap = (order: string): IndexHeap =>
      new IndexHeap(order === 'due' ? this.#byDue : this.#byPriority, this.#places)
    const tube = this.#byNumber.add(number => new Tube<Waiter>(number, name, heap))
    this.#byName.set(name, tube)
    return tube
  }

  /** Removes a tube if it is empty and no connection or claim refers to it. */
  drop (tube: Tube<Waiter>): void {
    if (!tube.isEmpty || tube.using + tube.watching + tube.waiting.size > 0) return
    if (this.#byNumber.get(tube.id) !== tube) return
    this.#byName.delete(tube.name)
    this.#byNumber.delete(tube.id)
  }

  /** Returns the first ready job across these tubes, or -1 if there is none. Paused tubes are skipped. */
  best (tubes: ReadonlyArray<Tube<Waiter>>): number {
    let best = -1
    for (const { pause, ready: { first } } of tubes) {
      if (pause === -1 && first !== -1 && (best === -1 || this.#byPriority(first, best))) best = first
    }
    return best
  }

  /** Whether the job was never put into its tube. */
  isNew (row: number): boolean {
    return (this.#statuses[row] ?? 0) === 0
  }

  /**
   * Places a job according to the state in its row, and returns its tube. A row that is neither an unfinished job nor a
   * pause belongs to no tube, and leaves the one that it was in.
   */
  put (row: number, dateMs: number): Tube<Waiter> | undefined {
    const wasReady = isReady(this.#statuses[row]!)
    const left = this.end(row)
    const status = this.#statusOf(row, dateMs)
    if (status === 0) {
      if (left !== undefined) this.drop(left)
      return undefined
    }
    const tube = left ?? this.#enter(row)
    this.#statuses[row] = status
    if (isReady(status) && !wasReady) this.#readySince[row] = dateMs / 1000
    this.#count(tube, status, 1)
    this.#heapOf(tube, status)?.add(row)
    if (status === JobStatus.pause) tube.pause = row
    if (status === JobStatus.pause || status === JobStatus.delayed) this.time(tube)
    return tube
  }

  /** Takes a job out of its heap while it has an entry in flight. Returns its tube, or undefined if it has none yet. */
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

  /** Removes a job from its tube. Its row number may be reused afterwards. */
  end (row: number): Tube<Waiter> | undefined {
    const tube = this.#takeOut(row)
    if (tube === undefined) return undefined
    this.#count(tube, this.#statuses[row]! - picked, -1)
    this.#statuses[row] = 0
    return tube
  }

  /** Whether the job is in a heap: it is ready, delayed, buried or blocked, and not picked. */
  isInOrder (row: number): boolean {
    const status = this.#statuses[row] ?? 0
    return status >= JobStatus.ready && status <= JobStatus.blocked
  }

  /** Updates the row number of a job for which {@link isInOrder} is true, or of a row that is in no tube. */
  move (from: number, to: number): void {
    if (this.isNew(from)) return
    this.#heapOf(this.#byNumber.get(this.#tubeOf[from]!)!, this.#statuses[from]!)!.replace(from, to)
    for (const column of [this.#statuses, this.#tubeOf, this.#readySince]) column[to] = column[from]!
    this.#statuses[from] = 0
  }

  /** Returns how long the oldest ready job has been ready. Only `rowsMax` jobs near the front are examined. */
  oldestReadyMs ({ ready }: Tube<Waiter>, rowsMax: number, dateMs: number): number {
    let since = Infinity
    for (const row of ready.some(rowsMax)) since = Math.min(since, this.#readySince[row]!)
    return since === Infinity ? 0 : Math.max(0, dateMs - 1000 * since)
  }

  /** Whether the job is held back by {@link TubesOptions.isBlocked}. */
  isBlocked (row: number): boolean {
    return this.#statuses[row]! % picked === JobStatus.blocked
  }

  /** Whether the job is delayed or buried. */
  isKickable (row: number): boolean {
    const status = this.#statuses[row]! % picked
    return status === JobStatus.delayed || status === JobStatus.buried
  }

  /** Recomputes the tube's next due time. */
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

  /** Makes the due jobs ready. Returns the tubes in which a job or the end of a pause was due. */
  due (dateMs: number): Array<Tube<Waiter>> {
    const tubes: Array<Tube<Waiter>> = []
    let left = duePerTurn
    for (let tube = this.#timed.first; tube !== undefined && tube.rank <= dateMs; tube = this.#timed.first) {
      tubes.push(tube)
      for (let row = tube.delayed.first; row !== -1 && this.#rows.due(row) <= dateMs; row = tube.delayed.first) {
        if (left-- === 0) return tubes
        this.put(row, dateMs)
      }
      // The tube's pause is due, and the caller ends it.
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
    if (state !== RowState.job) return 0
    if (this.#isBlocked?.(row) === true) return JobStatus.blocked
    if (this.#rows.due(row) > dateMs) return JobStatus.delayed
    return this.#jobs.priority(row) < urgentBelow ? JobStatus.urgent : JobStatus.ready
  }

  #heapOf ({ ready, delayed, buried, blocked }: Tube<Waiter>, status: number): IndexHeap | undefined {
    switch (status) {
      case JobStatus.ready:
      case JobStatus.urgent:
        return ready
      case JobStatus.delayed:
        return delayed
      case JobStatus.buried:
        return buried
      case JobStatus.blocked:
        return blocked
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

  /** Resizes the arrays that are indexed by row number, so that they fit the row numbers in use. */
  resize (): void {
    const size = 2 ** Math.ceil(Math.log2(Math.max(sizeMin, this.#rows.end)))
    if (size === this.#statuses.length) return
    this.#statuses = copied(this.#statuses, new Uint8Array(size))
    this.#tubeOf = copied(this.#tubeOf, new Uint32Array(size))
    this.#readySince = copied(this.#readySince, new Uint32Array(size))
    this.#places.resize(size)
  }
}
