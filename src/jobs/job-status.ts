/** The public types for a job's status. A queue returns results and progress as bytes; a task returns parsed values. */
import { isUtf8 } from 'node:buffer'
import type { Duration } from '../client/arguments.ts'
import type { Json } from './tasks/json.ts'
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
 * The status of a task's job. Its result and progress have passed through JSON. If the state is `done`, `result` has
 * the handler's type; it is absent only if `isResultDropped` says so.
 */
export type TaskStatus<Result = unknown, Progress = unknown> =
  JobStatus<Json<Result>, Json<Progress>> &
  ({ readonly state: 'done', readonly result: Json<Result> } | { readonly state: Exclude<StatusState, 'done'> })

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

/** Parses a result or progress as JSON, or else returns the text or bytes, which a shell script may have sent. */
export function parsed (bytes: Buffer): unknown {
  if (!isUtf8(bytes)) return bytes
  try {
    return JSON.parse(String(bytes))
  } catch {
    return String(bytes)
  }
}

export const parsedStatus = <Result, Progress>(
  { result, progress, ...status }: StoredStatus
): TaskStatus<Result, Progress> => ({
  ...status,
  ...result !== undefined && { result: parsed(result) },
  ...progress !== undefined && { progress: parsed(progress) }
} as TaskStatus<Result, Progress>)
