/** The slow work of a log that is under way: at most one of each kind, started as an effect, ended by a message. */
import type { EffectSink, Post } from '../base/effect.ts'
import { exclusiveJobs, type JobName, type LogJobDone } from './log-message.ts'

export type Work = () => Promise<unknown>

export class LogJobs {
  readonly #inFlight = new Map<JobName, Promise<void>>()

  get areInFlight (): boolean {
    return this.#inFlight.size > 0
  }

  /** From when it is started until its message is handled. */
  has (job: JobName): boolean {
    return this.#inFlight.has(job)
  }

  /** Hands the work out as an effect. `onError`: what the message carries instead of the result if it fails. */
  start (job: JobName, out: EffectSink, work: Work, onError?: unknown): void {
    this.#inFlight.set(job, Promise.resolve())
    out.effect({ run: post => this.run(job, post, work, onError) })
  }

  /** Starts the work inside an effect. */
  run (job: JobName, post: Post, work: Work, onError?: unknown): void {
    const done = (error: unknown, value: unknown): void => post<LogJobDone>({ kind: 'log-job-done', job, error, value })
    this.#inFlight.set(job, work().then(value => done(undefined, value), error => done(error, onError)))
  }

  /** Its message is being handled. */
  ended (job: JobName): void {
    this.#inFlight.delete(job)
  }

  /** Resolves when all work has ended, or all but the exclusive, which asks this before it touches the files. */
  async settled (which: 'all' | 'others'): Promise<void> {
    await Promise.all(
      [...this.#inFlight].filter(([job]) => which === 'all' || !exclusiveJobs.has(job)).map(([, work]) => work)
    )
  }
}
