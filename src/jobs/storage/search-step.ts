/** Searches a topic's jobs in steps, so that the storage serves other calls in between. */
import { jobMatcher, searchBounds } from '../../protocol/domain/job-search.ts'
import { isUnfinished, recordStateOf, type StoredRecord } from './storage.ts'
import type { JobSearch, SearchPage } from './storage-control.ts'

const noBody = Buffer.alloc(0)

/**
 * Returns one page of a search: the matches among a limited number of jobs, and the cursor at which to continue.
 * @param candidates  the topic's jobs after the cursor, by ascending id
 */
export function searchStep (candidates: Iterable<StoredRecord>, search: JobSearch): SearchPage {
  const matches = matching(search)
  const jobs: StoredRecord[] = []
  let count = 0
  let bytes = 0
  for (const job of candidates) {
    if (matches(job)) jobs.push(job)
    bytes += (job.body?.length ?? 0) + (isUnfinished(job) ? 0 : job.result?.length ?? 0)
    if (++count === searchBounds.stepJobsMax || bytes >= searchBounds.stepBytesMax) {
      return { jobs, cursor: String(job.id) }
    }
  }
  return { jobs }
}

/** Returns a test for the jobs that a search finds. */
export function matching ({ text = '', state, key, withFinished }: JobSearch): (job: StoredRecord) => boolean {
  const matches = jobMatcher(text)
  return job =>
    (withFinished === true || isUnfinished(job)) && (state === undefined || state === recordStateOf(job)) &&
    (key === undefined || key === job.key) && (text === '' || matches(job.body ?? noBody, job.lastError))
}
