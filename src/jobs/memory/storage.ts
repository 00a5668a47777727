/** Stores jobs in the memory of one process. */
import { type Clock, systemClock } from '../../base/clock.ts'
import { isBefore } from '../../base/collections/heap.ts'
import type { Size } from '../../client/arguments.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { checkedBytes, checkOptions } from '../arguments.ts'
import { limitedTopicsMax } from '../bounds.ts'
import {
  claimFairly,
  expiredOutcome,
  type FairTopic,
  hasLimits,
  type Limited,
  nextTokenMs,
  tokensAt,
  tooManyLimits,
  unlimited,
  withLimits
} from '../fair-claim.ts'
import { childCounts, childrenOf, isFinished, type Move, settle, statusOf, withOptions } from '../flow-rules.ts'
import { bytesOf, MemoryJobs } from './jobs.ts'
import { MemorySchedules } from './schedules.ts'
import type { MemoryTopic, Row } from './topic.ts'
import {
  type JobCounts,
  type JobKey,
  type JobState,
  type JobStorage,
  type NewJob,
  type Outcome,
  type SeenJob,
  seenState,
  type StoredJob,
  sweepJobsMax
} from '../storage.ts'
import type {
  ChildFailurePolicy,
  NewFlowJob,
  NewSchedule,
  SeenSchedule,
  StoredChild,
  StoredLimits,
  StoredStatus
} from '../storage-features.ts'

