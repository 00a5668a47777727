/** The jobs of a storage in memory: their changes of state, their results, and the bytes that they take. */
import type { Clock } from '../../base/clock.ts'
import { Heap, type HeapItem } from '../../base/collections/heap.ts'
import {
  admitResult,
  type Counter,
  type Ending,
  finishedJobBytes,
  isFinished,
  type JobNode,
  type JobNodes,
  type Move,
  type NodeState
} from '../flow-rules.ts'
import { type Extras, MemoryTopic, type Row } from './topic.ts'
import { type NewJob, type Outcome, sweepJobsMax } from '../storage.ts'
import type { StoredStatus } from '../storage-features.ts'

export interface MemoryNode extends JobNode {
  readonly row: Row
}

/** A job's place in a new flow. */
export type Relatives = Pick<Extras, 'parent' | 'policy' | 'unfinishedChildren'>

/** The memory of a job without its body, measured and rounded up. */
const rowBytes = 300
const uniqueIdBytes = 100
const extrasBytes = finishedJobBytes - rowBytes
/** A job may be the only one in its key's lane. */
const keyBytes = 300

const noExtras: Readonly<Extras> = {
  key: '',
  keepMs: 0,
  parent: 0,
  policy: '',
  children: undefined,
  unfinishedChildren: 0,
  buriedDescendants: 0,
  lastError: '',
  progress: undefined,
  isResultDropped: false,
  isRun: false,
  age: undefined
}

export class MemoryJobs implements JobNodes<MemoryNode> {
  readonly topics = new Map<string, MemoryTopic>()
  readonly bytesMax: number
  readonly #rows = new Map<number, Row>()
  /** The finished jobs that are not pinned, by expiry and by age. */
  readonly #expiring = new Heap<Row>()
  readonly #byAge = new Heap<HeapItem>()
  readonly #finished = { count: 0, bytes: 0 }
  readonly #clock: Clock
  #bytes = 0
  #lastId = 0

  constructor (bytesMax: number, clock: Clock) {
    this.bytesMax = bytesMax
    this.#clock = clock
  }

  get nextId (): number {
    return this.#lastId + 1
  }

  row (id: number): Row | undefined {
    const row = this.#rows.get(id)
    return row === undefined || this.#hasExpired(row) ? undefined : row
  }

  /** Counts memory that something else uses within the storage's limit. */
  charge (bytes: number): void {
    this.#bytes += bytes
  }

