/**
 * Jobs in a cluster of brokers: the same ones that clients of beanstalkd's protocol see (docs/guides/jobs.md). The brokers keep time, and tell a worker that
 * waits as soon as there is a job.
 */
import { createHash } from 'node:crypto'
import { clusterAt, type RingMQOptions } from '../client/cluster/cluster-options.ts'
import type { Cluster, ClusterOptions } from '../client/cluster/cluster.ts'
import { ClosedError } from '../client/errors/connection-error.ts'
import { invalidArgument, RingMQError } from '../client/errors/error.ts'
import type { ClaimedJob, JobClient, JobToFinish, SeenJob as JobSeen } from '../client/jobs/job-client.ts'
import { sleep } from '../client/timers.ts'
import type { JobCounts, JobKey, JobState, JobStorage, NewJob, Outcome, SeenJob, StoredJob } from './storage.ts'

/** Options of `new BrokerStorage()`: those of `new RingMQ()`. */
export type BrokerStorageOptions = RingMQOptions

interface Finishing {
  readonly job: JobToFinish
  readonly resolve: (isDone: boolean) => void
  readonly reject: (error: unknown) => void
}

interface CallOptions {
  /** Errors that mean that there is no room. */
  readonly full?: ReadonlySet<string>
  /** It waits for jobs, so `close()` does not wait for it. */
  readonly waits?: boolean
}

const topicBytesMax = 200
/** Of the bodies in one request. */
const putBytesMax = 16 * 2 ** 20
const finishingMax = 1000
/** How long `close()` waits for calls in flight. */
const closeMsMax = 1000

