/** Stores jobs in the memory of one process. */
import type { Clock } from '../../base/clock.ts'
import { isBefore } from '../../base/collections/heap.ts'
import { recogniseCopies } from '../../base/host/copies.ts'
import { programClock } from '../../base/host/program-time.ts'
import { keyRateOf } from '../../protocol/domain/key-rate.ts'
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import type { Size } from '../../client/arguments.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { checkedBytes, checkOptions } from '../queue/arguments.ts'
import { limitedTopicsMax, tooManyPauses } from '../storage/bounds.ts'
import {
  claimFairly,
  expiredOutcome,
  type FairTopic,
  hasLimits,
  type Limited,
  nextTokenMs,
  RateCharges,
  tokensAt,
  tooManyLimits,
  unlimited,
  withLimits
} from '../storage/fair-claim.ts'
import { cancel, checkKeys, childrenOf, inTopic, type Move, settle, statusOf } from '../storage/flow-rules.ts'
import { passedJobsMax, searchedStates, storedRecord, withOptions } from '../storage/local-records.ts'
import { searchStep } from '../storage/search-step.ts'
import { bytesOf, MemoryJobs, noExtras } from './jobs.ts'
import { LocalSchedules } from '../schedules/local-schedules.ts'
import { MemorySchedules } from './schedules.ts'
import type { MemoryTopic, JobRecord } from './topic.ts'
import {
  isUnstarted,
  type JobCounts,
  type JobKey,
  type JobState,
  type JobStorage,
  type NewJob,
  type Outcome,
  type JobInfo,
  type StoredJob,
  type StoredRecord,
  sweepJobsMax
} from '../storage/storage.ts'
import type { AddedJob, Cancellation, JobSearch, SearchPage, StoredSchedule } from '../storage/storage-control.ts'
import type {
  ChildFailurePolicy,
  NewFlowJob,
  NewSchedule,
  JobScheduleInfo,
  StoredChild,
  StoredLimits,
  StoredStatus
} from '../storage/storage-features.ts'

/** Options of `new MemoryStorage()`. */
export interface MemoryStorageOptions {
  /**
   * The memory limit for bodies and per-job overhead; 256 MiB by default. Further jobs are rejected with `QUEUE_FULL`.
   * Kept results take at most a quarter of it. Stack traces take up to a sixteenth in addition.
   */
  readonly bytesMax?: Size | undefined
  /** A clock for tests that control time; the system clock by default. */
  readonly clock?: Clock | undefined
}

const defaultBytesMax = 256 * 1024 ** 2
const due: Move = { to: 'ready', delayMs: 0 }

/**
 * Stores jobs in the memory of this process. It is the fastest storage, but its jobs are lost when the process exits.
 */
