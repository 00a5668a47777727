/** The jobs of a storage in memory: their changes of state, their results, and the bytes that they take. */
import type { Clock } from '../../base/clock.ts'
import { Heap, type HeapItem } from '../../base/collections/heap.ts'
import { stacksBytesMax } from '../storage/bounds.ts'
import {
  admitResult,
  cancel,
  childCounts,
  type Counter,
  debounce,
  type Ending,
  finishedJobBytes,
  isFinished,
  type JobNode,
  type JobNodes,
  type Move,
  type NodeState
} from '../storage/flow-rules.ts'
import { KeyRates } from '../storage/key-rates.ts'
import { MemoryKeyUsages } from './key-usages.ts'
import { type Extras, MemoryTopic, type Row } from './topic.ts'
import { holdsKey, type NewJob, type Outcome, sweepJobsMax } from '../storage/storage.ts'
import type { ChildFailurePolicy, NewFlowJob, StoredStatus } from '../storage/storage-features.ts'

export interface MemoryNode extends JobNode {
  readonly row: Row
}

/** The fields that link a job to its parent and children when a flow (a tree of jobs) is put. */
export type Relatives = Pick<Extras, 'parent' | 'policy' | 'unfinishedChildren'>

/** The memory of a job without its body, measured and rounded up. */
const rowBytes = 300
const uniqueIdBytes = 100
const extrasBytes = finishedJobBytes - rowBytes
/** The memory counted for a job's fairness key. In the worst case, each job needs its own per-key queue. */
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
  stack: '',
  debounceId: '',
  wasDebounced: false,
  holdsKey: false,
  trace: '',
  keepFailedMs: 0,
  expiry: undefined,
  progress: undefined,
  isResultDropped: false,
  isRun: false,
  age: undefined
}

