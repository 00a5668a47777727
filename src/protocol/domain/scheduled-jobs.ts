/**
 * Serializes the jobs that a schedule creates. A schedule stores this in place of a job body when its own fields cannot
 * describe the jobs, as for a tree of dependent jobs.
 *
 * ```
 *  | length of the JSON: uint32 | JSON, with each body replaced by its length | the bodies, unchanged |
 * ```
 */
import { bufferOf } from '../../base/buffers.ts'
import { jobBounds } from './job-bounds.ts'

export interface ScheduledJobs<Job> {
  /** The jobs that each run of the schedule creates, with children before their parents and the root last. */
  readonly jobs: readonly Job[]
  /** Whether a parent job fails or runs anyway when a child fails. Undefined if the schedule creates no job tree. */
  readonly onChildFailure?: 'fail' | 'run' | undefined
}

/** The size limit of a schedule's serialized jobs: the largest allowed job body, plus 4 KiB for the JSON. */
const packedBytesMax = jobBounds.bodyBytesMax + 4096

export function packJobs<Job extends { readonly body: Uint8Array }> (scheduled: ScheduledJobs<Job>): Buffer {
  const jobs = scheduled.jobs.map(job => ({ ...job, body: job.body.length }))
  const json = Buffer.from(JSON.stringify({ ...scheduled, jobs }))
  const packed = Buffer.concat([Buffer.alloc(4), json, ...scheduled.jobs.map(({ body }) => body)])
  packed.writeUInt32BE(json.length)
  return packed
}

/** Decodes the result of {@link packJobs}. The job bodies point into `bytes`, and are not copied. */
export function unpackJobs<Job> (bytes: Uint8Array): ScheduledJobs<Job> {
  const packed = bufferOf(bytes)
  let end = 4 + packed.readUInt32BE()
  const { jobs, onChildFailure } = JSON.parse(packed.toString('utf8', 4, end)) as ScheduledJobs<{ body: number }>
  const unpacked = jobs.map(job => {
    end += job.body
    return { ...job, body: packed.subarray(end - job.body, end) } as Job
  })
  return { jobs: unpacked, onChildFailure }
}

/** Returns why a schedule cannot store these bytes, or undefined if it can. */
export const packedProblem = ({ length }: Uint8Array): string | undefined =>
  length > packedBytesMax
    ? `the jobs of the schedule take ${length} bytes, and the limit is ${jobBounds.bodyBytesMax / 2 ** 20} MiB`
    : undefined
