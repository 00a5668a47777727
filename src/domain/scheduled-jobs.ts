/**
 * Packs the jobs of a schedule into the bytes that it stores in place of a body, if its columns cannot describe them.
 *
 * ```
 *  | length of the JSON: uint32 | JSON, with each body replaced by its length | the bodies, unchanged |
 * ```
 */
import { bufferOf } from '../base/buffers.ts'
import { jobBounds } from './job-bounds.ts'

export interface ScheduledJobs<Job> {
  /** Children before their parents, and the root last. */
  readonly jobs: readonly Job[]
  /** Undefined for a single job that is no flow. */
  readonly onChildFailure?: 'fail' | 'run' | undefined
}

/** The margin lets a single job have the largest body. */
const packedBytesMax = jobBounds.bodyBytesMax + 4096

export function packJobs<Job extends { readonly body: Uint8Array }> (scheduled: ScheduledJobs<Job>): Buffer {
  const jobs = scheduled.jobs.map(job => ({ ...job, body: job.body.length }))
  const json = Buffer.from(JSON.stringify({ ...scheduled, jobs }))
  const packed = Buffer.concat([Buffer.alloc(4), json, ...scheduled.jobs.map(({ body }) => body)])
  packed.writeUInt32BE(json.length)
  return packed
}

/** The bodies are views of the given bytes. */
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
