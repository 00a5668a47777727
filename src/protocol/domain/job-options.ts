/** Validates new jobs before anything is stored: their options, and any flow (tree of dependent jobs) among them. */
import { jobBounds } from './job-bounds.ts'
import { jobFields, type JobFields } from './job-fields.ts'

/** The settings of a job that outrank those of its worker. Both may be 0. */
export interface OwnRetries {
  readonly retries?: number | undefined
  /** The wait after the first failure. */
  readonly backOffMs?: number | undefined
}

export interface JobOptions extends JobFields, OwnRetries {
  /** The index of the job's parent in the list of jobs that are added together. */
  readonly parent?: number | undefined
  readonly onChildFailure?: 'fail' | 'run' | undefined
  /** If a job with the same debounce id is waiting in the tube, the new job replaces it. */
  readonly debounceId?: string | undefined
}

interface CheckedJob extends JobOptions {
  readonly ownId: string
  readonly body: Uint8Array
}

/** The totals of a job and its descendants. */
interface Subtree {
  children: number
  jobs: number
  bytes: number
  depth: number
}

export const hasOwnRetries = (job: OwnRetries): boolean => job.retries !== undefined || job.backOffMs !== undefined

/** Reads the fields of a request or response, in which -1 means none. */
export const ownRetriesOf = ({ retries = -1, backOffMs = -1 }: OwnRetries): OwnRetries => ({
  ...retries !== -1 && { retries },
  ...backOffMs !== -1 && { backOffMs }
})

export function hasOptions (job: JobOptions): boolean {
  for (const { field } of jobFields) if (job[field] !== undefined) return true
  return job.parent !== undefined || job.onChildFailure !== undefined || job.debounceId !== undefined ||
    hasOwnRetries(job)
}

/** Validates jobs that are added in one request. Returns an error message, or undefined if they are valid. */
export function problemOfJobs (jobs: readonly CheckedJob[]): string | undefined {
  // Children come before their parents, so a job's subtree is complete when the loop reaches it.
  const subtrees = new Map<number, Subtree>()
  for (const [index, job] of jobs.entries()) {
    if (!hasOptions(job) && !subtrees.has(index)) continue
    const own = subtrees.get(index) ?? { children: 0, jobs: 0, bytes: 0, depth: 0 }
    own.jobs++
    own.depth++
    own.bytes += job.body.length
    const problem = problemOfOptions(job) ?? problemOfDebounce(job, own) ?? problemOfParent(job, index, jobs) ??
      problemOfSubtree(own)
    if (problem !== undefined) return problem
    if (job.parent === undefined) continue
    const parent = subtrees.get(job.parent) ?? { children: 0, jobs: 0, bytes: 0, depth: 0 }
    subtrees.set(job.parent, parent)
    parent.children++
    parent.jobs += own.jobs
    parent.bytes += own.bytes
    parent.depth = Math.max(parent.depth, own.depth)
  }
  return undefined
}

function problemOfOptions (job: JobOptions): string | undefined {
  for (const { field, max, problem } of jobFields) {
    const value = job[field] ?? 0
    const size = typeof value === 'string' ? Buffer.byteLength(value) : value
    if (size < 0 || size > max) return problem(size)
  }
  const { retries = 0, backOffMs = 0 } = job
  if (retries < 0 || retries > jobBounds.retriesMax) return `a job may have 0 to ${jobBounds.retriesMax} retries`
  return backOffMs < 0 || backOffMs > 2 ** 52 ? `a job cannot have a back-off of ${backOffMs} ms` : undefined
}

function problemOfDebounce ({ debounceId, ownId, parent }: CheckedJob, { children }: Subtree): string | undefined {
  if (debounceId === undefined) return undefined
  const { debounceIdBytesMax } = jobBounds
  const bytes = Buffer.byteLength(debounceId)
  if (bytes === 0 || bytes > debounceIdBytesMax) {
    return `a debounce id has 1 to ${debounceIdBytesMax} bytes, not ${bytes}`
  }
  if (ownId !== '') return 'a job cannot have both a debounce id and an idempotency key'
  return parent !== undefined || children > 0 ? 'a job of a flow cannot have a debounce id' : undefined
}

function problemOfParent (job: CheckedJob, index: number, jobs: readonly CheckedJob[]): string | undefined {
  const { parent, ownId, onChildFailure = 'fail' } = job
  if (parent === undefined) return undefined
  if (parent <= index || parent >= jobs.length) {
    return `the parent of job ${index} must be a later job of the same request, not ${parent}`
  }
  if (ownId !== '') return 'only the root of a flow may have an idempotency key'
  if (onChildFailure !== (jobs[parent]!.onChildFailure ?? 'fail')) {
    return 'all jobs of a flow need the same failure policy'
  }
  return undefined
}

function problemOfSubtree ({ children, jobs, bytes, depth }: Subtree): string | undefined {
  const { childrenMax, flowJobsMax, flowBytesMax, flowDepthMax } = jobBounds
  if (children === 0) return undefined
  if (children > childrenMax) return `a job has ${children} children; the limit is ${childrenMax}, so add a level`
  if (jobs > flowJobsMax) return `a flow has more than ${flowJobsMax} jobs; split it`
  if (bytes > flowBytesMax) return `the bodies of a flow exceed ${flowBytesMax / 2 ** 20} MiB; store them elsewhere`
  if (depth > flowDepthMax) return `a flow is more than ${flowDepthMax} jobs deep; split it`
  return undefined
}
