/** The jobs of a storage in memory: their changes of state, their results, and the bytes that they take. */
import type { Clock } from '../../base/clock.ts'
import { Heap, type HeapItem } from '../../base/collections/heap.ts'
import { stacksBytesMax } from '../storage/bounds.ts'
import {
  admitResult,
  cancel,
  childCounts,
  type Counter,
  type Ending,
  finishedJobBytes,
  isFinished,
  type JobNode,
  type JobNodes,
  type Move,
  type NodeState,
  predecessorsOf
} from '../storage/flow-rules.ts'
import { KeyRates } from '../storage/key-rates.ts'
import { MemoryKeyUsages } from './key-usages.ts'
import { type Extras, MemoryTopic, type JobRecord } from './topic.ts'
import { holdsKey, type NewJob, type Outcome, sweepJobsMax } from '../storage/storage.ts'
import type { ChildFailurePolicy, NewFlowJob, StoredStatus } from '../storage/storage-features.ts'

export interface MemoryNode extends JobNode {
  readonly record: JobRecord
}

/** The fields that link a job to its parent and children when a flow (a tree of jobs) is put. */
export type Relatives = Pick<Extras, 'parent' | 'policy' | 'unfinishedChildren'>

/** The memory of a job without its body, measured and rounded up. */
const recordBytes = 300
const idempotencyKeyBytes = 100
const extrasBytes = finishedJobBytes - recordBytes
/** The memory counted for a job's fairness key. In the worst case, each job needs its own per-key queue. */
const keyBytes = 300
/** The same for the key's list and counts. */
const keyListBytes = 300

export const noExtras: Readonly<Extras> = {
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
  holdsKey: false,
  holdEnd: undefined,
  trace: '',
  keepFailedMs: 0,
  expiry: undefined,
  progress: undefined,
  isResultDropped: false,
  isRun: false,
  age: undefined,
  resultAge: undefined
}

