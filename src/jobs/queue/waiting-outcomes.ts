/** Keeps a job reserved while its outcome waits behind puts. Otherwise a long upload would make the job run twice. */
import { startProgramTimer } from '../../client/timers.ts'
import type { Job } from '../job.ts'
import type { Hold } from './held-jobs.ts'

/** A job's TTR is renewed after a third of it has passed, which leaves time to retry an unanswered renewal. */
export const touchFraction = 1 / 3
const retryFraction = 1 / 10

/** @param renew  returns false if the reservation has ended */
export function renewUntil (stored: Promise<unknown>, hold: Hold, renew: (job: Job) => Promise<boolean>): void {
  const { job } = hold
  let isOver = false
  const renewLater = (msMin: number): () => void =>
    startProgramTimer(Math.max(msMin, job.ttrMs * touchFraction - hold.lease.ageMs), async () => {
      if (await renew(job).catch(() => true) && !isOver) cancel = renewLater(job.ttrMs * retryFraction)
    })
  let cancel = renewLater(0)
  const end = (): void => {
    isOver = true
    cancel()
  }
  stored.then(end, end)
}
