/** Builds what the memory and SQLite storages return for a job, and says which of their jobs a search examines. */
import { tickOfRunKey } from '../../protocol/domain/schedules/timing.ts'
import { isFinished, type JobNode, type NodeState } from './flow-rules.ts'
import { seenState, type StoredJob, type StoredRecord } from './storage.ts'
import type { JobSearch } from './storage-control.ts'

/** The most jobs that a search passes over for one page. A state with no more jobs than this is sorted instead. */
export const passedJobsMax = 20_000

const unfinished: readonly NodeState[] = ['delayed', 'blocked', 'ready', 'reserved', 'buried']

/** Returns the states of the jobs that may match. */
export function searchedStates ({ state, withFinished }: JobSearch): readonly NodeState[] {
  if (state !== undefined) return state === 'failed' ? ['blocked', 'failed'] : [state]
  return withFinished === true ? [...unfinished, 'done', 'failed', 'cancelled'] : unfinished
}

/**
 * Adds the fields that only some jobs have.
 * @param runKey  the idempotency key of the job or of its flow's root, if a schedule has put the job
 */
export const withOptions = (
  job: StoredJob,
  { key, keepMs, parent, debounceId, lastError }: Pick<
    JobNode,
    'key' | 'keepMs' | 'parent' | 'debounceId' | 'lastError'
  >,
  runKey: string | undefined
): StoredJob => ({
  ...job,
  ...key !== '' && { key },
  ...(keepMs > 0 || parent !== 0) && { keepsResult: true },
  ...parent !== 0 && { parent },
  ...debounceId !== '' && { debounceId },
  ...lastError !== '' && { lastError },
  ...runKey !== undefined && { schedule: tickOfRunKey(runKey) }
})

interface Details extends Pick<JobNode, 'state' | 'keepMs' | 'buriedDescendants'> {
  readonly stack: string
  readonly progress: Buffer | undefined
  readonly isResultDropped: boolean
  /** The time until the job's delay, reservation or `keepMs` ends. It is negative once that has passed. */
  readonly leftMs: number
}

/** @param job  its `body` is its result if it has finished */
export function storedRecord (job: StoredJob, details: Details, wallMs: number): StoredRecord {
  const { state, keepMs, buriedDescendants, stack, progress, isResultDropped, leftMs } = details
  if (isFinished(state)) {
    const { body: result, ...rest } = job
    const endMs = Math.round(wallMs + leftMs - keepMs)
    return { ...rest, state, endMs, ...isResultDropped ? { isResultDropped } : result.length > 0 && { result } }
  }
  return {
    ...job,
    ...seenState(state),
    remainingMs: state === 'delayed' || state === 'reserved' ? Math.max(0, leftMs) : 0,
    ...state === 'delayed' && { dueMs: Math.round(wallMs + leftMs) },
    ...state === 'blocked' && buriedDescendants > 0 && { isFailed: true },
    ...progress !== undefined && progress.length > 0 && leftMs > 0 && { progress: Buffer.from(progress) },
    ...stack !== '' && { stack }
  }
}
