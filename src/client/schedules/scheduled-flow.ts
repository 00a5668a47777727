/** Converts a scheduled job and its descendants between a flat list of jobs and the tree that a user would write. */
import type { NewJob } from '../jobs/job-client.ts'
import type { ScheduledChild, ScheduledJob } from './job-schedules.ts'

export type Tree<Node> = Node & { readonly children: Array<Tree<Node>> }

/** Turns a list of jobs, with children first and the root last, into a root job that carries its descendants. */
export function scheduledFlow (jobs: readonly NewJob[]): ScheduledJob {
  const { onChildFailure = 'fail', ...root } = jobs.at(-1)!
  return jobs.length === 1 ? root : { ...root, flow: { descendants: jobs.slice(0, -1), onChildFailure } }
}

/** Rebuilds the tree below a schedule's job: returns its children, each with its own children nested inside. */
export function childTrees<Node> ({ flow }: ScheduledJob, nodeOf: (job: ScheduledChild) => Node): Array<Tree<Node>> {
  const { descendants = [] } = flow ?? {}
  const children = Array.from({ length: descendants.length + 1 }, (): Array<Tree<Node>> => [])
  for (const [index, job] of descendants.entries()) {
    children[job.parent!]!.push({ ...nodeOf(job), children: children[index]! })
  }
  return children.at(-1)!
}
