/** The jobs of one topic in memory, ordered by state and by fairness key. */
import { Heap, type HeapItem, isBefore } from '../../base/collections/heap.ts'
import type { Lane } from '../storage/fair-claim.ts'
import type { JobNode, NodeState } from '../storage/flow-rules.ts'
import type { JobCounts, JobState } from '../storage/storage.ts'

/** The fields that only some jobs have. In them, 0 and the empty text mean none. */
export interface Extras extends Pick<JobNode, 'keepMs' | 'parent' | 'policy'> {
  readonly key: string
  children: number[] | undefined
  unfinishedChildren: number
  buriedDescendants: number
  lastError: string
  stack: string
  debounceId: string
  wasDebounced: boolean
  trace: string
  readonly keepFailedMs: number
  /** Set while a job with `keepFailedMs` is buried. This heap item's `rank` is the time to cancel the job. */
  expiry: HeapItem | undefined
  progress: Buffer | undefined
  isResultDropped: boolean
  /** Whether a schedule has put the job. */
  isRun: boolean
  /** The job's place in the heap that evicts finished jobs, oldest first. Set once no parent needs the job. */
  age: HeapItem | undefined
}

export interface Row {
  readonly id: number
  readonly topic: MemoryTopic
  /** The job's body, which is replaced by its result when the job finishes. */
  body: Buffer
  readonly ttrMs: number
  readonly uniqueId: string | undefined
  priority: number
  attempts: number
  crashes: number
  /** The token of the reservation, or undefined in every other state. */
  token: string | undefined
  state: NodeState
  /**
   * The heap's sort key: the priority of a ready job, 0 for a buried job, and otherwise the end of the delay, of the
   * reservation, or of the time for which the result is kept.
   */
  rank: number
  place: number
  extras: Extras | undefined
}

/** The ready jobs of one fairness key. `rank` is their best priority, and `id` the key's round-robin position. */
interface KeyLane extends HeapItem {
  id: number
  readonly key: string
  readonly jobs: Heap<Row>
}

/** The round-robin state of a topic's fairness keys. It is created for the first job that has such a key. */
interface Keys {
  readonly lanes: Map<string, KeyLane>
  readonly order: Heap<KeyLane>
  readonly reserved: Map<string, number>
  readyCount: number
  turn: number
  keylessTurn: number
}

export class MemoryTopic {
  readonly name: string
  /** The jobs by state. Ready jobs with a fairness key are kept in the per-key queues of `#keys` instead. */
  readonly heaps: Readonly<Record<JobState, Heap<Row>>> = {
    delayed: new Heap(),
    ready: new Heap(),
    reserved: new Heap(),
    buried: new Heap()
  }
  readonly byUniqueId = new Map<string, Row>()
  /** For each debounce id, at most one reserved job and one that waits. */
  readonly byDebounceId = new Map<string, Row[]>()
  /** The blocked jobs that have a buried descendant. */
  readonly failed = new Set<Row>()
  /** The number of jobs, including finished ones. */
  rowCount = 0
  #blocked = 0
  #keys: Keys | undefined

  constructor (name: string) {
    this.name = name
  }

  get hasLanes (): boolean {
    return this.#keys !== undefined && this.#keys.readyCount > 0
  }

