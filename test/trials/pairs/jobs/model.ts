/** Follows a program of jobs while it runs, and judges by the manual when each job may start, and when it must. */
import type { Finding } from '../history.ts'
import { type JobLimits, type JobPlan, periodMs } from './program.ts'

/** A handler begins at most this long after the storage has picked its job. */
const travelMs = 20
/** A job that nothing holds back starts within this time. */
const idleMsMax = 300

export class ModelJob {
  readonly number: number
  readonly plan: JobPlan
  readonly children: readonly ModelJob[]
  state: 'waiting' | 'running' | 'done' | 'failed' = 'waiting'
  dueMs: number
  calls = 0
  failures = 0
  /** Since when it holds its key, which it does until it is due. */
  holdsFromMs = Infinity
  /** The last time at which something held it back. */
  excusedMs: number

  constructor (number: number, plan: JobPlan, children: readonly ModelJob[], nowMs: number) {
    this.number = number
    this.plan = plan
    this.children = children
    this.dueMs = nowMs + (plan.delay ?? 0)
    this.excusedMs = nowMs
  }

  holdsAt (ms: number): boolean {
    return this.holdsFromMs <= ms && ms < this.dueMs
  }
}

export class JobModel {
  readonly findings: Finding[] = []
  readonly jobs: ModelJob[] = []
  isPaused = false
  /** The concurrency of all tasks that run. */
  slots = 0
  #limits: JobLimits = {}
  readonly #startsMs: number[] = []
  /** The starts of each key since the key rate was set. */
  readonly #keyStartsMs = new Map<string | undefined, number[]>()

  get hasWork (): boolean {
    return this.jobs.some(({ state, children }) =>
      state === 'running' || (state === 'waiting' && children.every(child => child.state === 'done'))
    )
  }

  setLimits (limits: JobLimits): void {
    if (limits.keyRate !== this.#limits.keyRate) this.#keyStartsMs.clear()
    this.#limits = limits
  }

  started (job: ModelJob, attempts: number, nowMs: number): void {
    const { key } = job.plan
    const broken = (rule: string, text: string): number =>
      this.findings.push({ rule, text: `job ${job.number} of key ${key} starts at ${nowMs.toFixed(1)}, ${text}` })
    const holder = this.#ofKey(key).find(other => other.holdsAt(nowMs - travelMs) && other.holdsAt(nowMs + travelMs))
    if (holder !== undefined) broken('HoldIsKept', `while job ${holder.number} holds the key`)
    const earlyMs = this.#allowedMs(key) - nowMs
    if (earlyMs > travelMs) broken('KeyKeepsRate', `${Math.round(earlyMs)} ms too early`)
    if (job.state !== 'waiting') broken('JobRunsOnce', `although it is ${job.state}`)
    if (attempts !== job.failures + 1) broken('AttemptsCount', `as attempt ${attempts} after ${job.failures} failures`)
    job.state = 'running'
    job.holdsFromMs = Infinity
    this.#startsMs.push(nowMs)
    this.#keyStartsMs.set(key, [...this.#keyStartsMs.get(key) ?? [], nowMs])
    // A short job takes a slot between two looks.
    this.look(nowMs)
  }

  /** Call it often. It finds the jobs that wait without a reason. */
  look (nowMs: number): void {
    for (const job of this.jobs) {
      if (!this.#mustStart(job, nowMs)) job.excusedMs = nowMs
      else if (nowMs - job.excusedMs > idleMsMax) {
        const text = `nothing has held back job ${job.number} of key ${job.plan.key} since ${job.excusedMs.toFixed(1)}`
        this.findings.push({ rule: 'NoKeyIsDelayed', text })
      }
    }
  }

  #mustStart ({ state, dueMs, children, plan: { key } }: ModelJob, nowMs: number): boolean {
    if (state !== 'waiting' || nowMs < dueMs || children.some(child => child.state !== 'done')) return false
    const { concurrency = Infinity, keyConcurrency = Infinity, rate = Infinity } = this.#limits
    const running = this.jobs.filter(job => job.state === 'running')
    return !this.isPaused && running.length < Math.min(this.slots, concurrency) &&
      running.filter(job => job.plan.key === key).length < keyConcurrency &&
      this.#startsMs.filter(ms => ms > nowMs - periodMs).length < rate &&
      nowMs >= this.#allowedMs(key) && !this.#ofKey(key).some(job => job.holdsAt(nowMs))
  }

  /** Any n starts of a key span at least n - `keyBurst` intervals. Returns the first time that keeps this true. */
  #allowedMs (key: string | undefined): number {
    const { keyRate, keyBurst = 1 } = this.#limits
    if (keyRate === undefined) return 0
    const starts = this.#keyStartsMs.get(key) ?? []
    return Math.max(0, ...starts.map((ms, i) => ms + (starts.length - i + 1 - keyBurst) * periodMs / keyRate))
  }

  #ofKey (key: string | undefined): ModelJob[] {
    return this.jobs.filter(job => job.plan.key === key)
  }
}
