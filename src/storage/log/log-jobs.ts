/** Tracks a log's background jobs, at most one of each kind. A job that ends posts a message to the log's actor. */
import type { EffectSink, Post } from '../../base/effect.ts'
import { exclusiveJobs, type JobName, type LogJobDone, longJobs } from './log-message.ts'

export type Work = () => Promise<unknown>

export class LogJobs {
  readonly #inFlight = new Map<JobName, Promise<void>>()
  #waiters = 0

  /** Whether other work waits in {@link settled}, so that a long job should give up. */
  get areAwaited (): boolean {
    return this.#waiters > 0
  }

  get areInFlight (): boolean {
    return this.#inFlight.size > 0
  }

  /** Whether the job has been started and its completion has not been handled yet. */
  has (job: JobName): boolean {
    return this.#inFlight.has(job)
  }

  /** Starts the job after the actor's current message. If the job fails, the value `onError` becomes its result. */
  start (job: JobName, out: EffectSink, work: Work, onError?: unknown): void {
    this.#inFlight.set(job, Promise.resolve())
    out.effect({ run: post => this.run(job, post, work, onError) })
  }

  /** Starts the job immediately. Use it only outside the actor's message handler; inside it, use {@link start}. */
  run (job: JobName, post: Post, work: Work, onError?: unknown): void {
    const done = (error: unknown, value: unknown): void => post<LogJobDone>({ kind: 'log-job-done', job, error, value })
    this.#inFlight.set(job, work().then(value => done(undefined, value), error => done(error, onError)))
  }

  ended (job: JobName): void {
    this.#inFlight.delete(job)
  }

  /**
   * Resolves when the jobs in flight have finished. With 'others' it ignores {@link exclusiveJobs} and
   * {@link longJobs}; an exclusive job uses this to wait for the rest before it touches the files.
   */
  async settled (which: 'all' | 'others'): Promise<void> {
    const isAwaited = (job: JobName): boolean => which === 'all' || !(exclusiveJobs.has(job) || longJobs.has(job))
    this.#waiters++
    await Promise.all([...this.#inFlight].filter(([job]) => isAwaited(job)).map(([, work]) => work))
    this.#waiters--
  }
}
