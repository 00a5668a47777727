/** Repeats a job search until enough jobs match, because one request scans only a few jobs and often finds no match. */
import type { JobClient, SearchStep, SeenJob } from './job-client.ts'

export interface SearchBounds {
  /** The number of matches to stop at. All matches of the last request are kept, so the result may have more. */
  readonly count: number
  readonly stepsMax?: number
}

const bodiesBytesMax = 16 * 2 ** 20

/**
 * Searches a tube. Unlike in `client.search`, the state `delayed` does not match blocked and failed jobs.
 * @returns the matches by ascending id, and a cursor unless the search has ended
 */
export async function searchSteps (
  client: JobClient,
  tube: string,
  { text, state, cursor }: SearchStep,
  { count, stepsMax = Infinity }: SearchBounds
): Promise<{ jobs: SeenJob[], cursor: string | undefined }> {
  const found = new Map<number, SeenJob>()
  let [steps, bytes] = [0, 0]
  do {
    const step = await client.search(tube, { text, state, cursor })
    for (const job of step.jobs.filter(job => state === undefined || job.state === state)) {
      found.set(job.id, job)
      bytes += job.body.length
    }
    cursor = step.cursor
  } while (cursor !== undefined && found.size < count && bytes < bodiesBytesMax && ++steps < stepsMax)
  return { jobs: [...found.values()].sort((a, b) => a.id - b.id), cursor }
}
