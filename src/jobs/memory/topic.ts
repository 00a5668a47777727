/** The jobs of one topic in memory, ordered by state and by fairness key. */
import { ChurnMap } from '../../base/collections/churn-map.ts'
import { Heap, type HeapItem, isBefore } from '../../base/collections/heap.ts'
import type { Lane } from '../storage/fair-claim.ts'
import { isFinished, type JobNode, type NodeState } from '../storage/flow-rules.ts'
import type { KeyUsages } from '../storage/key-rates.ts'
import { passedJobsMax } from '../storage/local-records.ts'
import type { JobCounts, JobState } from '../storage/storage.ts'
import { IdList } from './id-list.ts'

/** The fields that only some jobs have. In them, 0 and the empty text mean none. */
export interface Extras extends Pick<JobNode, 'keepMs' | 'parent' | 'policy'> {
  readonly key: string
  children: number[] | undefined
  unfinishedChildren: number
  buriedDescendants: number
  lastError: string
  stack: string
  debounceId: string
  /** Whether the job holds its fairness key while it is delayed. */
  holdsKey: boolean
  /** Set if an inherited hold ends before the delay, at this heap item's `rank`. */
  holdEnd: HeapItem | undefined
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
  /** The same for the heap that evicts results. Set while such a job has one. */
  resultAge: HeapItem | undefined
}

export interface JobRecord {
  readonly id: number
  readonly topic: MemoryTopic
  /** The job's body, which is replaced by its result when the job finishes. */
  body: Buffer
  readonly ttrMs: number
  readonly uniqueId: string | undefined
  priority: number
  attempts: number
  crashes: number
  postponements: number
  /** The token of the reservation, or undefined in every other state. */
  token: string | undefined
  state: NodeState
  /**
   * The heap's sort key: the priority of a ready job, 0 for a buried job, and otherwise the end of the delay, of the
   * reservation, or of the time for which the result is kept.
   */
  rank: number
  /** The job's {@link JobNode.turn}. */
  readonly subrank: number
  place: number
  extras: Extras | undefined
}

/** The ready jobs of one fairness key. `rank` is their best priority, and `id` the key's round-robin position. */
interface KeyLane extends HeapItem {
  id: number
  readonly key: string
  readonly jobs: Heap<JobRecord>
  /** The heap that has the lane: `order` or `waiting`. */
  heap: Heap<KeyLane> | undefined
}

/** The round-robin state of a topic's fairness keys. It is created for the first job that has such a key. */
interface Keys {
  readonly lanes: ChurnMap<string, KeyLane>
  readonly order: Heap<KeyLane>
  /** The lanes of the keys that are held or throttled. */
  readonly waiting: Heap<KeyLane>
  readonly reserved: Map<string, number>
  readyCount: number
  turn: number
  keylessTurn: number
}

const noCounts = { delayed: 0, ready: 0, reserved: 0, buried: 0, blocked: 0, failed: 0 }

/** All jobs of one fairness key. Its `failed` counts the blocked jobs that have a buried descendant. */
interface KeyJobs {
  readonly ids: IdList
  readonly counts: Record<keyof JobCounts, number>
}

export class MemoryTopic {
  readonly name: string
  /** The jobs by state. Ready jobs with a fairness key are kept in the per-key queues of `#keys` instead. */
  readonly heaps: Readonly<Record<JobState, Heap<JobRecord>>> = {
    delayed: new Heap(),
    ready: new Heap(),
    reserved: new Heap(),
    buried: new Heap()
  }
  readonly byIdempotencyKey = new Map<string, JobRecord>()
  /** For each debounce id, at most one reserved job and one other. */
  readonly byDebounceId = new Map<string, JobRecord[]>()
  /** All jobs, including finished ones. */
  readonly ids = new IdList()
  readonly #byKey = new ChurnMap<string, KeyJobs>()
  /** The jobs in the states that have no heap. `failed` includes the blocked jobs that have a buried descendant. */
  readonly #sets: Partial<Record<NodeState, ChurnMap<number, JobRecord>>> = {}
  #blocked = 0
  #failed = 0
  #keys: Keys | undefined
  /** The number of delayed jobs that hold each fairness key. */
  #holds: Map<string, number> | undefined
  readonly #usages: KeyUsages

