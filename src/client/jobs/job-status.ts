/** The client's view of a job's state, progress and result. */
import type { jobOutcomes, jobStates, jobStatus } from '../../protocol/jobs.ts'
import type { ReadOf } from '../../protocol/schema.ts'

export type JobState = typeof jobStates[number]
export type JobOutcome = NonNullable<typeof jobOutcomes[number]>
/** The meaning of a job's state for a client that waits for it. The wait goes on only while it is `pending`. */
export type Verdict = 'pending' | 'done' | 'buried' | 'failed' | 'cancelled' | 'unknown'

export interface JobStatus {
  readonly id: number
  /** The name of the job's tube, or '' if the job is unknown. */
  readonly tube: string
  /** A job is `unknown` if it never existed, was removed when it ended, has expired, or the client may not read it. */
  readonly state: JobState | 'unknown'
  readonly verdict: Verdict
  /** Undefined if the job has no result, or an empty one. */
  readonly result: Uint8Array | undefined
  readonly resultDropped: boolean
  /** Whether the job ended while the client waited for it and was removed at once, so that any result is lost. */
  readonly isGone: boolean
  readonly progress: Uint8Array | undefined
  readonly lastError: string | undefined
}

export function statusOf (job: ReadOf<typeof jobStatus>): JobStatus {
  return {
    id: job.id,
    tube: job.tube,
    state: job.state,
    verdict: verdictOf(job.state, job.outcome),
    result: job.result?.length ? job.result : undefined,
    resultDropped: job.resultDropped,
    isGone: job.isGone,
    progress: job.progress?.length ? job.progress : undefined,
    lastError: job.lastError || undefined
  }
}

function verdictOf (state: JobStatus['state'], outcome: JobOutcome = 'completed'): Verdict {
  switch (state) {
    case 'ready':
    case 'delayed':
    case 'reserved':
    case 'blocked':
      return 'pending'
    case 'done':
      return outcome === 'completed' ? 'done' : outcome
    case 'buried':
    case 'failed':
    case 'unknown':
      return state
  }
}
