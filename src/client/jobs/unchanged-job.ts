/** Explains why a request to finish a job changed nothing. */
import { spanAsText } from '../../base/text/span.ts'
import type { SeenJob } from './job-client.ts'

/** Explains why a request to finish a job had no effect, from the job's current state. */
export function whyUnchanged (id: number, job: SeenJob | undefined, token: number): string {
  if (job === undefined) return `there is no job ${id}${token === 0 ? '' : ': it was cancelled, or has finished'}`
  if (job.state === 'done') {
    return `job ${id} has already ${job.outcome === 'cancelled' ? 'been cancelled' : job.outcome}`
  }
  if (job.state === 'blocked' && job.debounceId !== '') {
    return `job ${id} waits for the running job with its debounce id`
  }
  if (job.state === 'blocked') return `job ${id} waits for its children`
  if (job.state === 'failed') return `job ${id} waits for a buried descendant, which must be kicked`
  if (job.state !== 'reserved') {
    const expiry = job.crashes > 0 ? '; its time to run may have expired' : ''
    return `job ${id} is ${job.state}${token === 0 ? '' : `, not reserved${expiry}`}`
  }
  return `job ${id} is reserved by a worker for another ${spanAsText(job.remainingMs)}`
}