  constructor (name: string, usages: KeyUsages) {
    this.name = name
    this.#usages = usages
  }

  /** Whether a fairness key that is neither held nor throttled has ready jobs. */
  get hasLanes (): boolean {
    return this.#keys !== undefined && this.#keys.order.count > 0
  }

  counts (key: string | undefined): JobCounts {
    if (key !== undefined) {
      const { blocked, failed, ...counts } = this.#byKey.get(key)?.counts ?? noCounts
      return { ...counts, ...blocked > 0 && { blocked }, ...failed > 0 && { failed } }
    }
    const { delayed, ready, reserved, buried } = this.heaps
    return {
      delayed: delayed.count,
      ready: ready.count + (this.#keys?.readyCount ?? 0),
      reserved: reserved.count,
      buried: buried.count,
      ...this.#blocked > 0 && { blocked: this.#blocked },
      ...this.#failed > 0 && { failed: this.#failed }
    }
  }

  /** Adds a new job to the lists, before {@link add}. */
  enlist ({ id, extras }: JobRecord): void {
    this.ids.add(id)
    if (extras === undefined || extras.key === '') return
    let ofKey = this.#byKey.get(extras.key)
    if (ofKey === undefined) this.#byKey.set(extras.key, ofKey = { ids: new IdList(), counts: { ...noCounts } })
    ofKey.ids.add(id)
  }

  /** Takes a job off the lists, after {@link remove}. `records` has the jobs that stay. */
  delist ({ extras }: JobRecord, records: ReadonlyMap<number, JobRecord>): void {
    this.ids.removeOne(records)
    if (extras === undefined || extras.key === '') return
    const { ids } = this.#byKey.get(extras.key)!
    ids.removeOne(records)
    if (ids.size === 0) this.#byKey.delete(extras.key)
  }

  /** Returns the ids above `afterId` at which a search looks next, in ascending order. They are all if they are few. */
  candidates (state: NodeState | undefined, key: string | undefined, afterId: number): number[] {
    const list = key === undefined ? this.ids : this.#byKey.get(key)?.ids
    const count = state === undefined
      ? Infinity
      : this.#sets[state]?.size ?? this.counts(undefined)[state as JobState] ?? 0
    if (list === undefined || count >= Math.min(list.size, passedJobsMax)) {
      return list?.after(afterId, passedJobsMax) ?? []
    }
    const records = state! in this.heaps
      ? this.first(state as JobState, count)
      : [...this.#sets[state!]?.values() ?? []]
    return records.map(({ id }) => id).filter(id => id > afterId).sort((a, b) => a - b)
  }

  /** Indexes a job by its state. Before changing a job's state, rank or counters, {@link remove} it; then re-add it. */
  add (record: JobRecord): void {
    if (record.extras === undefined) this.heaps[record.state as JobState].add(record)
    else this.#place(record, record.extras, 1)
  }

  remove (record: JobRecord): void {
    if (record.extras === undefined) this.heaps[record.state as JobState].remove(record)
    else this.#place(record, record.extras, -1)
  }

  first (state: JobState, count: number): JobRecord[] {
    const orders = state === 'ready' && this.#keys !== undefined ? [this.#keys.order, this.#keys.waiting] : []
    const lanes = orders.flatMap(order => order.inOrder().take(count).map(({ jobs }) => jobs).toArray())
    const records = [this.heaps[state], ...lanes].flatMap(heap => heap.inOrder().take(count).toArray())
    return records.sort((a, b) => isBefore(a, b) ? -1 : 1).slice(0, count)
  }

  reservedByKey (): Map<string, number> {
    const reserved = new Map(this.#keys?.reserved)
    return reserved.set('', reserved.values().reduce((keyless, count) => keyless - count, this.heaps.reserved.count))
  }

  *lanes (): Generator<Lane> {
    const first = this.head('')
    if (first !== undefined) yield { key: '', priority: first.rank, served: this.#keys?.keylessTurn ?? 0 }
    for (const { key, rank, id } of this.#keys?.order.inOrder() ?? []) {
      yield { key, priority: rank, served: id }
    }
  }

  /** Returns the next ready job of a fairness key, unless the key is held or throttled. */
  head (key: string): JobRecord | undefined {
    if (this.#waits(key)) return undefined
    return key === '' ? this.heaps.ready.first : this.#keys?.lanes.get(key)?.jobs.first
  }

  /** Moves a fairness key to the back of the round-robin order, after one of its jobs was reserved. */
  serve (key: string): void {
    const keys = this.#keys
    if (keys === undefined) return
    if (key === '') keys.keylessTurn = ++keys.turn
    const lane = keys.lanes.get(key)
    if (lane === undefined) return
    lane.heap!.remove(lane)
    lane.id = ++keys.turn
    lane.heap!.add(lane)
  }

  /** Call it when a fairness key has begun or ceased to be held or throttled. */
  updateLane (key: string): void {
    const lane = this.#keys?.lanes.get(key)
    if (lane !== undefined) this.#sort(lane, this.#keys!)
  }

  #waits (key: string): boolean {
    return this.#holds?.has(key) === true || this.#usages.get(this.name, key)?.isThrottled === true
  }

  #place (record: JobRecord, { key, buriedDescendants, debounceId, holdsKey }: Extras, change: 1 | -1): void {
    if (debounceId !== '') this.#placeDebounced(record, debounceId, change)
    const counts = key === '' ? undefined : this.#byKey.get(key)!.counts
    if (counts !== undefined && !isFinished(record.state)) counts[record.state] += change
    switch (record.state) {
      case 'done':
      case 'failed':
      case 'cancelled':
        return this.#placeInSet(record, record.state, change)
      case 'blocked':
        this.#blocked += change
        if (buriedDescendants === 0) return this.#placeInSet(record, 'blocked', change)
        this.#failed += change
        if (counts !== undefined) counts.failed += change
        return this.#placeInSet(record, 'failed', change)
      case 'ready':
        if (key !== '') return this.#placeInLane(record, key, change)
        break
      case 'reserved':
        if (key !== '') addTo(this.#keys!.reserved, key, change)
        break
      case 'delayed':
        if (!holdsKey) break
        addTo(this.#holds ??= new Map(), key, change)
        this.updateLane(key)
        break
      case 'buried':
    }
    if (change === 1) this.heaps[record.state].add(record)
    else this.heaps[record.state].remove(record)
  }

  #placeInSet (record: JobRecord, state: NodeState, change: 1 | -1): void {
    const set = this.#sets[state] ??= new ChurnMap()
    if (change === 1) set.set(record.id, record)
    else set.delete(record.id)
  }

  #placeDebounced (record: JobRecord, debounceId: string, change: 1 | -1): void {
    const before = this.byDebounceId.get(debounceId) ?? []
    const records = change === 1 ? [...before, record] : before.filter(other => other !== record)
    if (records.length === 0) this.byDebounceId.delete(debounceId)
    else this.byDebounceId.set(debounceId, records)
  }

  #placeInLane (record: JobRecord, key: string, change: 1 | -1): void {
    const keys = this.#keys ??= {
      lanes: new ChurnMap(),
      order: new Heap(),
      waiting: new Heap(),
      reserved: new Map(),
      readyCount: 0,
      turn: 0,
      keylessTurn: 0
    }
    let lane: KeyLane | undefined = keys.lanes.get(key)
    if (lane === undefined) {
      keys.lanes.set(key, lane = { id: ++keys.turn, key, rank: 0, place: 0, jobs: new Heap(), heap: undefined })
    }
    if (change === 1) lane.jobs.add(record)
    else lane.jobs.remove(record)
    keys.readyCount += change
    this.#sort(lane, keys)
  }

  #sort (lane: KeyLane, keys: Keys): void {
    lane.heap?.remove(lane)
    if (lane.jobs.first === undefined) {
      keys.lanes.delete(lane.key)
    } else {
      lane.rank = lane.jobs.first.rank
      lane.heap = this.#waits(lane.key) ? keys.waiting : keys.order
      lane.heap.add(lane)
    }
  }
}

function addTo (counts: Map<string, number>, key: string, change: 1 | -1): void {
  const count = (counts.get(key) ?? 0) + change
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
}