export class MemoryJobs implements JobNodes<MemoryNode> {
  readonly topics = new Map<string, MemoryTopic>()
  readonly bytesMax: number
  readonly #keyUsages = new MemoryKeyUsages((topic, key, added) => {
    this.#bytes += added * bytesOfKey(key)
    this.topics.get(topic)?.updateLane(key)
  })
  readonly keyRates = new KeyRates(this.#keyUsages)
  readonly #records = new Map<number, JobRecord>()
  /** The finished jobs whose results no parent needs. This heap orders them by expiry, and the next one by age. */
  readonly #expiring = new Heap<JobRecord>()
  readonly #byAge = new Heap<HeapItem>()
  /** Those of them that have a result, by age. */
  readonly #results = new Heap<HeapItem>()
  /** The buried jobs with `keepFailedMs`, by expiry. */
  readonly #failures = new Heap<HeapItem>()
  readonly #holdEnds = new Heap<HeapItem>()
  readonly #finished = { count: 0, bytes: 0 }
  readonly #clock: Clock
  #bytes = 0
  #stacksBytes = 0
  #lastId = 0

  constructor (bytesMax: number, clock: Clock) {
    this.bytesMax = bytesMax
    this.#clock = clock
  }

  record (id: number): JobRecord | undefined {
    const record = this.#records.get(id)
    return record === undefined || this.#hasExpired(record) ? undefined : record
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
  findUnique ({ topic, uniqueId }: Pick<NewJob, 'topic' | 'uniqueId'>): number | undefined {
    const record = uniqueId === undefined ? undefined : this.topics.get(topic)?.byIdempotencyKey.get(uniqueId)
    if (record === undefined || !this.#hasExpired(record)) return record?.id
    this.delete(record)
    return undefined
  }

  insert (job: NewJob, relatives?: Relatives): JobRecord {
    const { topic: name, body, priority, delayMs, ttrMs, uniqueId } = job
    const { isBlocked: hasPredecessor, holdMs, turn, replaced } = predecessorsOf(this, job)
    const isBlocked = hasPredecessor || (relatives !== undefined && relatives.unfinishedChildren > 0)
    let topic = this.topics.get(name)
    if (topic === undefined) this.topics.set(name, topic = new MemoryTopic(name, this.#keyUsages))
    const record: JobRecord = {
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
      subrank: turn ?? this.#lastId,
      place: 0,
      extras: relatives !== undefined || hasExtras(job) ? newExtras(job, relatives) : undefined
    }
    this.#records.set(record.id, record)
    this.#bytes += bytesOfRecord(record)
    topic.enlist(record)
    if (uniqueId !== undefined) topic.byIdempotencyKey.set(uniqueId, record)
    this.#enter(record, isBlocked ? 'blocked' : delayMs > 0 ? 'delayed' : 'ready', delayMs)
    if (holdMs > 0) this.hold(record.id, holdMs)
    for (const earlier of replaced) cancel(this, earlier)
    return record
  }

  /** Inserts a tree of jobs, and returns the id of its root, which is the last job of the list. */
  insertFlow (jobs: readonly NewFlowJob[], policy: ChildFailurePolicy): number {
    const firstId = this.#lastId + 1
    const counts = childCounts(jobs)
    const records = jobs.map((job, index) => {
      const parent = job.parent === undefined ? 0 : firstId + job.parent
      return this.insert(job, { parent, policy, unfinishedChildren: counts[index]! })
    })
    for (const [index, { parent }] of jobs.entries()) {
      if (parent !== undefined) (records[parent]!.extras!.children ??= []).push(firstId + index)
    }
    return this.#lastId
  }

  /** Records that a schedule has put the job. */
  markRun (record: JobRecord): void {
    this.#extrasOf(record).isRun = true
  }

  /** Returns the idempotency key of the job or of its flow's root, if a schedule has put it. */
  runKeyOf (record: JobRecord | undefined): string | undefined {
    if (record?.extras === undefined) return undefined
    return record.extras.isRun ? record.uniqueId : this.runKeyOf(this.#records.get(record.extras.parent))
  }

  /** Starts or extends a reservation. */
  reserve (record: JobRecord, token: string): void {
    record.topic.remove(record)
    this.#enter(record, 'reserved', record.ttrMs, token)
  }

  setProgress (record: JobRecord, progress: Buffer): void {
    this.#extrasOf(record).progress = Buffer.from(progress)
  }

  release (record: JobRecord, outcome: Move): void {
    const delayMs = outcome.to === 'ready' ? outcome.delayMs : 0
    if (outcome.to === 'ready') record.postponements = outcome.postponements ?? record.postponements
    if (record.state === 'buried') record.attempts = record.crashes = record.postponements = 0
    if (record.state === 'reserved' && outcome.to === 'ready' && outcome.postpone === true) record.attempts--
    this.#note(record, outcome.error, outcome.stack)
    record.topic.remove(record)
    const holds = record.state === 'reserved' && holdsKey(outcome)
    if (holds || record.extras !== undefined) this.#extrasOf(record).holdsKey = holds
    record.priority = outcome.priority ?? record.priority
    this.#enter(record, delayMs > 0 ? 'delayed' : outcome.to, delayMs)
  }

  delete (record: JobRecord): void {
    const { topic } = record
    topic.remove(record)
    this.#records.delete(record.id)
    topic.delist(record, this.#records)
    if (record.extras !== undefined) this.#setStack(record.extras)
    if (record.extras?.expiry !== undefined) this.#failures.remove(record.extras.expiry)
    if (record.extras?.holdEnd !== undefined) this.#holdEnds.remove(record.extras.holdEnd)
    this.#bytes -= bytesOfRecord(record)
    freeIdempotencyKey(record)
    if (topic.ids.size === 0) this.topics.delete(topic.name)
    if (record.extras?.age === undefined) return
    this.#expiring.remove(record)
    this.#byAge.remove(record.extras.age)
    if (record.extras.resultAge !== undefined) this.#results.remove(record.extras.resultAge)
    this.#countFinished(-1, -record.body.length)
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
    const record = this.record(id)
    if (record === undefined) return undefined
    const { key, keepMs, parent, policy, lastError, debounceId, unfinishedChildren, buriedDescendants } =
      record.extras ??
        noExtras
    const { topic: { name: topic }, state } = record
    return {
      record,
      id,
      topic,
      state,
      key,
      keepMs,
      parent,
      policy,
      lastError,
      debounceId,
      turn: record.subrank,
      unfinishedChildren,
      buriedDescendants
    }
  }

  childIds ({ record }: MemoryNode): readonly number[] {
    return record.extras?.children ?? []
  }

  body ({ record }: MemoryNode): Buffer {
    return record.body
  }

  debounced ({ topic, debounceId }: Pick<JobNode, 'topic' | 'debounceId'>): MemoryNode[] {
    return this.topics.get(topic)?.byDebounceId.get(debounceId)?.map(({ id }) => this.node(id)!) ?? []
  }

  content ({ record: { state, rank, body, extras = noExtras } }: MemoryNode): Partial<StoredStatus> {
    if (!isFinished(state)) {
      const { progress } = extras
      return !progress?.length || rank <= this.#clock.monotonicMs() ? {} : { progress: Buffer.from(progress) }
    }
    return extras.isResultDropped ? { isResultDropped: true } : body.length === 0 ? {} : { result: Buffer.from(body) }
  }

  move ({ record }: MemoryNode, outcome: Move): void {
    this.release(record, outcome)
  }

  remove ({ record }: MemoryNode): void {
    this.delete(record)
  }

  finish ({ record, keepMs }: MemoryNode, ending: Ending, outcome: Outcome): void {
    const { result, isDropped } = admitResult(this, outcome)
    this.#note(record, outcome.to === 'deleted' ? undefined : outcome.error)
    this.#setStack(record.extras!)
    this.#bytes += result.length - record.body.length
    record.body = Buffer.from(result)
    record.extras!.isResultDropped = isDropped
    this.#countFinished(0, result.length)
    if (ending === 'cancelled') freeIdempotencyKey(record)
    record.topic.remove(record)
    this.#enter(record, ending, keepMs)
  }

  unpin ({ record, keepMs }: MemoryNode): void {
    if (record.extras!.age !== undefined) return
    record.extras!.age = { id: record.id, rank: record.rank - keepMs, place: 0 }
    this.#byAge.add(record.extras!.age)
    if (record.body.length > 0) this.#results.add(record.extras!.resultAge = { ...record.extras!.age })
    this.#expiring.add(record)
    this.#countFinished(1, 0)
  }

  unblock ({ record }: MemoryNode): void {
    this.release(record, { to: 'ready', delayMs: Math.max(0, record.rank - this.#clock.monotonicMs()) })
  }

  holdMs ({ record: { state, rank, extras } }: MemoryNode): number {
    return state === 'delayed' && extras!.holdsKey ? (extras!.holdEnd?.rank ?? rank) - this.#clock.monotonicMs() : 0
  }

  hold (id: number, holdMs: number): void {
    const record = this.#records.get(id)!
    const endMs = this.#clock.monotonicMs() + holdMs
    record.topic.remove(record)
    record.extras!.holdsKey = true
    if (record.state !== 'delayed' || record.rank <= endMs) return this.#enter(record, 'delayed', holdMs)
    this.#holdEnds.add(record.extras!.holdEnd = { id, rank: endMs, place: 0 })
    record.topic.add(record)
  }

  /** Ends the inherited holds that are shorter than the delays of their jobs. @returns the time until the next ends */
  endHolds (now: number): number {
    for (let left = sweepJobsMax; left > 0; left--) {
      const { first } = this.#holdEnds
      if (first === undefined || first.rank > now) return (first?.rank ?? Infinity) - now
      // A delayed job that is released for the rest of its delay no longer holds its key.
      this.unblock(this.node(first.id)!)
    }
    return 0
  }

  count (id: number, counter: Counter, change: number): void {
    const record = this.#records.get(id)
    if (record === undefined) return
    record.topic.remove(record)
    record.extras![counter] += change
    record.topic.add(record)
  }

  totals (): { readonly count: number, readonly bytes: number } {
    return this.#finished
  }

  evict (helps: boolean): boolean {
    const { first } = this.#expiring
    if (first === undefined) return false
    if (this.#hasExpired(first)) this.delete(first)
    else if (helps && this.#results.count > 0) this.#dropResult(this.#records.get(this.#results.first!.id)!)
    else this.delete(this.#records.get(this.#byAge.first!.id)!)
    return true
  }

  #dropResult (record: JobRecord): void {
    this.#results.remove(record.extras!.resultAge!)
    this.#bytes -= record.body.length
    this.#countFinished(0, -record.body.length)
    record.body = Buffer.alloc(0)
    Object.assign(record.extras!, { resultAge: undefined, isResultDropped: true })
  }

  #hasExpired (record: JobRecord): boolean {
    return record.extras?.age !== undefined && record.rank <= this.#clock.monotonicMs()
  }

  #countFinished (jobs: number, resultBytes: number): void {
    this.#finished.count += jobs
    this.#finished.bytes += jobs * finishedJobBytes + resultBytes
  }

  #extrasOf (record: JobRecord): Extras {
    if (record.extras === undefined) {
      record.extras = { ...noExtras }
      this.#bytes += extrasBytes
    }
    return record.extras
  }

  /** Clears the job's progress when an attempt ends, and stores the attempt's error if it has one. */
  #note (record: JobRecord, error: string | undefined, stack?: string): void {
    if (record.extras !== undefined) record.extras.progress = undefined
    if (error === undefined) return
    const extras = this.#extrasOf(record)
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
  #enter (record: JobRecord, state: NodeState, waitMs: number, token?: string): void {
    record.state = state
    record.token = token
    record.rank = state === 'ready' ? record.priority : state === 'buried' ? 0 : this.#clock.monotonicMs() + waitMs
    if (record.extras !== undefined) this.#followState(record, record.extras)
    record.topic.add(record)
  }

  #followState ({ id, state }: JobRecord, extras: Extras): void {
    if (extras.holdEnd !== undefined) this.#holdEnds.remove(extras.holdEnd)
    extras.holdEnd = undefined
    const expires = state === 'buried' && extras.keepFailedMs > 0
    if (extras.expiry !== undefined) this.#failures.remove(extras.expiry)
    extras.expiry = expires ? { id, rank: this.#clock.monotonicMs() + extras.keepFailedMs, place: 0 } : undefined
    if (extras.expiry !== undefined) this.#failures.add(extras.expiry)
    if (!isFinished(state)) return
    this.#bytes -= bytesOfKey(extras.debounceId) + extras.trace.length
    extras.debounceId = extras.trace = ''
  }
}

/** Frees the job's idempotency key, unless a new job has taken the key since this job was cancelled. */
function freeIdempotencyKey (record: JobRecord): void {
  const { uniqueId, topic: { byIdempotencyKey } } = record
  if (uniqueId !== undefined && byIdempotencyKey.get(uniqueId) === record) byIdempotencyKey.delete(uniqueId)
}

const plainBytes = ({ body, uniqueId }: Pick<NewJob, 'body' | 'uniqueId'>): number =>
  recordBytes + body.length + (uniqueId === undefined ? 0 : idempotencyKeyBytes + uniqueId.length)

type Options = Pick<NewJob, 'key' | 'keepMs' | 'keepFailedMs' | 'debounceId' | 'trace'>

const hasExtras = ({ key, keepMs, keepFailedMs, debounceId, trace }: Options): boolean =>
  (key ?? keepMs ?? keepFailedMs ?? debounceId ?? trace) !== undefined

function newExtras (options: Options, relatives: Relatives | undefined): Extras {
  const { key = '', keepMs = 0, keepFailedMs = 0, debounceId = '', trace = '' } = options
  return { ...noExtras, key, keepMs, keepFailedMs, debounceId, trace, ...relatives }
}

const bytesOfKey = (key = ''): number => key === '' ? 0 : keyBytes + key.length

const bytesOfExtras = ({ key, debounceId, trace = '' }: Options): number =>
  extrasBytes + (key ? keyListBytes + bytesOfKey(key) : 0) + bytesOfKey(debounceId) + trace.length

const bytesOfRecord = (record: JobRecord): number =>
  plainBytes(record) + (record.extras === undefined ? 0 : bytesOfExtras(record.extras) + record.extras.lastError.length)

/** Returns the memory that a new job will take. */
export const bytesOf = (job: Options & Pick<NewJob, 'body' | 'uniqueId'>, isInFlow = false): number =>
  plainBytes(job) + (isInFlow || hasExtras(job) ? bytesOfExtras(job) : 0)
