/** Converts jobs from the broker client's format to the `JobStorage` format, which leaves out unused fields. */
import { bufferOf } from '../../base/buffers.ts'
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { tickOfRunKey } from '../../protocol/domain/schedules/timing.ts'
import { invalidArgument } from '../../client/errors/error.ts'
import type { ClaimedJob, SeenJob, TubeCounts, TubeLimits } from '../../client/jobs/job-client.ts'
import type { JobStatus } from '../../client/jobs/job-status.ts'
import type { StoredChild, StoredLimits, StoredStatus } from '../storage/storage-features.ts'
import { type JobCounts, type JobInfo, seenState, type StoredJob } from '../storage/storage.ts'

export function tubeOf (topic: string): string {
  if (Buffer.byteLength(topic) <= jobBounds.tubeBytesMax) return topic
  throw invalidArgument('topic', topic, `with brokers at most ${jobBounds.tubeBytesMax} bytes`)
}

export function stored (
  { id, tube, body, priority, ttrMs, attempts, crashes, postponements, key, keepsResult, runKey, trace }: ClaimedJob
): StoredJob {
  const job = { id, topic: tube, body: bufferOf(body), priority, ttrMs, attempts, crashes }
  if (key === '' && !keepsResult && runKey === '' && trace === '' && postponements === 0) return job
  return {
    ...job,
    ...postponements > 0 && { postponements },
    ...key !== '' && { key },
    ...keepsResult && { keepsResult },
    ...runKey !== '' && { schedule: tickOfRunKey(runKey) },
    ...trace !== '' && { trace }
  }
}

/** Converts a broker's job. Returns an empty list if it is done, because storages do not list finished jobs. */
export function seen (job: SeenJob): JobInfo[] {
  const { state, remainingMs, lastError, stack, parent, wasDebounced } = job
  if (state === 'done') return []
  return [{
    ...stored(job),
    ...seenState(state === 'failed' ? 'blocked' : state),
    remainingMs,
    ...lastError !== '' && { lastError },
    ...stack !== '' && { stack },
    ...wasDebounced && { wasDebounced },
    ...parent !== 0 && { parent }
  }]
}

export const storedStatus = ({ verdict, result, resultDropped, lastError, progress }: JobStatus): StoredStatus => ({
  state: verdict,
  ...result !== undefined && { result: bufferOf(result) },
  ...resultDropped && { isResultDropped: true },
  ...lastError !== undefined && verdict !== 'done' && verdict !== 'cancelled' && { error: lastError },
  ...progress !== undefined && { progress: bufferOf(progress) }
})

export const storedChild = (child: JobStatus): StoredChild => ({
  id: child.id,
  topic: child.tube,
  ...storedStatus(child)
})

/** Converts the brokers' job counts to those of `JobStorage`, in which `blocked` also includes the failed jobs. */
export const countsOf = ({ delayed, ready, reserved, buried, blocked, failed }: TubeCounts): JobCounts => ({
  delayed,
  ready,
  reserved,
  buried,
  ...blocked + failed > 0 && { blocked: blocked + failed },
  ...failed > 0 && { failed }
})

export function storedLimits (limits: TubeLimits): StoredLimits {
  const entries = Object.entries({ ...limits, burst: limits.burst || limits.rate })
  return Object.fromEntries(entries.filter(([, limit]) => limit !== 0 && limit !== false))
}
