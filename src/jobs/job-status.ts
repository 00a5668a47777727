/** The public types for a job's status. A queue returns results and progress as bytes; a task returns parsed values. */
import { isUtf8 } from 'node:buffer'
import type { Duration } from '../client/arguments.ts'
import { RingMQError } from '../client/errors/error.ts'
import type { Json } from './tasks/json.ts'
import { fromJson } from './tasks/json-changes.ts'
import type { StatusState, StoredStatus } from './storage/storage-features.ts'

/** The state of a job, with its result, last error or progress. */
export interface JobStatus<Result = Buffer, Progress = Buffer> {
  readonly state: StatusState
  /** The result of a `done` job, if it has one. */
  readonly result?: Result | undefined
  /** True if the job is `done`, but its result could not be stored: it was too large, or the storage was full. */
  readonly isResultDropped?: boolean | undefined
  /** Why a `pending`, `buried` or `failed` job last failed. */
  readonly error?: string | undefined
  /** The latest progress of a running job. */
  readonly progress?: Progress | undefined
}

/** The status of a child in a flow. */
export interface ChildStatus<Result = Buffer, Progress = Buffer> extends JobStatus<Result, Progress> {
  readonly id: number
  readonly topic: string
}

/**
 * The status of a task's job. Its result and progress have passed through JSON, unless a `resultSerializer` has read
 * the result as a `Read`. If the state is `done`, `result` is absent only if `isResultDropped` says so.
 */
export type TaskStatus<Result = unknown, Progress = unknown, Read = Json<Result>> =
  JobStatus<Read, Json<Progress>> &
  ({ readonly state: 'done', readonly result: Read } | { readonly state: Exclude<StatusState, 'done'> })

/** The status of a child job in a flow. The parent job's handler receives it. */
export type TaskChildStatus<Result = unknown> = TaskStatus<Result> & Pick<ChildStatus, 'id' | 'topic'>

/** Options of `queue.waitFor` and `task.waitFor`. */
export interface WaitForOptions<Progress = Buffer> {
  /** How long to wait before the call returns the state `pending`. By default there is no limit. */
  readonly timeout?: Duration | undefined
  /** Ends the wait: the call rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
  /** Called when the job's progress has changed. The storage is polled for it, so some values may be skipped. */
  readonly onProgress?: ((progress: Progress) => void) | undefined
}

/** Parses a result as JSON, or else returns the text or bytes, which a shell script may have sent. */
export function parsed (bytes: Buffer, part: 'result' | 'progress' = 'result'): unknown {
  if (!isUtf8(bytes)) return bytes
  try {
    return fromJson(part, String(bytes))
  } catch (error) {
    // Progress is only informative, so one that cannot be read exactly must not fail the call.
    if (error instanceof RingMQError && part === 'result') throw error
    return String(bytes)
  }
}

export const parsedStatus = <Result, Progress>(
  { result, progress, ...status }: StoredStatus
): TaskStatus<Result, Progress> => ({
  ...status,
  ...result !== undefined && { result: parsed(result) },
  ...progress !== undefined && { progress: parsed(progress, 'progress') }
} as TaskStatus<Result, Progress>)