/** Options of `new MemoryStorage()`. */
export interface MemoryStorageOptions {
  /**
   * The memory limit for bodies and per-job overhead; 256 MiB by default. Further jobs are rejected with `QUEUE_FULL`.
   * Kept results take at most a quarter of it.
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
  readonly #clock: Clock
  readonly #jobs: MemoryJobs
  readonly #limited = new Map<string, Limited>()
  #schedules: MemorySchedules | undefined

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: MemoryStorageOptions = {}) {
    checkOptions(options, ['bytesMax', 'clock'])
    const { bytesMax = defaultBytesMax, clock = systemClock } = options
    this.#jobs = new MemoryJobs(checkedBytes(bytesMax), clock)
    this.#clock = clock
  }

  async open (): Promise<void> {}
  async close (): Promise<void> {}

  async put (jobs: readonly NewJob[]): Promise<number[]> {
    this.#checkCapacity(jobs.reduce((sum, job) => sum + bytesOf(job), 0))
    return jobs.map(job => this.#jobs.holderOf(job) ?? this.#jobs.insert(job).id)
  }

  async claim (names: readonly string[], count: number, token: string): Promise<StoredJob[]> {
    const { topics } = this.#jobs
    if (names.some(name => this.#limited.has(name) || topics.get(name)?.hasLanes === true)) {
      return this.#claimFairly(names.flatMap(name => topics.get(name) ?? []), count, token)
    }
    const claimed: StoredJob[] = []
    while (claimed.length < count) {
      let best: Row | undefined
      for (const name of names) {
        const first = topics.get(name)?.heaps.ready.first
        if (first !== undefined && (best === undefined || isBefore(first, best))) best = first
      }
      if (best === undefined) break
      claimed.push(this.#reserve(best, token))
    }
    return claimed
  }

  async finish ({ id }: JobKey, token: string | undefined, outcome: Outcome): Promise<boolean> {
    const row = this.#jobs.row(id)
    return row !== undefined && this.#isHeldBy(row, token) && this.#settle(row, outcome)
  }

  async extend ({ id }: JobKey, token: string, progress?: Buffer): Promise<boolean> {
    const row = this.#jobs.row(id)
    if (row === undefined || !this.#isHeldBy(row, token)) return false
    this.#jobs.reserve(row, token)
    if (progress !== undefined) this.#jobs.setProgress(row, progress)
    return true
  }

  async sweep (names: readonly string[]): Promise<number> {
    let waitMs = this.#jobs.removeExpired() ? 0 : Infinity
    if (this.#schedules !== undefined) waitMs = Math.min(waitMs, this.#schedules.tick(this.#clock.wallMs()))
    const now = this.#clock.monotonicMs()
    const { topics } = this.#jobs
    let left = sweepJobsMax
    for (const name of names) {
      const topic = topics.get(name)
      if (topic === undefined) continue
      const { delayed, reserved } = topic.heaps
      for (; left > 0 && (delayed.first?.rank ?? Infinity) <= now; left--) this.#jobs.release(delayed.first!, due)
      for (; left > 0 && (reserved.first?.rank ?? Infinity) <= now; left--) this.#expire(reserved.first!)
    }
    // An expired reservation may have unblocked a job of a topic that was swept before.
    for (const name of names) {
      const topic = topics.get(name)
      if (topic !== undefined) waitMs = Math.min(waitMs, this.#waitMs(topic, now))
    }
    return Math.max(0, waitMs)
  }

  async find (id: number): Promise<SeenJob | undefined> {
    const row = this.#jobs.row(id)
    return row === undefined || isFinished(row.state) ? undefined : this.#seen(row, row.state)
  }

  async first (name: string, state: JobState, count: number): Promise<SeenJob[]> {
    return this.#jobs.topics.get(name)?.first(state, count).map(row => this.#seen(row, state)) ?? []
  }

  async counts (name?: string): Promise<Map<string, JobCounts>> {
    const { topics } = this.#jobs
    const chosen = name === undefined ? [...topics.values()] : [topics.get(name)].filter(topic => topic !== undefined)
    const counts = chosen.map(({ name, counts }) => [name, counts] as const)
    return new Map(counts.filter(([, counts]) => Object.values(counts).some(count => count > 0)))
  }

  async status (id: number): Promise<StoredStatus> {
    return statusOf(this.#jobs, this.#jobs.node(id))
  }

  async putFlow (jobs: readonly NewFlowJob[], policy: ChildFailurePolicy): Promise<number> {
    this.#checkCapacity(jobs.reduce((sum, job) => sum + bytesOf(job, true), 0))
    const known = this.#jobs.holderOf(jobs.at(-1)!)
    if (known !== undefined) return known
    const firstId = this.#jobs.nextId
    const counts = childCounts(jobs)
    const rows = jobs.map((job, index) => {
      const parent = job.parent === undefined ? 0 : firstId + job.parent
      return this.#jobs.insert(job, { parent, policy, unfinishedChildren: counts[index]! })
    })
    for (const [index, { parent }] of jobs.entries()) {
      if (parent !== undefined) (rows[parent]!.extras!.children ??= []).push(firstId + index)
    }
    return rows.at(-1)!.id
  }

  async children (id: number): Promise<StoredChild[]> {
    return childrenOf(this.#jobs, this.#jobs.node(id))
  }

  async setLimits (topic: string, limits: StoredLimits): Promise<void> {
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
    this.#schedules ??= new MemorySchedules(this.#jobs)
    const bytes = this.#schedules.growth(schedule)
    if (bytes > 0) this.#checkCapacity(bytes)
    this.#schedules.set(schedule, this.#clock.wallMs())
  }

  async deleteSchedule (name: string): Promise<boolean> {
    return this.#schedules?.delete(name) ?? false
  }

  async listSchedules (): Promise<SeenSchedule[]> {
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
        claimed.push(this.#reserve(this.#jobs.row(id)!, token))
        topic.serve(key)
      }
    }))
    for (const [index, taken] of claimFairly(views, count).entries()) {
      const { limits, tokens } = views[index]!
      if (tokens < Infinity) this.#limited.set(topics[index]!.name, { limits, tokens: tokens - taken, atMs: nowMs })
    }
    return claimed
  }

  #reserve (row: Row, token: string): StoredJob {
    row.attempts++
    this.#jobs.reserve(row, token)
    return stored(row)
  }

  #settle (row: Row, outcome: Outcome): boolean {
    if (row.extras !== undefined) return settle(this.#jobs, this.#jobs.node(row.id)!, outcome)
    if (outcome.to === 'deleted') this.#jobs.delete(row)
    else this.#jobs.release(row, outcome)
    return true
  }

  #expire (row: Row): void {
    row.crashes++
    this.#settle(row, expiredOutcome(row.attempts, this.#limitedOf(row.topic.name).limits))
  }

  #waitMs (topic: MemoryTopic, now: number): number {
    const { delayed, reserved, ready } = topic.heaps
    const waitMs = Math.min(delayed.first?.rank ?? Infinity, reserved.first?.rank ?? Infinity) - now
    const limited = this.#limited.get(topic.name)
    const mayThrottle = limited !== undefined && (ready.count > 0 || topic.hasLanes)
    return mayThrottle ? Math.min(waitMs, nextTokenMs(limited, now)) : waitMs
  }

  #isHeldBy (row: Row, token: string | undefined): boolean {
    return row.token === token && (token === undefined || row.rank > this.#clock.monotonicMs())
  }

  #seen (row: Row, state: JobState | 'blocked'): SeenJob {
    const isTimed = state === 'delayed' || state === 'reserved'
    const { lastError = '', parent = 0 } = row.extras ?? {}
    return {
      ...stored(row),
      ...seenState(state),
      remainingMs: isTimed ? Math.max(0, row.rank - this.#clock.monotonicMs()) : 0,
      ...lastError !== '' && { lastError },
      ...parent !== 0 && { parent }
    }
  }
}

function stored ({ id, topic, body, priority, ttrMs, attempts, crashes, uniqueId, extras }: Row): StoredJob {
  const job = { id, topic: topic.name, body: Buffer.from(body), priority, ttrMs, attempts, crashes }
  return extras === undefined ? job : withOptions(job, extras, extras.isRun ? uniqueId : undefined)
}
