/** Turns a flow that a user has written as a tree into the list of a put: children first, and the root last. */
import { jobBounds } from '../../base/domain/job-bounds.ts'
import { type JobOptions, problemOfJobs } from '../../base/domain/job-options.ts'
import type { NewJob } from './job-client.ts'

export interface FlowNode {
  readonly job: NewJob
  readonly children: readonly unknown[]
}

export interface FlowReader {
  /** Validates one job of the tree. @param path  its place for errors: '' or, for example, `children[2].` */
  read(node: unknown, path: string): FlowNode
  /** Returns the error for a flow that cannot be put. */
  errorOf(problem: string): Error
}

export function flattenFlow (
  root: unknown,
  onChildFailure: JobOptions['onChildFailure'],
  reader: FlowReader
): NewJob[] {
  const jobs: NewJob[] = []
  /** Returns the index of the job. */
  const add = (node: unknown, path: string, depth: number): number => {
    if (depth > jobBounds.flowDepthMax) throw reader.errorOf(`a flow is more than ${jobBounds.flowDepthMax} jobs deep`)
    const { job, children } = reader.read(node, path)
    const indexes = children.map((child, index) => add(child, `${path}children[${index}].`, depth + 1))
    for (const index of indexes) jobs[index] = { ...jobs[index]!, parent: jobs.length }
    if (jobs.length === jobBounds.flowJobsMax) {
      throw reader.errorOf(`a flow has more than ${jobs.length} jobs; split it`)
    }
    return jobs.push({ ...job, onChildFailure }) - 1
  }
  add(root, '', 1)
  const problem = problemOfJobs(jobs.map(job => ({ ...job, ownId: job.uniqueId ?? '' })))
  if (problem !== undefined) throw reader.errorOf(problem)
  return jobs
}
