/** Flattens a flow (a tree of dependent jobs) into the list for a put request: children first, and the root last. */
import { jobBounds, jobDefaults } from '../../protocol/domain/job-bounds.ts'
import { fieldsFrom, jobFields } from '../../protocol/domain/job-fields.ts'
import { type JobOptions, problemOfJobs } from '../../protocol/domain/job-options.ts'

interface FlowJob extends JobOptions {
  readonly body: Uint8Array
  readonly uniqueId?: string | undefined
  readonly priority?: number | undefined
}

interface Prioritised {
  readonly priority: number
}

export interface FlowNode<Job> {
  readonly job: Job
  readonly children: readonly unknown[]
}

export interface FlowReader<Job> {
  /** Validates one job of the tree. `path` locates it in error messages: '' for the root, or e.g. `children[2].` */
  read(node: unknown, path: string): FlowNode<Job>
  /** Creates the error to throw for an invalid flow. */
  errorOf(problem: string): Error
}

export function flattenFlow<Job extends FlowJob> (
  root: unknown,
  reader: FlowReader<Job>
): Array<Job & Pick<JobOptions, 'parent'> & Prioritised> {
  // Check depth and size during the walk, because cycles or shared children could make the walk endless or huge.
  const { flowDepthMax, flowJobsMax } = jobBounds
  const jobs: Array<Job & Prioritised> = []
  /** Appends a node's descendants and then its own job to `jobs`, and returns the index of that job. */
  const add = (node: unknown, path: string, depth: number, above?: FlowJob): number => {
    if (depth > flowDepthMax) throw reader.errorOf(`a flow is more than ${flowDepthMax} jobs deep; split it`)
    const { job: given, children } = reader.read(node, path)
    // A job waits for its children, so its tenant's share and its urgency are worth nothing unless they have them too.
    const key = given.key ?? above?.key
    const priority = given.priority ?? above?.priority ?? jobDefaults.priority
    const job = { ...given, priority, ...key !== undefined && { key } }
    const indexes = Array.from(children, (child, index) => add(child, `${path}children[${index}].`, depth + 1, job))
    if (jobs.length === flowJobsMax) throw reader.errorOf(`a flow has more than ${flowJobsMax} jobs; split it`)
    for (const index of indexes) jobs[index] = { ...jobs[index]!, parent: jobs.length }
    return jobs.push(job) - 1
  }
  add(root, '', 1)
  const problem = problemOfJobs(jobs.map(job => ({ ...job, ownId: job.uniqueId ?? '' })))
  if (problem !== undefined) throw reader.errorOf(problem)
  return withInherited(jobs)
}

/** Gives the root's inherited options to the jobs that have none of their own. */
function withInherited<Job extends FlowJob> (jobs: Job[]): Job[] {
  const root: FlowJob = jobs.at(-1)!
  if (!jobFields.some(({ field, isInherited }) => isInherited && root[field] !== undefined)) return jobs
  const defaults = fieldsFrom(({ field, isInherited }) => isInherited ? root[field] : undefined)
  return jobs.map(job => ({ ...job, ...fieldsFrom(({ field }) => job[field] ?? defaults[field]) }))
}