export class MemoryStorage implements JobStorage {
  readonly isShared = false
  /** @internal */
  readonly marksStarts = true
  /** @internal */
  readonly hasKeyLimits = true
  readonly #clock: Clock
  readonly #jobs: MemoryJobs
  readonly #limited = new Map<string, Limited>()
  readonly #charges = new RateCharges()
  readonly #paused = new Set<string>()
  #schedules: LocalSchedules | undefined

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: MemoryStorageOptions = {}) {
    checkOptions(options, ['bytesMax', 'clock'])
    const { bytesMax = defaultBytesMax, clock = programClock } = options
    this.#jobs = new MemoryJobs(checkedBytes(bytesMax), clock)
    this.#clock = clock
  }

  async open (): Promise<void> {}
  async close (): Promise<void> {}

  async put (jobs: readonly NewJob[]): Promise<number[]> {
    return (await this.add(jobs)).map(({ id }) => id)
  }

  async add (jobs: readonly NewJob[]): Promise<AddedJob[]> {
    this.#checkCapacity(jobs.reduce((sum, job) => sum + bytesOf(job), 0))
    checkKeys(this.#jobs, jobs)
    return jobs.map(job => {
      const known = this.#jobs.findUnique(job)
      return { id: known ?? this.#jobs.insert(job).id, isNew: known === undefined }
    })
  }

  async claim (wanted: readonly string[], count: number, token: string): Promise<StoredJob[]> {
    const names = wanted.filter(name => !this.#paused.has(name))
    const { topics } = this.#jobs
    if (names.some(name => this.#limited.has(name) || topics.get(name)?.hasLanes === true)) {
      return this.#claimFairly(names.flatMap(name => topics.get(name) ?? []), count, token)
    }
    const claimed: StoredJob[] = []
    while (claimed.length < count) {
      let best: JobRecord | undefined
      for (const name of names) {
        const first = topics.get(name)?.head('')
        if (first !== undefined && (best === undefined || isBefore(first, best))) best = first
      }
      if (best === undefined) break
      claimed.push(this.#reserve(best, token))
    }
    return claimed
  }

  async finish (
    { id }: JobKey,
    token: string | undefined,
    outcome: Outcome,
    onCancelled?: () => void
  ): Promise<boolean> {
    const record = this.#jobs.record(id)
    if (record === undefined || !this.#isHeldBy(record, token) || (outcome.from ?? record.state) !== record.state) {
      return false
    }
    if (isUnstarted(token, outcome)) this.#refund(record, token)
    return this.#settle(record, outcome, onCancelled)
  }

  async extend ({ id }: JobKey, token: string, progress?: Buffer): Promise<boolean> {
    const record = this.#jobs.record(id)
    if (record === undefined || !this.#isHeldBy(record, token)) return false
    this.#jobs.reserve(record, token)
    if (progress !== undefined) this.#jobs.setProgress(record, progress)
    return true
  }

  async sweep (names: readonly string[]): Promise<number> {
    let waitMs = this.#jobs.removeExpired() ? 0 : Infinity
    if (this.#schedules !== undefined) waitMs = Math.min(waitMs, this.#schedules.tick())
    const now = this.#clock.monotonicMs()
    const { topics, keyRates } = this.#jobs
    waitMs = Math.min(waitMs, keyRates.sweep(now), this.#jobs.endHolds(now))
    let left = sweepJobsMax
    for (const name of names) {
      const topic = topics.get(name)
      if (topic === undefined) continue
      const { delayed, reserved } = topic.heaps
      for (; left > 0 && (delayed.first?.rank ?? Infinity) <= now; left--) this.#jobs.release(delayed.first!, due)
      for (; left > 0 && (reserved.first?.rank ?? Infinity) <= now; left--) this.#expire(reserved.first!)
    }
    // This needs a second loop, because expiring a reservation above may unblock a job in a topic already visited.
    for (const name of names) {
      const topic = topics.get(name)
      if (topic !== undefined) waitMs = Math.min(waitMs, this.#waitMs(topic, now))
    }
    return Math.max(0, waitMs)
  }

  async find (id: number): Promise<StoredRecord | undefined> {
    this.#jobs.removeExpired()
    const record = this.#jobs.record(id)
    return record && this.#seen(record)
  }

  async first (name: string, state: JobState, count: number): Promise<JobInfo[]> {
    return this.#jobs.topics.get(name)?.first(state, count).map(record => this.#seen(record) as JobInfo) ?? []
  }

  async counts (name?: string, key?: string): Promise<Map<string, JobCounts>> {
    const { topics } = this.#jobs
    const chosen = name === undefined ? [...topics.values()] : [topics.get(name)].filter(topic => topic !== undefined)
    const counts = chosen.map(topic => [topic.name, topic.counts(key)] as const)
    return new Map(counts.filter(([, counts]) => Object.values(counts).some(count => count > 0)))
  }

  async status (id: number, _waiting?: AbortSignal, topic?: string): Promise<StoredStatus> {
    this.#jobs.removeExpired()
    return statusOf(this.#jobs, inTopic(this.#jobs.node(id), topic))
  }

  async forget ({ id, topic }: JobKey): Promise<boolean> {
    const record = this.#jobs.record(id)
    if (record?.extras?.age === undefined || record.topic.name !== topic) return false
    this.#jobs.delete(record)
    return true
  }

  async putFlow (jobs: readonly NewFlowJob[], policy: ChildFailurePolicy): Promise<number> {
    return (await this.addFlow(jobs, policy)).id
  }

  async addFlow (jobs: readonly NewFlowJob[], policy: ChildFailurePolicy): Promise<AddedJob> {
    this.#checkCapacity(jobs.reduce((sum, job) => sum + bytesOf(job, true), 0))
    checkKeys(this.#jobs, jobs)
    const known = this.#jobs.findUnique(jobs.at(-1)!)
    return { id: known ?? this.#jobs.insertFlow(jobs, policy), isNew: known === undefined }
  }

  async children (id: number): Promise<StoredChild[]> {
    return childrenOf(this.#jobs, this.#jobs.node(id))
  }

  async cancel (id: number): Promise<Cancellation> {
    return cancel(this.#jobs, this.#jobs.node(id))
  }

  async findId (topic: string, uniqueId: string): Promise<number | undefined> {
    this.#jobs.removeExpired()
    return this.#jobs.findUnique({ topic, uniqueId })
  }

  async setPaused (topic: string, isPaused: boolean): Promise<void> {
    if (!isPaused) this.#paused.delete(topic)
    else if (this.#paused.size < jobBounds.pausedTubesMax) this.#paused.add(topic)
    else if (!this.#paused.has(topic)) throw tooManyPauses()
  }

  async isPaused (topic: string): Promise<boolean> {
    return this.#paused.has(topic)
  }

  async search (topic: string, search: JobSearch): Promise<SearchPage> {
    this.#jobs.removeExpired()
    const { state, key, cursor = 0 } = search
    const states = searchedStates(search)
    const ids = this.#jobs.topics.get(topic)?.candidates(state, key, Number(cursor)) ?? []
    const jobs = ids.values().flatMap(id => {
      const record = this.#jobs.record(id)
      return record !== undefined && states.includes(record.state) ? [this.#seen(record)] : []
    })
    return { ...ids.length === passedJobsMax && { cursor: String(ids.at(-1)) }, ...searchStep(jobs, search) }
  }

  async setLimits (topic: string, limits: StoredLimits): Promise<void> {
    const before = keyRateOf(this.#limitedOf(topic).limits)
    this.#jobs.keyRates.change(topic, before, keyRateOf(limits), this.#clock.monotonicMs())
    if (!hasLimits(limits)) {
      this.#limited.delete(topic)
      return
    }
    if (!this.#limited.has(topic) && this.#limited.size >= limitedTopicsMax) throw tooManyLimits()
    this.#limited.set(topic, withLimits(this.#limitedOf(topic), { ...limits }, this.#clock.monotonicMs()))
  }

  async limits (topic: string): Promise<StoredLimits> {
    return { ...this.#limitedOf(topic).limits }
  }

  async setSchedule (schedule: NewSchedule): Promise<void> {
    this.#schedules ??= new LocalSchedules(
      new MemorySchedules(this.#jobs, this.#clock, bytes => this.#checkCapacity(bytes))
    )
    this.#schedules.set(schedule)
  }

  async deleteSchedule (name: string, topic?: string): Promise<boolean> {
    return this.#schedules?.delete(name, topic) ?? false
  }

  async findSchedule (name: string, topic?: string): Promise<StoredSchedule | undefined> {
    return this.#schedules?.find(name, topic)
  }

  async setSchedulePaused (name: string, topic: string | undefined, isPaused: boolean): Promise<boolean> {
    return this.#schedules?.setPaused(name, topic, isPaused) ?? false
  }

  async triggerSchedule (name: string, topic?: string): Promise<number | undefined> {
    return this.#schedules?.trigger(name, topic)
  }

  async listSchedules (): Promise<JobScheduleInfo[]> {
    return this.#schedules?.list() ?? []
  }

  #checkCapacity (bytes: number): void {
    if (this.#jobs.hasCapacity(bytes)) return
    const message = `the jobs in memory have reached their limit of ${this.#jobs.bytesMax} bytes`
    throw new RingMQError('QUEUE_FULL', message, { canRetry: true })
  }

  #limitedOf (topic: string): Limited {
    return this.#limited.get(topic) ?? unlimited
  }

  #claimFairly (topics: readonly MemoryTopic[], count: number, token: string): StoredJob[] {
    const nowMs = this.#clock.monotonicMs()
    const claimed: StoredJob[] = []
    const views = topics.map((topic): FairTopic => ({
      limits: this.#limitedOf(topic.name).limits,
      tokens: tokensAt(this.#limitedOf(topic.name), nowMs),
      reserved: topic.reservedByKey(),
      lanes: () => topic.lanes(),
      head: key => topic.head(key),
      reserve: (id, key) => {
        claimed.push(this.#reserve(this.#jobs.record(id)!, token))
        topic.serve(key)
        const rate = keyRateOf(this.#limitedOf(topic.name).limits)
        if (rate === undefined) return
        this.#jobs.keyRates.charge(topic.name, key, rate, nowMs)
        this.#charges.note(topic.name, token, nowMs)
      }
    }))
    for (const [index, taken] of claimFairly(views, count).entries()) {
      const { name } = topics[index]!
      if (taken > 0 && views[index]!.tokens < Infinity) {
        this.#limited.set(name, this.#charges.charge(this.#limitedOf(name), name, token, taken, nowMs))
      }
    }
    return claimed
  }

  #refund ({ topic: { name: topic }, extras }: JobRecord, token: string): void {
    const [before, nowMs] = [this.#limitedOf(topic), this.#clock.monotonicMs()]
    const chargedMs = this.#charges.timeOf(topic, token)
    this.#jobs.keyRates.refund(topic, extras?.key ?? '', keyRateOf(before.limits), chargedMs, nowMs)
    const limited = this.#charges.refund(before, topic, token, nowMs)
    if (limited !== undefined) this.#limited.set(topic, limited)
  }

  #reserve (record: JobRecord, token: string): StoredJob {
    record.attempts++
    this.#jobs.reserve(record, token)
    const { trace = '' } = record.extras ?? {}
    return trace === '' ? stored(record, this.#jobs) : { ...stored(record, this.#jobs), trace }
  }

  #settle (record: JobRecord, outcome: Outcome, onCancelled?: () => void): boolean {
    if (record.extras !== undefined) return settle(this.#jobs, this.#jobs.node(record.id)!, outcome, onCancelled)
    if (outcome.to === 'deleted') this.#jobs.delete(record)
    else this.#jobs.release(record, outcome)
    return true
  }

  #expire (record: JobRecord): void {
    record.crashes++
    const hadProgress = record.extras?.progress !== undefined
    this.#settle(record, expiredOutcome(record.attempts, hadProgress, this.#limitedOf(record.topic.name).limits))
  }

  #waitMs (topic: MemoryTopic, now: number): number {
    const { delayed, reserved } = topic.heaps
    const waitMs = Math.min(delayed.first?.rank ?? Infinity, reserved.first?.rank ?? Infinity) - now
    const limited = this.#limited.get(topic.name)
    const mayThrottle = limited !== undefined && (topic.head('') !== undefined || topic.hasLanes)
    return mayThrottle ? Math.min(waitMs, nextTokenMs(limited, now)) : waitMs
  }

  #isHeldBy (record: JobRecord, token: string | undefined): boolean {
    return record.token === token && (token === undefined || record.rank > this.#clock.monotonicMs())
  }

  #seen (record: JobRecord): StoredRecord {
    const { state, rank, extras = noExtras } = record
    const details = { ...extras, state, leftMs: rank - this.#clock.monotonicMs() }
    return storedRecord(stored(record, this.#jobs), details, this.#clock.wallMs())
  }
}
recogniseCopies(MemoryStorage, 'MemoryStorage')

function stored (record: JobRecord, jobs: MemoryJobs): StoredJob {
  const { id, topic, body, priority, ttrMs, attempts, crashes, postponements, uniqueId, extras } = record
  const job = { id, topic: topic.name, body: Buffer.from(body), priority, ttrMs, attempts, crashes }
  if (postponements > 0) Object.assign(job, { postponements })
  if (uniqueId !== undefined && record.state !== 'cancelled') Object.assign(job, { idempotencyKey: uniqueId })
  return extras === undefined ? job : withOptions(job, extras, jobs.runKeyOf(record))
}