  hasCapacity (bytes: number): boolean {
    if (this.#bytes + bytes > this.bytesMax) this.removeExpired()
    return this.#bytes + bytes <= this.bytesMax
  }

  /** Returns the id of the job that has this job's unique id. */
  holderOf ({ topic, uniqueId }: NewJob): number | undefined {
    const row = uniqueId === undefined ? undefined : this.topics.get(topic)?.byUniqueId.get(uniqueId)
    if (row === undefined || !this.#hasExpired(row)) return row?.id
    this.delete(row)
    return undefined
  }

  insert ({ topic: name, body, priority, delayMs, ttrMs, uniqueId, key, keepMs }: NewJob, relatives?: Relatives): Row {
    let topic = this.topics.get(name)
    if (topic === undefined) this.topics.set(name, topic = new MemoryTopic(name))
    const isPlain = key === undefined && keepMs === undefined && relatives === undefined
    const row: Row = {
      id: ++this.#lastId,
      topic,
      body: Buffer.from(body),
      ttrMs,
      uniqueId,
      priority,
      attempts: 0,
      crashes: 0,
      token: undefined,
      state: 'ready',
      rank: 0,
      place: 0,
      extras: isPlain ? undefined : { ...noExtras, key: key ?? '', keepMs: keepMs ?? 0, ...relatives }
    }
    this.#rows.set(row.id, row)
    this.#bytes += bytesOfRow(row)
    topic.rowCount++
    if (uniqueId !== undefined) topic.byUniqueId.set(uniqueId, row)
    const isBlocked = relatives !== undefined && relatives.unfinishedChildren > 0
    this.#enter(row, isBlocked ? 'blocked' : delayMs > 0 ? 'delayed' : 'ready', delayMs)
    return row
  }

  /** Records that a schedule has put the job. */
  markRun (row: Row): void {
    this.#extrasOf(row).isRun = true
  }

  /** Starts or extends a reservation. */
  reserve (row: Row, token: string): void {
    row.topic.remove(row)
    this.#enter(row, 'reserved', row.ttrMs, token)
  }

  setProgress (row: Row, progress: Buffer): void {
    this.#extrasOf(row).progress = Buffer.from(progress)
  }

  release (row: Row, outcome: Move): void {
    const delayMs = outcome.to === 'ready' ? outcome.delayMs : 0
    if (row.state === 'buried') row.attempts = row.crashes = 0
    if (row.state === 'reserved' && outcome.to === 'ready' && outcome.postpone === true) row.attempts--
    this.#note(row, outcome.error)
    row.topic.remove(row)
    row.priority = outcome.priority ?? row.priority
    this.#enter(row, delayMs > 0 ? 'delayed' : outcome.to, delayMs)
  }

  delete (row: Row): void {
    const { topic } = row
    topic.remove(row)
    this.#rows.delete(row.id)
    this.#bytes -= bytesOfRow(row)
    freeUniqueId(row)
    if (--topic.rowCount === 0) this.topics.delete(topic.name)
    if (row.extras?.age === undefined) return
    this.#expiring.remove(row)
    this.#byAge.remove(row.extras.age)
    this.#countFinished(-1, -row.body.length)
  }

  /** @returns whether more results have expired than one call removes */
  removeExpired (): boolean {
    for (let left = sweepJobsMax; left > 0; left--) {
      const { first } = this.#expiring
      if (first === undefined || !this.#hasExpired(first)) return false
      this.delete(first)
    }
    return true
  }

  node (id: number): MemoryNode | undefined {
    const row = this.row(id)
    if (row === undefined) return undefined
    const { keepMs, parent, policy, lastError, unfinishedChildren, buriedDescendants } = row.extras ?? noExtras
    const { topic: { name: topic }, state } = row
    return { row, id, topic, state, keepMs, parent, policy, lastError, unfinishedChildren, buriedDescendants }
  }

  childIds ({ row }: MemoryNode): readonly number[] {
    return row.extras?.children ?? []
  }

  content ({ row: { state, rank, body, extras = noExtras } }: MemoryNode): Partial<StoredStatus> {
    if (!isFinished(state)) {
      const { progress } = extras
      return progress === undefined || rank <= this.#clock.monotonicMs() ? {} : { progress: Buffer.from(progress) }
    }
    return extras.isResultDropped ? { isResultDropped: true } : body.length === 0 ? {} : { result: Buffer.from(body) }
  }

  move ({ row }: MemoryNode, outcome: Move): void {
    this.release(row, outcome)
  }

  remove ({ row }: MemoryNode): void {
    this.delete(row)
  }

  finish ({ row, keepMs }: MemoryNode, ending: Ending, outcome: Outcome): void {
    const { result, isDropped } = admitResult(this, outcome)
    this.#note(row, outcome.to === 'deleted' ? undefined : outcome.error)
    this.#bytes += result.length - row.body.length
    row.body = Buffer.from(result)
    row.extras!.isResultDropped = isDropped
    this.#countFinished(0, result.length)
    if (ending === 'cancelled') freeUniqueId(row)
    row.topic.remove(row)
    this.#enter(row, ending, keepMs)
  }

  unpin ({ row, keepMs }: MemoryNode): void {
    if (row.extras!.age !== undefined) return
    row.extras!.age = { id: row.id, rank: row.rank - keepMs, place: 0 }
    this.#byAge.add(row.extras!.age)
    this.#expiring.add(row)
    this.#countFinished(1, 0)
  }

  unblock ({ row }: MemoryNode): void {
    this.release(row, { to: 'ready', delayMs: Math.max(0, row.rank - this.#clock.monotonicMs()) })
  }

  count (id: number, counter: Counter, change: number): void {
    const row = this.#rows.get(id)
    if (row === undefined) return
    row.topic.remove(row)
    row.extras![counter] += change
    row.topic.add(row)
  }

  totals (): { readonly count: number, readonly bytes: number } {
    return this.#finished
  }

  evict (): boolean {
    const { first } = this.#expiring
    if (first === undefined) return false
    this.delete(this.#hasExpired(first) ? first : this.#rows.get(this.#byAge.first!.id)!)
    return true
  }

  #hasExpired (row: Row): boolean {
    return row.extras?.age !== undefined && row.rank <= this.#clock.monotonicMs()
  }

  #countFinished (jobs: number, resultBytes: number): void {
    this.#finished.count += jobs
    this.#finished.bytes += jobs * finishedJobBytes + resultBytes
  }

  #extrasOf (row: Row): Extras {
    if (row.extras === undefined) {
      row.extras = { ...noExtras }
      this.#bytes += extrasBytes
    }
    return row.extras
  }

  /** Ends the progress of an attempt, and stores its error if it has one. */
  #note (row: Row, error: string | undefined): void {
    if (row.extras !== undefined) row.extras.progress = undefined
    if (error === undefined) return
    const extras = this.#extrasOf(row)
    this.#bytes += error.length - extras.lastError.length
    extras.lastError = error
  }

  /** The only place that changes a job's state. */
  #enter (row: Row, state: NodeState, waitMs: number, token?: string): void {
    row.state = state
    row.token = token
    row.rank = state === 'ready' ? row.priority : state === 'buried' ? 0 : this.#clock.monotonicMs() + waitMs
    row.topic.add(row)
  }
}

/** A new job may have taken the unique id since this one was cancelled. */
function freeUniqueId (row: Row): void {
  const { uniqueId, topic: { byUniqueId } } = row
  if (uniqueId !== undefined && byUniqueId.get(uniqueId) === row) byUniqueId.delete(uniqueId)
}

const plainBytes = ({ body, uniqueId }: Pick<NewJob, 'body' | 'uniqueId'>): number =>
  rowBytes + body.length + (uniqueId === undefined ? 0 : uniqueIdBytes + uniqueId.length)

const bytesOfExtras = (key: string): number => extrasBytes + (key === '' ? 0 : keyBytes + key.length)

const bytesOfRow = (row: Row): number =>
  plainBytes(row) + (row.extras === undefined ? 0 : bytesOfExtras(row.extras.key) + row.extras.lastError.length)

/** Returns the memory that a new job will take. */
export const bytesOf = (job: Pick<NewJob, 'body' | 'uniqueId' | 'key' | 'keepMs'>, isInFlow = false): number =>
  plainBytes(job) + (isInFlow || job.key !== undefined || job.keepMs !== undefined ? bytesOfExtras(job.key ?? '') : 0)