  get counts (): JobCounts {
    const { delayed, ready, reserved, buried } = this.heaps
    return {
      delayed: delayed.count,
      ready: ready.count + (this.#keys?.readyCount ?? 0),
      reserved: reserved.count,
      buried: buried.count,
      ...this.#blocked > 0 && { blocked: this.#blocked },
      ...this.failed.size > 0 && { failed: this.failed.size }
    }
  }

  /** Indexes a job by its state. Before changing a job's state, rank or counters, {@link remove} it; then re-add it. */
  add (row: Row): void {
    if (row.extras === undefined) this.heaps[row.state as JobState].add(row)
    else this.#place(row, row.extras, 1)
  }

  remove (row: Row): void {
    if (row.extras === undefined) this.heaps[row.state as JobState].remove(row)
    else this.#place(row, row.extras, -1)
  }

  first (state: JobState, count: number): Row[] {
    const lanes = state === 'ready' ? this.#keys?.order.inOrder().take(count).map(({ jobs }) => jobs) ?? [] : []
    const rows = [this.heaps[state], ...lanes].flatMap(heap => heap.inOrder().take(count).toArray())
    return rows.sort((a, b) => isBefore(a, b) ? -1 : 1).slice(0, count)
  }

  reservedByKey (): Map<string, number> {
    const reserved = new Map(this.#keys?.reserved)
    return reserved.set('', reserved.values().reduce((keyless, count) => keyless - count, this.heaps.reserved.count))
  }

  *lanes (): Generator<Lane> {
    const { first } = this.heaps.ready
    if (first !== undefined) yield { key: '', priority: first.rank, served: this.#keys?.keylessTurn ?? 0 }
    for (const { key, rank, id } of this.#keys?.order.inOrder() ?? []) {
      yield { key, priority: rank, served: id }
    }
  }

  head (key: string): Row | undefined {
    return key === '' ? this.heaps.ready.first : this.#keys?.lanes.get(key)?.jobs.first
  }

  /** Moves a fairness key to the back of the round-robin order, after one of its jobs was reserved. */
  serve (key: string): void {
    const keys = this.#keys
    if (keys === undefined) return
    if (key === '') keys.keylessTurn = ++keys.turn
    const lane = keys.lanes.get(key)
    if (lane === undefined) return
    keys.order.remove(lane)
    lane.id = ++keys.turn
    keys.order.add(lane)
  }

  #place (row: Row, { key, buriedDescendants, debounceId }: Extras, change: 1 | -1): void {
    if (debounceId !== '') this.#placeDebounced(row, debounceId, change)
    switch (row.state) {
      case 'done':
      case 'failed':
      case 'cancelled':
        return
      case 'blocked':
        this.#blocked += change
        if (buriedDescendants > 0) this.failed[change === 1 ? 'add' : 'delete'](row)
        return
      case 'ready':
        if (key !== '') return this.#placeInLane(row, key, change)
        break
      case 'reserved':
        if (key !== '') this.#countReserved(key, change)
        break
      case 'delayed':
      case 'buried':
    }
    if (change === 1) this.heaps[row.state].add(row)
    else this.heaps[row.state].remove(row)
  }

  #placeDebounced (row: Row, debounceId: string, change: 1 | -1): void {
    const before = this.byDebounceId.get(debounceId) ?? []
    const rows = change === 1 ? [...before, row] : before.filter(other => other !== row)
    if (rows.length === 0) this.byDebounceId.delete(debounceId)
    else this.byDebounceId.set(debounceId, rows)
  }

  #placeInLane (row: Row, key: string, change: 1 | -1): void {
    const keys = this.#keys ??= {
      lanes: new Map(),
      order: new Heap(),
      reserved: new Map(),
      readyCount: 0,
      turn: 0,
      keylessTurn: 0
    }
    let lane: KeyLane | undefined = keys.lanes.get(key)
    if (lane === undefined) keys.lanes.set(key, lane = { id: ++keys.turn, key, rank: 0, place: 0, jobs: new Heap() })
    else keys.order.remove(lane)
    if (change === 1) lane.jobs.add(row)
    else lane.jobs.remove(row)
    keys.readyCount += change
    if (lane.jobs.first === undefined) {
      keys.lanes.delete(key)
    } else {
      lane.rank = lane.jobs.first.rank
      keys.order.add(lane)
    }
  }

  #countReserved (key: string, change: 1 | -1): void {
    const { reserved } = this.#keys!
    const count = (reserved.get(key) ?? 0) + change
    if (count === 0) reserved.delete(key)
    else reserved.set(key, count)
  }
}