export class MemoryJobs implements JobNodes<MemoryNode> {
  readonly topics = new Map<string, MemoryTopic>()
  readonly bytesMax: number
  readonly #keyUsages = new MemoryKeyUsages((topic, key, added) => {
    this.#bytes += added * bytesOfKey(key)
    this.topics.get(topic)?.updateLane(key)
  })
  readonly keyRates = new KeyRates(this.#keyUsages)
  readonly #rows = new Map<number, Row>()
  /** The finished jobs whose results no parent needs. This heap orders them by expiry, and the next one by age. */
  readonly #expiring = new Heap<Row>()
  readonly #byAge = new Heap<HeapItem>()
  /** The buried jobs with `keepFailedMs`, by expiry. */
  readonly #failures = new Heap<HeapItem>()
  readonly #finished = { count: 0, bytes: 0 }
  readonly #clock: Clock
  #bytes = 0
  #stacksBytes = 0
  #lastId = 0

  constructor (bytesMax: number, clock: Clock) {
    this.bytesMax = bytesMax
    this.#clock = clock
  }

  /** Yields a topic's jobs whose ids are above `afterId`, in ascending order. */
  *rowsOf (topic: MemoryTopic | undefined, afterId: number): Generator<Row> {
    for (const row of this.#rows.values()) if (row.id > afterId && row.topic === topic) yield row
  }

  row (id: number): Row | undefined {
    const row = this.#rows.get(id)
    return row === undefined || this.#hasExpired(row) ? undefined : row
  }

  /** Counts memory that is not used by jobs, such as that of schedules, toward the storage's limit. */
  charge (bytes: number): void {
    this.#bytes += bytes
  }

  hasCapacity (bytes: number): boolean {
    if (this.#failures.count > 0 || this.#bytes + bytes > this.bytesMax) this.removeExpired()
    if (this.#bytes + bytes > this.bytesMax) this.keyRates.sweep(this.#clock.monotonicMs())
    return this.#bytes + bytes <= this.bytesMax
  }

  /** Returns the id of the existing job with the same topic and idempotency key (`uniqueId`), if there is one. */
  holderOf ({ topic, uniqueId }: Pick<NewJob, 'topic' | 'uniqueId'>): number | undefined {
    const row = uniqueId === undefined ? undefined : this.topics.get(topic)?.byUniqueId.get(uniqueId)
    if (row === undefined || !this.#hasExpired(row)) return row?.id
    this.delete(row)
    return undefined
  }

  insert (job: NewJob, relatives?: Relatives): Row {
    const { topic: name, body, priority, delayMs, ttrMs, uniqueId } = job
    const isBlocked = debounce(this, job) || (relatives !== undefined && relatives.unfinishedChildren > 0)
    let topic = this.topics.get(name)
    if (topic === undefined) this.topics.set(name, topic = new MemoryTopic(name, this.#keyUsages))
    const row: Row = {
      id: ++this.#lastId,
      topic,
      body: Buffer.from(body),
      ttrMs,
      uniqueId,
      priority,
      attempts: 0,
      crashes: 0,
      postponements: 0,
      token: undefined,
      state: 'ready',
      rank: 0,
      place: 0,
      extras: relatives !== undefined || hasExtras(job) ? newExtras(job, relatives) : undefined
    }
    this.#rows.set(row.id, row)
    this.#bytes += bytesOfRow(row)
    topic.rowCount++
    if (uniqueId !== undefined) topic.byUniqueId.set(uniqueId, row)
    this.#enter(row, isBlocked ? 'blocked' : delayMs > 0 ? 'delayed' : 'ready', delayMs)
    return row
  }

  /** Inserts a tree of jobs, and returns the id of its root, which is the last job of the list. */
  insertFlow (jobs: readonly NewFlowJob[], policy: ChildFailurePolicy): number {
    const firstId = this.#lastId + 1
    const counts = childCounts(jobs)
    const rows = jobs.map((job, index) => {
      const parent = job.parent === undefined ? 0 : firstId + job.parent
      return this.insert(job, { parent, policy, unfinishedChildren: counts[index]! })
    })
    for (const [index, { parent }] of jobs.entries()) {
      if (parent !== undefined) (rows[parent]!.extras!.children ??= []).push(firstId + index)
    }
    return this.#lastId
  }

  /** Records that a schedule has put the job. */
  markRun (row: Row): void {
    this.#extrasOf(row).isRun = true
  }

  /** Returns the idempotency key of the job or of its flow's root, if a schedule has put it. */
  runKeyOf (row: Row | undefined): string | undefined {
    if (row?.extras === undefined) return undefined
    return row.extras.isRun ? row.uniqueId : this.runKeyOf(this.#rows.get(row.extras.parent))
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
    if (outcome.to === 'ready') row.postponements = outcome.postponements ?? row.postponements
    if (row.state === 'buried') row.attempts = row.crashes = row.postponements = 0
    if (row.state === 'reserved' && outcome.to === 'ready' && outcome.postpone === true) row.attempts--
    this.#note(row, outcome.error, outcome.stack)
    row.topic.remove(row)
    const holds = row.state === 'reserved' && holdsKey(outcome)
    if (holds || row.extras !== undefined) this.#extrasOf(row).holdsKey = holds
    row.priority = outcome.priority ?? row.priority
    this.#enter(row, delayMs > 0 ? 'delayed' : outcome.to, delayMs)
  }

  delete (row: Row): void {
    const { topic } = row
    topic.remove(row)
    this.#rows.delete(row.id)
    if (row.extras !== undefined) this.#setStack(row.extras)
    if (row.extras?.expiry !== undefined) this.#failures.remove(row.extras.expiry)
    this.#bytes -= bytesOfRow(row)
    freeUniqueId(row)
    if (--topic.rowCount === 0) this.topics.delete(topic.name)
    if (row.extras?.age === undefined) return
    this.#expiring.remove(row)
    this.#byAge.remove(row.extras.age)
    this.#countFinished(-1, -row.body.length)
  }

  /**
   * Cancels expired buried jobs and removes expired results. Storage calls trigger this instead of a timer, which would
   * keep a finished script running.
   *
   * @returns whether more have expired than one call removes
   */
  removeExpired (): boolean {
    for (let left = sweepJobsMax; left > 0; left--) {
      const failure = this.#failures.first
      const result = this.#expiring.first
      if (failure !== undefined && failure.rank <= this.#clock.monotonicMs()) cancel(this, this.node(failure.id))
      else if (result !== undefined && this.#hasExpired(result)) this.delete(result)
      else return false
    }
    return true
  }

  node (id: number): MemoryNode | undefined {
    const row = this.row(id)
    if (row === undefined) return undefined
    const { keepMs, parent, policy, lastError, debounceId, unfinishedChildren, buriedDescendants } = row.extras ??
      noExtras
    const { topic: { name: topic }, state } = row
    return {
      row,
      id,
      topic,
      state,
      keepMs,
      parent,
      policy,
      lastError,
      debounceId,
      unfinishedChildren,
      buriedDescendants
    }
  }

  childIds ({ row }: MemoryNode): readonly number[] {
    return row.extras?.children ?? []
  }

  debounced ({ topic, debounceId }: Pick<JobNode, 'topic' | 'debounceId'>): MemoryNode[] {
    return this.topics.get(topic)?.byDebounceId.get(debounceId)?.map(({ id }) => this.node(id)!) ?? []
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
    this.#setStack(row.extras!)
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

  /** Clears the job's progress when an attempt ends, and stores the attempt's error if it has one. */
  #note (row: Row, error: string | undefined, stack?: string): void {
    if (row.extras !== undefined) row.extras.progress = undefined
    if (error === undefined) return
    const extras = this.#extrasOf(row)
    this.#bytes += error.length - extras.lastError.length
    extras.lastError = error
    this.#setStack(extras, stack)
  }

  #setStack (extras: Extras, stack = ''): void {
    const others = this.#stacksBytes - Buffer.byteLength(extras.stack)
    extras.stack = others + Buffer.byteLength(stack) <= stacksBytesMax(this.bytesMax) ? stack : ''
    this.#stacksBytes = others + Buffer.byteLength(extras.stack)
  }

  /** The only place that changes a job's state. */
  #enter (row: Row, state: NodeState, waitMs: number, token?: string): void {
    row.state = state
    row.token = token
    row.rank = state === 'ready' ? row.priority : state === 'buried' ? 0 : this.#clock.monotonicMs() + waitMs
    if (row.extras !== undefined) this.#followState(row, row.extras)
    row.topic.add(row)
  }

  #followState ({ id, state }: Row, extras: Extras): void {
    const expires = state === 'buried' && extras.keepFailedMs > 0
    if (extras.expiry !== undefined) this.#failures.remove(extras.expiry)
    extras.expiry = expires ? { id, rank: this.#clock.monotonicMs() + extras.keepFailedMs, place: 0 } : undefined
    if (extras.expiry !== undefined) this.#failures.add(extras.expiry)
    if (state !== 'buried' && !isFinished(state)) return
    this.#bytes -= bytesOfKey(extras.debounceId) + (state === 'buried' ? 0 : extras.trace.length)
    extras.wasDebounced ||= extras.debounceId !== ''
    extras.debounceId = ''
    if (state !== 'buried') extras.trace = ''
  }
}

/** Frees the job's idempotency key, unless a new job has taken the key since this job was cancelled. */
function freeUniqueId (row: Row): void {
  const { uniqueId, topic: { byUniqueId } } = row
  if (uniqueId !== undefined && byUniqueId.get(uniqueId) === row) byUniqueId.delete(uniqueId)
}

const plainBytes = ({ body, uniqueId }: Pick<NewJob, 'body' | 'uniqueId'>): number =>
  rowBytes + body.length + (uniqueId === undefined ? 0 : uniqueIdBytes + uniqueId.length)

type Options = Pick<NewJob, 'key' | 'keepMs' | 'keepFailedMs' | 'debounceId' | 'trace'>

const hasExtras = ({ key, keepMs, keepFailedMs, debounceId, trace }: Options): boolean =>
  (key ?? keepMs ?? keepFailedMs ?? debounceId ?? trace) !== undefined

function newExtras (options: Options, relatives: Relatives | undefined): Extras {
  const { key = '', keepMs = 0, keepFailedMs = 0, debounceId = '', trace = '' } = options
  return { ...noExtras, key, keepMs, keepFailedMs, debounceId, trace, ...relatives }
}

const bytesOfKey = (key = ''): number => key === '' ? 0 : keyBytes + key.length

const bytesOfExtras = ({ key, debounceId, trace = '' }: Options): number =>
  extrasBytes + bytesOfKey(key) + bytesOfKey(debounceId) + trace.length

const bytesOfRow = (row: Row): number =>
  plainBytes(row) + (row.extras === undefined ? 0 : bytesOfExtras(row.extras) + row.extras.lastError.length)

/** Returns the memory that a new job will take. */
export const bytesOf = (job: Options & Pick<NewJob, 'body' | 'uniqueId'>, isInFlow = false): number =>
  plainBytes(job) + (isInFlow || hasExtras(job) ? bytesOfExtras(job) : 0)
