/** Tells a task's listeners how its attempts have ended. It reports only outcomes that the storage has confirmed. */
import { guarded } from '../../client/callbacks.ts'
import { invalidArgument, RingMQError } from '../../client/errors/error.ts'
import type { Job } from '../job.ts'
import type { TaskJob } from '../job-record.ts'
import { failureOf } from '../queue/feature-arguments.ts'
import type { Outcome } from '../storage/storage.ts'

/** What a listener for a task's event `completed` receives. */
export interface JobCompleted<T = unknown, Result = unknown> {
  /** The job's record, with the state `done`. */
  readonly job: TaskJob<T, Result>
  /** The value that the job was put with. */
  readonly value: T
  /** What the handler has returned, whether or not the job keeps its result. */
  readonly result: Result
}

/** What a listener for a task's event `failed` receives. */
export interface JobFailed<T = unknown> {
  /** The job's record, with its new state and error. */
  readonly job: TaskJob<T>
  /** The value that the job was put with, or undefined if the job's body cannot be deserialized. */
  readonly value: T | undefined
  /** What the handler has thrown, or the error `TOO_MANY_ATTEMPTS` if the job has stalled too often. */
  readonly error: unknown
  /** False if this was the last attempt: the job is buried, or a newer job or its flow has cancelled it. */
  readonly willRetry: boolean
}

/** What a listener for a task's event `stalled` receives. */
export interface JobStalled<T = unknown> {
  /** The job's record. `crashes` says how often it has stalled. */
  readonly job: TaskJob<T>
  /** The value that the job was put with, or undefined if the job's body cannot be deserialized. */
  readonly value: T | undefined
}

/** The events of `task.on`, each with the argument of its listeners. */
export interface TaskEvents<T = unknown, Result = unknown> {
  /** The storage has recorded that a job is complete. */
  readonly completed: JobCompleted<T, Result>
  /** The storage has recorded that an attempt has failed. Postponed, interrupted and cancelled jobs do not fail. */
  readonly failed: JobFailed<T>
  /** The task is about to run or bury a job whose last worker has vanished, or has let its TTR expire. */
  readonly stalled: JobStalled<T>
}

/** What a handler has returned or thrown, with the job as the handler saw it. */
export interface Ending {
  readonly job: Job
  readonly result?: unknown
  readonly error?: unknown
}

interface Attempt {
  readonly stored: Outcome | undefined
  readonly ending: Ending | undefined
  readonly isReleased: boolean
  readonly ageMs: number
}

type Listener = (event: never) => unknown

/** A program that has more is adding a listener for each job, and never removes it. */
const listenersMax = 10_000

export const errorOf = ({ job, error }: Ending, stored: { readonly error?: string | undefined }): unknown =>
  error ?? new Error(stored.error ?? `the handler has released or buried job ${job.id}`)

export class TaskListeners {
  readonly #listeners = { completed: new Set<Listener>(), failed: new Set<Listener>(), stalled: new Set<Listener>() }
  readonly #recordOf: (job: Job) => TaskJob
  readonly #report: (error: unknown, job: Job) => void

  constructor (recordOf: (job: Job) => TaskJob, report: (error: unknown, job: Job) => void) {
    this.#recordOf = recordOf
    this.#report = report
  }

  add (name: keyof TaskEvents, listener: Listener): void {
    const listeners = this.#checked(name, listener)
    if (listeners.size === listenersMax) {
      throw new RingMQError(
        'INVALID_ARGUMENT',
        `the event '${name}' has ${listenersMax} listeners: remove some with off`
      )
    }
    listeners.add(listener)
  }

  remove (name: keyof TaskEvents, listener: Listener): void {
    this.#checked(name, listener).delete(listener)
  }

  /** The stored outcome chooses the event, because a handler may have ended its job itself before it returned. */
  notify (attempt: Attempt): void {
    const { stored, ending, isReleased } = attempt
    if (stored === undefined || ending === undefined || (stored.to === 'ready' && stored.postpone === true)) return
    const name = stored.to === 'deleted' ? 'completed' : 'failed'
    if (this.#listeners[name].size === 0) return
    const { result } = ending
    const details = stored.to === 'deleted' ? { result } : { error: errorOf(ending, stored), willRetry: isReleased }
    this.#emit(name, this.endedJob(attempt), details)
  }

  notifyStalled (job: Job): void {
    if (this.#listeners.stalled.size > 0) this.#emit('stalled', this.#recordOf(job), {})
  }

  /** Returns the record of a job whose outcome is stored. Its times go by the storage's clock, as `startMs` does. */
  endedJob ({ stored, ending, isReleased, ageMs }: Attempt): TaskJob {
    const [outcome, job] = [stored!, this.#recordOf(ending!.job)]
    const nowMs = job.startMs && job.startMs + Math.round(ageMs)
    const end = nowMs !== undefined && { endMs: nowMs }
    if (outcome.to === 'deleted') {
      const result = outcome.isResultDropped === true ? { isResultDropped: true } : { result: ending!.result }
      // The record is new, and each further copy would cost a plain job about a percent.
      return Object.assign(job.lastError === undefined ? job : withoutError(job), { state: 'done' }, result, end)
    }
    const { error, stack } = outcome
    const failed = {
      ...job,
      ...error !== undefined && { error, lastError: error },
      ...stack !== undefined && { stack }
    }
    if (outcome.to === 'buried' || !isReleased) {
      return { ...failed, state: outcome.to === 'buried' ? 'buried' : 'cancelled', ...end }
    }
    if (outcome.delayMs === 0) return { ...failed, state: 'ready' }
    return { ...failed, state: 'delayed', ...nowMs !== undefined && { dueMs: nowMs + outcome.delayMs } }
  }

  #emit (name: keyof TaskEvents, job: TaskJob, details: object): void {
    const event = { job, value: job.value, ...details }
    // The list is copied, because a listener may add another.
    for (const listener of [...this.#listeners[name]]) {
      guarded(listener, cause => {
        const message = `a listener for the event '${name}' of ${job.topic} threw: ${failureOf(cause).error}`
        this.#report(new RingMQError('LISTENER_FAILED', message, { cause }), job)
      })(event as never)
    }
  }

  #checked (name: keyof TaskEvents, listener: Listener): Set<Listener> {
    if (!Object.hasOwn(this.#listeners, name)) {
      throw invalidArgument(
        'event',
        name,
        "'completed', 'failed' or 'stalled'; the task's option onError receives errors"
      )
    }
    if (typeof listener !== 'function') throw invalidArgument('listener', listener, 'a function')
    return this.#listeners[name]
  }
}

const withoutError = ({ error: _error, lastError: _lastError, ...job }: TaskJob): TaskJob => job
