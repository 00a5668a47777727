/** Repeats a job search until enough jobs match, because one request scans only a few jobs and often finds no match. */
import { searchBounds } from '../../protocol/domain/job-search.ts'
import type { JobClient, SearchStep, SeenJob } from './job-client.ts'

export interface SearchBounds {
  /** The number of matches to stop at. */
  readonly count: number
  readonly stepsMax?: number
}

const bodiesBytesMax = 16 * 2 ** 20

/** Returns the matches by ascending id, and a cursor unless the search has ended. */
export async function searchSteps (
  client: JobClient,
  tube: string,
  { cursor, ...search }: SearchStep,
  { count, stepsMax = Infinity }: SearchBounds
): Promise<{ jobs: SeenJob[], cursor: string | undefined }> {
  const found = new Map<number, SeenJob>()
  let [steps, bytes] = [0, 0]
  do {
    const limit = Math.min(count - found.size, searchBounds.stepJobsMax)
    const step = await client.search(tube, { ...search, limit, cursor })
    for (const job of step.jobs) {
      found.set(job.id, job)
      bytes += job.body.length + (job.value?.length ?? 0)
    }
    cursor = step.cursor
  } while (cursor !== undefined && found.size < count && bytes < bodiesBytesMax && ++steps < stepsMax)
  return { jobs: [...found.values()].sort((a, b) => a.id - b.id), cursor }
}
