/** Jobs on three brokers, in virtual time. */
import type { Test } from 'tap'
import { type JobLimits, jobLimitsOf } from '../../../../src/actors/partition/jobs/job-limits.ts'
import type { NewJob, TubeLimits } from '../../../../src/actors/partition/jobs/messages.ts'
import { PartitionCluster, type PartitionClusterOptions, type Replying } from '../replicated-kit.ts'

export const noLimits: TubeLimits = { concurrency: 0, keyConcurrency: 0, rate: 0, perMs: 0, burst: 0, attemptsMax: 0 }

export const jobOf = (text: string, more: Partial<NewJob> = {}): NewJob => ({
  tube: 'default',
  priority: 0,
  delayMs: 0,
  ttrMs: 60_000,
  ownId: '',
  body: Buffer.from(text),
  ...more
})

export const limitsRequest = (limits: Partial<TubeLimits>, tube = 'default'): object => ({
  kind: 'set-limits',
  tube,
  limits: { ...noLimits, ...limits }
})

export function finishRequest ({ id, token = 0 }: { id: number, token?: number }, to = 'deleted', more = {}): object {
  return { kind: 'finish-job', id, token, to, delayMs: 0, priority: -1, ...more }
}

export const searchRequest = (search: object, tube = 'default'): object => ({
  kind: 'find-job',
  id: 0,
  tube,
  state: 'ready',
  limit: 1,
  withBody: true,
  search: { text: '', inAnyState: true, cursor: '', withFinished: true, ...search }
})

export class Jobs {
  readonly cluster: PartitionCluster
  leader: Replying
  #token = 0

  constructor (cluster: PartitionCluster, leader: Replying) {
    this.cluster = cluster
    this.leader = leader
  }

  async call (message: object): Promise<any> {
    return await this.cluster.call(this.leader, message)
  }

  putRequest (text: string, options: Partial<NewJob> = {}): object {
    return { kind: 'put-jobs', jobs: [jobOf(text, options)] }
  }

  async put (text: string, options: Parameters<Jobs['putRequest']>[1] = {}): Promise<number> {
    const { errorCode, ids: [id] } = await this.call(this.putRequest(text, options))
    if (errorCode !== 0) throw new Error(`error ${errorCode}`)
    return id
  }

  claimRequest (
    { tubes = ['default'], limit = 1, waitMs = 0, token = ++this.#token } = {}
  ): { readonly token: number } {
    return { kind: 'claim-jobs', tubes, limit, waitMs, token } as { readonly token: number }
  }

  /** @returns the jobs, each with its text and the token that it is reserved with */
  async claim (options: Parameters<Jobs['claimRequest']>[0] = {}): Promise<any[]> {
    const request = this.claimRequest(options)
    return textsOf(await this.call(request), request.token)
  }

  async finish (id: number, token: number, to: string, more: object = {}): Promise<boolean> {
    const { errorCode, isDone } = await this.call(finishRequest({ id, token }, to, more))
    if (errorCode !== 0) throw new Error(`error ${errorCode}`)
    return isDone
  }

  async find (id: number): Promise<any> {
    return (await this.call({ kind: 'find-job', id, tube: '', state: 'ready', limit: 1, withBody: true })).jobs[0]
  }

  async state (id: number): Promise<any> {
    return (await this.find(id))?.state
  }

  async tubes (tube = ''): Promise<any[]> {
    return (await this.call({ kind: 'list-tubes', tube, limit: 1000 })).tubes
  }

  /** Sends a request without waiting. @returns what gives its response, or undefined while there is none */
  send (message: object): () => any {
    const { leader } = this
    const correlation = this.cluster.ask(leader, message)
    return () => this.cluster.respond(leader, correlation)
  }

  /** The followers get no entries, but the leader stays in office. @returns what lets them commit again */
  async holdCommits (): Promise<() => Promise<void>> {
    const { cluster } = this
    await cluster.even()
    const end = this.leader.log.logEndOffset
    cluster.links.lose = message => message.kind === 'append-entries' && message.endOffset > end
    return async () => {
      cluster.links.lose = () => false
      await cluster.even()
    }
  }

  /** The leader crashes and starts again; another one leads, and has applied the log. */
  async failOver (): Promise<void> {
    const { cluster, leader } = this
    await cluster.even()
    leader.crash(false)
    // The followers of an idle group expect no heartbeats, and learn of a crash only from their links.
    cluster.tellPeers(leader.member, false)
    this.leader = await cluster.elected()
    leader.start()
    cluster.tellPeers(leader.member, true)
    await cluster.run(500)
  }

  /** All brokers stop cleanly and start again. */
  async restart (): Promise<void> {
    const { cluster } = this
    await cluster.even()
    for (const node of cluster.live) await node.stop()
    for (const node of cluster.nodes.values()) node.start()
    this.leader = await cluster.elected()
    await cluster.run(100)
  }

  async done (): Promise<void> {
    if (this.cluster.crashes.length > 0) throw new Error(this.cluster.crashes.join('\n'))
    await this.cluster.close()
  }
}

export const onReply = async (jobs: Jobs, node: Replying, correlation: number, msMax = 5000): Promise<any> => {
  await jobs.cluster.until(() => jobs.cluster.respond(node, correlation) !== undefined, 'an answer', msMax)
  return jobs.cluster.respond(node, correlation)
}

export const textsOf = ({ errorCode, jobs }: any, token: number): any[] => {
  if (errorCode !== 0) throw new Error(`error ${errorCode}`)
  return jobs.map(({ body, ...job }: any) => ({ ...job, text: Buffer.from(body).toString(), token }))
}

export async function setUp (options: PartitionClusterOptions = {}): Promise<Jobs> {
  const cluster = new PartitionCluster({ holdsJobs: true, ...options })
  return new Jobs(cluster, await cluster.elected())
}

/** Starts a single broker, unless `options` name more, and stops it after the test. */
export async function open (
  t: Test,
  limits: Partial<JobLimits> = {},
  options: PartitionClusterOptions = {}
): Promise<Jobs> {
  const settings = { ...options.jobs, jobLimits: { ...jobLimitsOf(), ...limits } }
  const jobs = await setUp({ initial: [1], ...options, jobs: settings })
  t.teardown(async () => await jobs.done())
  return jobs
}