/** Jobs in a cluster of brokers, which clients of beanstalkd see as well. */
export class BrokerStorage implements JobStorage {
  readonly isShared = true
  readonly canWait = true
  readonly #options: ClusterOptions
  #cluster: Cluster | undefined
  #jobs: JobClient | undefined
  /** Jobs to be finished by the next request. */
  #finishing: Finishing[] = []
  /** Calls in flight, except claims that wait. */
  readonly #calls = new Set<Promise<unknown>>()
  #closing: Promise<void> | undefined
  /** Counts the calls of `close()`, so that `open()` notices one. */
  #closes = 0

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: BrokerStorageOptions) {
    this.#options = clusterAt(options)
  }

  async open (): Promise<void> {
    const closes = this.#closes
    // Loaded late, as programs with other storages need none of it.
    const [{ Cluster }, { JobClient }] = await Promise.all([
      import('../client/cluster/cluster.ts'),
      import('../client/jobs/job-client.ts')
    ])
    await this.#closing
    if (this.#closes !== closes) throw new ClosedError()
    this.#cluster?.close()
    this.#cluster = new Cluster(this.#options)
    this.#jobs = new JobClient(this.#cluster)
    try {
      // The first question has the queue made where there is none.
      await this.counts('default')
    } catch (error) {
      await this.close()
      throw error
    }
  }

  /** Calls in flight get a second to finish. Then they fail with CLOSED, as waiting claims and later calls do. */
  async close (): Promise<void> {
    this.#closes++
    const cluster = this.#cluster
    this.#sendFinishing()
    this.#jobs = this.#cluster = undefined
    if (cluster !== undefined) this.#closing = this.#drain().then(() => cluster.close())
    await this.#closing
  }

  async #drain (): Promise<void> {
    const drained = new AbortController()
    await Promise.race([Promise.allSettled(this.#calls), sleep(closeMsMax, drained.signal)])
    drained.abort()
  }

  async put (jobs: readonly NewJob[]): Promise<number[]> {
    const toPut = jobs.map(({ topic, ...job }) => ({ ...job, tube: tubeOf(topic) }))
    const ids: number[] = []
    for (let start = 0; start < toPut.length;) {
      let end = start + 1
      for (
        let bytes = toPut[start]!.body.length;
        end < toPut.length && (bytes += toPut[end]!.body.length) <= putBytesMax;
      ) end++
      const put = toPut.slice(start, end)
      ids.push(
        ...(await this.#request(async client => await client.put(put), { full: fullErrors })).map(({ id }) => id)
      )
      start = end
    }
    return ids
  }

  async claim (topics: readonly string[], count: number, token: string, waiting?: AbortSignal): Promise<StoredJob[]> {
    if (count === 0) return []
    const tubes = topics.map(tubeOf)
    const wait = waiting === undefined ? {} : { waitMs: Infinity, signal: waiting }
    const options = { limit: count, token: numberOf(token), ...wait }
    const waits = waiting !== undefined
    return (await this.#request(async client => await client.reserve(tubes, options), { waits })).map(stored)
  }

  async finish ({ id }: JobKey, token: string | undefined, outcome: Outcome): Promise<boolean> {
    return await this.#finish({ id, token: token === undefined ? 0 : numberOf(token), ...outcome })
  }

  async extend ({ id }: JobKey, token: string): Promise<boolean> {
    return await this.#finish({ id, token: numberOf(token), to: 'extended' })
  }

  async sweep (): Promise<number> {
    return Infinity
  }

  async find (id: number): Promise<SeenJob | undefined> {
    const job = await this.#request(async client => await client.find(id))
    return job === undefined ? undefined : seen(job)
  }

  async first (topic: string, state: JobState, count: number): Promise<SeenJob[]> {
    return (await this.#request(async client => await client.first(tubeOf(topic), state, count))).map(seen)
  }

  async counts (topic?: string): Promise<Map<string, JobCounts>> {
    const tubes = await this.#request(async client =>
      await client.tubes(topic === undefined ? undefined : tubeOf(topic))
    )
    const counts = tubes.map(({ name, delayed, ready, reserved, buried }) =>
      [name, { delayed, ready, reserved, buried }] as const
    )
    // Others are there because somebody waits for them.
    return new Map(counts.filter(([, counts]) => Object.values(counts).some(count => count > 0)))
  }

  /** What is finished in one turn of the event loop goes as one request. */
  async #finish (job: JobToFinish): Promise<boolean> {
    return await new Promise((resolve, reject) => {
      this.#finishing.push({ job, resolve, reject })
      if (this.#finishing.length === 1) setImmediate(() => this.#sendFinishing())
      else if (this.#finishing.length === finishingMax) this.#sendFinishing()
    })
  }

  #sendFinishing (): void {
    if (this.#finishing.length === 0) return
    const finishing = this.#finishing
    this.#finishing = []
    this.#client(async client => await client.finish(finishing.map(({ job }) => job))).then(
      // An earlier call had done it: for the caller of this one the reservation was over.
      done => {
        for (const [index, { isDone, isRepeated }] of done.entries()) finishing[index]!.resolve(isDone && !isRepeated)
      },
      error => {
        for (const { reject } of finishing) reject(error)
      }
    )
  }

  async #request<T> (request: (client: JobClient) => Promise<T>, options?: CallOptions): Promise<T> {
    // What was asked for before is done before.
    this.#sendFinishing()
    return await this.#client(request, options)
  }

  async #client<T> (request: (client: JobClient) => Promise<T>, { full, waits = false }: CallOptions = {}): Promise<T> {
    if (this.#jobs === undefined) throw new ClosedError()
    const call = request(this.#jobs)
    if (!waits) this.#calls.add(call)
    try {
      return await call
    } catch (error) {
      throw failure(error, full)
    } finally {
      this.#calls.delete(call)
    }
  }
}

function tubeOf (topic: string): string {
  if (Buffer.byteLength(topic) <= topicBytesMax) return topic
  throw invalidArgument('topic', topic, `with brokers at most ${topicBytesMax} bytes`)
}

/** The brokers' name for a reservation: 53 bits of a hash, so that two tokens never have the same one. */
function numberOf (token: string): number {
  const digest = createHash('sha256').update(token).digest()
  return (digest.readUInt32BE(0) * 2 ** 21 + (digest.readUInt32BE(4) >>> 11)) || 1
}

const stored = ({ id, tube, body, priority, ttrMs, attempts, crashes }: ClaimedJob): StoredJob => ({
  id,
  topic: tube,
  body: Buffer.from(body.buffer, body.byteOffset, body.length),
  priority,
  ttrMs,
  attempts,
  crashes
})

const seen = (job: JobSeen): SeenJob => ({ ...stored(job), state: job.state, remainingMs: job.remainingMs })

/** What the leader refuses new jobs with when there is no room for them. */
const fullErrors: ReadonlySet<string> = new Set(['POLICY_VIOLATION', 'KAFKA_STORAGE_ERROR'])
const ownErrors: ReadonlySet<string> = new Set(['INVALID_ARGUMENT', 'TOO_MANY_WAITING', 'CLOSED'])

function failure (error: unknown, full?: ReadonlySet<string>): unknown {
  if (!(error instanceof RingMQError) || ownErrors.has(error.code)) return error
  const { code, message, canRetry } = error
  if (full?.has(code) === true) {
    return new RingMQError('QUEUE_FULL', `the brokers take no more jobs: ${message}`, { canRetry: true, cause: error })
  }
  return new RingMQError(canRetry ? 'UNAVAILABLE' : 'STORAGE_FAILED', `the brokers: ${message}`, {
    canRetry,
    cause: error
  })
}
