/** Turns a flow that a user has written as a tree into the list of a put: children first, and the root last. */
import { jobBounds } from '../../domain/job-bounds.ts'
import { type JobOptions, problemOfJobs } from '../../domain/job-options.ts'

interface FlowJob extends JobOptions {
  readonly body: Uint8Array
  readonly uniqueId?: string | undefined
}

export interface FlowNode<Job> {
  readonly job: Job
  readonly children: readonly unknown[]
}

export interface FlowReader<Job> {
  /** Validates one job of the tree. @param path  its place for errors: '' or, for example, `children[2].` */
  read(node: unknown, path: string): FlowNode<Job>
  /** Returns the error for a flow that cannot be put. */
  errorOf(problem: string): Error
}

export function flattenFlow<Job extends FlowJob> (
  root: unknown,
  reader: FlowReader<Job>
): Array<Job & Pick<JobOptions, 'parent'>> {
  // The walk checks these two bounds itself, because a program's objects may form a cycle or share their children.
  const { flowDepthMax, flowJobsMax } = jobBounds
  const jobs: Job[] = []
  /** Returns the index of the job. */
  const add = (node: unknown, path: string, depth: number): number => {
    if (depth > flowDepthMax) throw reader.errorOf(`a flow is more than ${flowDepthMax} jobs deep; split it`)
    const { job, children } = reader.read(node, path)
    const indexes = Array.from(children, (child, index) => add(child, `${path}children[${index}].`, depth + 1))
    if (jobs.length === flowJobsMax) throw reader.errorOf(`a flow has more than ${flowJobsMax} jobs; split it`)
    for (const index of indexes) jobs[index] = { ...jobs[index]!, parent: jobs.length }
    return jobs.push(job) - 1
  }
  add(root, '', 1)
  const problem = problemOfJobs(jobs.map(job => ({ ...job, ownId: job.uniqueId ?? '' })))
  if (problem !== undefined) throw reader.errorOf(problem)
  return jobs
}
