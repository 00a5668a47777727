/** Results, waits and flows on top of the jobs' kit. */
import type { JobStatus } from '../../../../src/actors/partition/jobs/messages.ts'
import { directory } from '../../../replication/replica/kit.ts'
import type { Jobs } from './kit.ts'

export interface Tree {
  /** The job's body and its tube, so that a test can claim exactly this job. */
  readonly name: string
  readonly keepMs?: number
  readonly ownId?: string
  readonly ttrMs?: number
  readonly children?: readonly Tree[]
}

export const hourMs = 3_600_000
export const leaves = (...names: string[]): Tree[] => names.map(name => ({ name }))

/** Lists the jobs of trees as a put needs them, children first. */
export function flowRequest (trees: readonly Tree[], onChildFailure?: 'fail' | 'run'): { kind: string, jobs: any[] } {
  const jobs: any[] = []
  const add = ({ name, keepMs, ownId = '', ttrMs = hourMs, children = [] }: Tree): number => {
    const below = children.map(add)
    for (const index of below) jobs[index].parent = jobs.length
    const body = Buffer.from(name)
    return jobs.push({ tube: name, priority: 0, delayMs: 0, ttrMs, ownId, body, keepMs, onChildFailure }) - 1
  }
  trees.forEach(add)
  return { kind: 'put-jobs', jobs }
}

/** Returns the ids by name. */
export async function putTree (jobs: Jobs, tree: Tree, policy?: 'fail' | 'run'): Promise<Record<string, any>> {
  const request = flowRequest([tree], policy)
  const { errorCode, ids } = await jobs.call(request)
  if (errorCode !== 0) throw new Error(`error ${errorCode}`)
  return Object.fromEntries(request.jobs.map(({ tube }, index) => [tube, ids[index]]))
}

/** Returns undefined if the job is not handed out. */
export const take = async (jobs: Jobs, name: string): Promise<any> => (await jobs.claim({ tubes: [name] }))[0]

/** Claims the job and completes it. */
export async function complete (jobs: Jobs, name: string, result = `${name}!`): Promise<any> {
  const job = await take(jobs, name)
  if (!await jobs.finish(job.id, job.token, 'deleted', { result: Buffer.from(result) })) throw new Error('not finished')
  return job
}

export async function bury (jobs: Jobs, name: string, error: string): Promise<any> {
  const job = await take(jobs, name)
  if (!await jobs.finish(job.id, job.token, 'buried', { error })) throw new Error('not buried')
  return job
}

/** Returns a status in words, such as `completed 42` or `buried (no space)`. */
export function wordsOf ({ state, outcome, result, resultDropped, progress, lastError }: JobStatus): string {
  const bytes = Buffer.from(result ?? progress ?? []).toString()
  return [outcome ?? state, bytes, resultDropped === true && 'dropped', lastError !== undefined && `(${lastError})`]
    .filter(Boolean).join(' ')
}

export async function statuses (jobs: Jobs, ...ids: number[]): Promise<string[]> {
  return (await jobs.call({ kind: 'find-statuses', ids })).jobs.map(wordsOf)
}

export async function childrenOf (jobs: Jobs, id: number): Promise<string[]> {
  return (await jobs.call({ kind: 'list-children', parents: [id], after: 0, limit: 1000 })).jobs.map(wordsOf)
}

export function waitRequest (token: number, add: readonly number[], more: object = {}): object {
  return { kind: 'wait-jobs', token, isNew: true, add, remove: [], waitMs: 60_000, ...more }
}

/** The counts of the leader, as its metrics show them. */
export const countsOf = (jobs: Jobs): any => jobs.cluster.partitions.get(jobs.leader.member)!.measures.jobCounts

/** Damages the stored result `precious`. */
export function flipResult ({ disk }: Pick<Jobs['leader'], 'disk'>): void {
  const path = `${directory}/00000000000000000000.log`
  disk.flip(path, Buffer.from(disk.peek(path)).indexOf('precious'))
}
