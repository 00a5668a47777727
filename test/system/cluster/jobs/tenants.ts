/**
 * One tenant has very many slow jobs, and another puts ten quick ones after each failover: the ten start as soon as a
 * slot is free. Beside them, workers drain a second tube as fast as its limits allow.
 *
 * A worker counts a job as held from the response to its claim until it sends the delete. That is within the
 * reservation, so these counts can never exceed those of the leader.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { parseBroker } from '../../../../src/base/address.ts'
import { Cluster } from '../../../../src/client/cluster/cluster.ts'
import { type ClaimedJob, JobClient, type NewJob } from '../../../../src/client/jobs/job-client.ts'
import { until } from '../../../support/until.ts'
import type { Stage } from '../delayed/stage.ts'

const fairLimits = { concurrency: 8 }
const pacedLimits = { concurrency: 6, keyConcurrency: 3, rate: 20, perMs: 1000, burst: 10 }
const workersPerTube = 10
const quickJobs = 10
const jobsPerPut = 1000
const jobsPerFailover = 100_000

/** A job was picked at some moment between these two. */
interface Start {
  readonly key: string
  readonly askedMs: number
  readonly gotMs: number
}

class Workers {
  readonly starts: Start[] = []
  readonly held = new Set<ClaimedJob>()
  /** The most jobs that were held at once, and the most of one key. */
  readonly most = { all: 0, ofKey: 0 }
  readonly done: Promise<unknown>
  static #token = 0

  constructor (client: JobClient, tube: string, work: (job: ClaimedJob) => Promise<void>, signal: AbortSignal) {
    this.done = Promise.all(Array.from({ length: workersPerTube }, async () => {
      while (!signal.aborted) {
        const [token, askedMs] = [++Workers.#token, performance.now()]
        const [job] = await client.reserve([tube], { token, waitMs: 5000, signal })
        if (job === undefined) continue
        this.#start(job, askedMs)
        await work(job)
        this.held.delete(job)
        await client.finish([{ id: job.id, token, to: 'deleted' }])
      }
    }))
    this.done.catch(() => {}) // reported at the end
  }

  #start (job: ClaimedJob, askedMs: number): void {
    const { held, most } = this
    held.add(job)
    this.starts.push({ key: job.key, askedMs, gotMs: performance.now() })
    most.all = Math.max(most.all, held.size)
    most.ofKey = Math.max(most.ofKey, [...held].filter(({ key }) => key === job.key).length)
  }
}

export async function shareAmongTenants (stage: Stage): Promise<string> {
  const { messages: count } = stage.options
  const failovers = Math.ceil(count / jobsPerFailover)
  const cluster = new Cluster({ brokers: stage.cluster.addresses.map(parseBroker), timeoutMs: 120_000 })
  const client = new JobClient(cluster)
  const stop = new AbortController()
  /** A slow job runs until it is let go here. */
  const slow: Array<() => void> = []
  try {
    await client.setLimits('fair', fairLimits)
    await client.setLimits('paced', pacedLimits)
    await putMany(client, Math.max(count, 100), () => jobOf('fair', 'slow'))
    await putMany(client, 2000 * failovers, i => jobOf('paced', i % 10 === 0 ? `small-${i % 30}` : 'large'))
    const fair = new Workers(client, 'fair', async ({ key }) => {
      if (key === 'slow' && !stop.signal.aborted) await new Promise<void>(resolve => slow.push(resolve))
    }, stop.signal)
    const paced = new Workers(client, 'paced', async () => await pause(stage.below(200)), stop.signal)
    for (let round = 0; round < failovers; round++) {
      await until(() => slow.length >= fairLimits.concurrency, 'slow jobs fill the tube')
      await failOver(stage, client)
      const [before, pacedBefore] = [fair.starts.length, paced.starts.length]
      await client.put(Array.from({ length: quickJobs }, (_, i) => jobOf('fair', 'quick', `${round}-${i}`)))
      const [{ heldBy } = {}] = await client.tubes('fair')
      if (heldBy !== 'concurrency') throw new Error(`the full tube is reported as held by ${heldBy}`)
      slow.shift()!()
      await until(() => fair.starts.length > before + quickJobs, 'jobs start in the free slot')
      const keys = fair.starts.slice(before, before + quickJobs).map(({ key }) => key)
      if (keys.includes('slow')) throw new Error(`the free slot went to: ${keys.join(' ')}`)
      await until(() => paced.starts.length > pacedBefore + 3 * pacedLimits.burst, 'the paced tube goes on')
    }
    stop.abort()
    for (const letGo of slow) letGo()
    await Promise.all([fair.done, paced.done])
    return `${failovers} times, ${quickJobs} quick jobs went before ${count} slow ones; ${checkLimits(fair, paced)}`
  } finally {
    stop.abort()
    cluster.close()
  }
}

function jobOf (tube: string, key: string, uniqueId?: string): NewJob {
  return { tube, key, uniqueId, body: Buffer.from(key), priority: 0, delayMs: 0, ttrMs: 3_600_000 }
}

async function putMany (client: JobClient, count: number, jobAt: (index: number) => NewJob): Promise<void> {
  for (let from = 0; from < count; from += jobsPerPut) {
    await client.put(Array.from({ length: Math.min(jobsPerPut, count - from) }, (_, i) => jobAt(from + i)))
  }
}

async function failOver (stage: Stage, client: JobClient): Promise<void> {
  const index = await stage.someLeader({ name: '__jobs', partitions: 1 })
  stage.faults++
  await stage.cluster.kill(index)
  await client.reach()
  await stage.cluster.start(index)
}

function checkLimits (fair: Workers, { most, starts }: Workers): string {
  const { rate, perMs, burst } = pacedLimits
  let excess = -Infinity
  for (const { askedMs: fromMs } of starts) {
    for (const [i, { gotMs }] of starts.filter(({ askedMs }) => askedMs >= fromMs).entries()) {
      excess = Math.max(excess, i + 1 - (gotMs - fromMs) * rate / perMs)
    }
  }
  const seen = `at most ${fair.most.all} of ${fairLimits.concurrency} and ${most.all} of ${pacedLimits.concurrency} ` +
    `jobs ran at once, ${most.ofKey} of ${pacedLimits.keyConcurrency} for one key; ` +
    `${starts.length} paced jobs were at most ${excess.toFixed(1)} of ${burst} ahead of their rate`
  const holds = fair.most.all <= fairLimits.concurrency && most.all <= pacedLimits.concurrency &&
    most.ofKey <= pacedLimits.keyConcurrency && excess <= burst
  if (!holds) throw new Error(`a limit was exceeded: ${seen}`)
  return seen
}
