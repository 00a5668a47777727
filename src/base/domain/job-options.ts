/** Checks the options of new jobs, and the shape of the flows that they form, before anything is stored. */
import { jobBounds } from './job-bounds.ts'

export interface JobOptions {
  readonly key?: string | undefined
  readonly keepMs?: number | undefined
  /** The index of the job's parent in the same list. */
  readonly parent?: number | undefined
  readonly onChildFailure?: 'fail' | 'run' | undefined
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

export const hasOptions = ({ key, keepMs, parent, onChildFailure }: JobOptions): boolean =>
  key !== undefined || keepMs !== undefined || parent !== undefined || onChildFailure !== undefined

/** Returns why the jobs cannot be put together, or undefined if they can. */
export function problemOfJobs (jobs: readonly CheckedJob[]): string | undefined {
  // Children come before their parents, so a job's subtree is complete when the loop reaches it.
  const subtrees = new Map<number, Subtree>()
  for (const [index, job] of jobs.entries()) {
    if (!hasOptions(job) && !subtrees.has(index)) continue
    const own = subtrees.get(index) ?? { children: 0, jobs: 0, bytes: 0, depth: 0 }
    own.jobs++
    own.depth++
    own.bytes += job.body.length
    const problem = problemOfOptions(job) ?? problemOfParent(job, index, jobs) ?? problemOfSubtree(own)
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

function problemOfOptions ({ key = '', keepMs = 0 }: JobOptions): string | undefined {
  const { keyBytesMax, keepMsMax } = jobBounds
  const keyBytes = Buffer.byteLength(key)
  if (keyBytes > keyBytesMax) return `a job's key has ${keyBytes} bytes; the limit is ${keyBytesMax}`
  if (keepMs < 0 || keepMs > keepMsMax) return `a job cannot be kept for ${keepMs} ms; the limit is seven days`
  return undefined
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
