/** What the commands and the HTTP API share, so that both show a job as the library does. */
import { type RecordCounts, recordCounts, type RecordState } from '../../protocol/domain/record-states.ts'
import { isDenial } from '../../client/errors/broker-error.ts'
import type { ClaimedJob, JobClient, SeenJob } from '../../client/jobs/job-client.ts'
import type { JobStatus } from '../../client/jobs/job-status.ts'
import { searchSteps } from '../../client/jobs/search-steps.ts'
import { type RawJobRecord, recordOf } from '../job-record.ts'
import { statesOf as exactStatesOf } from '../queue/listing.ts'
import { seen, stored } from './broker-jobs.ts'

/** The states that are listed if none is asked for. Those that need attention come first. */
const unfinished = ['buried', 'failed', 'reserved', 'ready', 'delayed', 'blocked'] as const

export const recordOfSeen = (job: SeenJob): RawJobRecord => recordOf(seen(job))

export const recordOfClaimed = (job: ClaimedJob): RawJobRecord =>
  recordOf({ ...stored(job), state: 'reserved', remainingMs: job.ttrMs })

/** Returns the record's state for a status, in which `done` stands for every end. */
export const stateOfStatus = ({ state, verdict }: JobStatus): RecordState | 'unknown' =>
  state === 'done' && verdict !== 'pending' ? verdict : state

/** Returns the states of the jobs that a filter lists. */
export const statesOf = (filter: RecordState | undefined): readonly RecordState[] =>
  filter === undefined ? unfinished : exactStatesOf(filter) as RecordState[]

export const countIn = (counts: RecordCounts, states: readonly RecordState[]): number =>
  states.reduce((sum, state) => sum + counts[state], 0)

/** Returns how many jobs each filter lists, so `failed` includes the buried ones. */
export const shownCounts = (counts: RecordCounts): RecordCounts => ({
  ...counts,
  failed: countIn(counts, statesOf('failed'))
})

/** Counts the jobs of a tube, or of one of its fairness keys, by their exact states. */
export const countsIn = async (client: JobClient, name: string, key?: string): Promise<RecordCounts> =>
  recordCounts((await client.counts(name, key))[0] ?? {})

/** Whether a tube's name is in use, as `queue.pause` demands. A user who may pause it need not see its schedules. */
export const isKnownTube = async (client: JobClient, name: string): Promise<boolean> =>
  await client.knows(name) || await client.schedules.list(name).then(({ length }) => length > 0, (error: unknown) => {
    if (isDenial(error)) return false
    throw error
  })

/** Returns the jobs of one state in the order of their queue, or by id if the state has none. */
export async function firstJobs (
  client: JobClient,
  tube: string,
  state: RecordState,
  count: number
): Promise<SeenJob[]> {
  return state === 'failed' || state === 'done' || state === 'cancelled'
    ? (await searchSteps(client, tube, { states: [state] }, { count })).jobs
    : await client.first(tube, state, count)
}

/** @param key  how the caller spells that option, like `keep` */
export const keyNeedsKeepText = (key: string, keep: string): string =>
  `${key} needs ${keep}: a duration such as 1d keeps the key for that long after the job has ended, ` +
  'and 0 frees it when the job ends'
