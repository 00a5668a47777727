/** Tells a task's listeners how its attempts have ended. It reports only outcomes that the storage has confirmed. */
import { guarded } from '../../client/callbacks.ts'
import { invalidArgument, RingMQError } from '../../client/errors/error.ts'
import type { Job } from '../job.ts'
import { failureOf } from '../queue/feature-arguments.ts'
import type { Outcome } from '../storage/storage.ts'
import type { Serializer } from './task-options.ts'

/** What a listener for a task's event `completed` receives. */
export interface JobCompleted<T = unknown, Result = unknown> {
  readonly job: Job
  /** The value that the job was put with. */
  readonly value: T
  /** What the handler has returned, whether or not the job keeps its result. */
  readonly result: Result
}

/** What a listener for a task's event `failed` receives. */
export interface JobFailed<T = unknown> {
  readonly job: Job
  /** The value that the job was put with, or undefined if the job's body cannot be deserialized. */
  readonly value: T | undefined
  /** What the handler has thrown, or the error `TOO_MANY_ATTEMPTS` if the job has stalled too often. */
  readonly error: unknown
  /** False if this was the last attempt: the job is buried, or a newer job or its flow has cancelled it. */
  readonly willRetry: boolean
}

/** The events of `task.on`, each with the argument of its listeners. */
export interface TaskEvents<T = unknown, Result = unknown> {
  /** The storage has recorded that a job is complete. */
  readonly completed: JobCompleted<T, Result>
  /** The storage has recorded that an attempt has failed. Postponed, interrupted and cancelled jobs do not fail. */
  readonly failed: JobFailed<T>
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
}

type Listener = (event: never) => unknown

/** A program that has more is adding a listener for each job, and never removes it. */
const listenersMax = 10_000

export const errorOf = ({ job, error }: Ending, stored: { readonly error?: string | undefined }): unknown =>
  error ?? new Error(stored.error ?? `the handler has released or buried job ${job.id}`)

export class TaskListeners {
  readonly #listeners = { completed: new Set<Listener>(), failed: new Set<Listener>() }
  readonly #serializer: Serializer<unknown>
  readonly #report: (error: unknown, job: Job) => void

  constructor (serializer: Serializer<unknown>, report: (error: unknown, job: Job) => void) {
    this.#serializer = serializer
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
  notify ({ stored, ending, isReleased }: Attempt): void {
    if (stored === undefined || ending === undefined || (stored.to === 'ready' && stored.postpone === true)) return
    const name = stored.to === 'deleted' ? 'completed' : 'failed'
    if (this.#listeners[name].size === 0) return
    const { job, result } = ending
    const details = stored.to === 'deleted' ? { result } : { error: errorOf(ending, stored), willRetry: isReleased }
    const event = { job, value: this.#valueOf(job), ...details }
    // The list is copied, because a listener may add another.
    for (const listener of [...this.#listeners[name]]) {
      guarded(listener, cause => {
        const message = `a listener for the event '${name}' of ${job.topic} threw: ${failureOf(cause).error}`
        this.#report(new RingMQError('LISTENER_FAILED', message, { cause }), job)
      })(event as never)
    }
  }

  /** Reads the value anew, because the handler may have changed its own, or may not have run. */
  #valueOf ({ body }: Job): unknown {
    try {
      return this.#serializer.deserialize(body)
    } catch {
      return undefined
    }
  }

  #checked (name: keyof TaskEvents, listener: Listener): Set<Listener> {
    if (name !== 'completed' && name !== 'failed') {
      throw invalidArgument('event', name, "'completed' or 'failed'; the task's option onError receives errors")
    }
    if (typeof listener !== 'function') throw invalidArgument('listener', listener, 'a function')
    return this.#listeners[name]
  }
}
