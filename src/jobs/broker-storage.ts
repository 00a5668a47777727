/**
 * Stores jobs in a cluster of brokers, where beanstalkd clients see the same jobs (docs/guides/jobs.md). The brokers
 * track delays and TTRs, and respond to a waiting worker as soon as a job is ready.
 */
import { createHash } from 'node:crypto'
import { clusterAt, type RingMQOptions } from '../client/cluster/cluster-options.ts'
import type { Cluster, ClusterOptions } from '../client/cluster/cluster.ts'
import { ClosedError } from '../client/errors/connection-error.ts'
import { invalidArgument, RingMQError } from '../client/errors/error.ts'
import type { ClaimedJob, JobClient, JobToFinish, SeenJob as JobSeen } from '../client/jobs/job-client.ts'
import { sleep } from '../client/timers.ts'
import type { JobCounts, JobKey, JobState, JobStorage, NewJob, Outcome, SeenJob, StoredJob } from './storage.ts'

/** Options of `new BrokerStorage()`, which are the same as those of `new RingMQ()`. */
export type BrokerStorageOptions = RingMQOptions

interface Finishing {
  readonly job: JobToFinish
  readonly resolve: (isDone: boolean) => void
  readonly reject: (error: unknown) => void
}

interface CallOptions {
  /** The error codes that mean that the queue is full. */
  readonly full?: ReadonlySet<string>
  /** Whether the call waits for jobs, in which case `close()` does not wait for it. */
  readonly waits?: boolean
}

const topicBytesMax = 200
/** Limits the total size of the bodies in one request. */
const putBytesMax = 16 * 2 ** 20
const finishingMax = 1000
/** How long `close()` waits for calls in flight. */
const closeMsMax = 1000

/** Stores jobs in a cluster of brokers, where beanstalkd clients can see them too. */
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
    // Imported lazily, because programs with other storages do not need these modules.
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
      // The first request makes the brokers create the job queue if it does not exist.
      await this.#request(async client => await client.reach())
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

  async finish ({ id, topic }: JobKey, token: string | undefined, outcome: Outcome): Promise<boolean> {
    return await this.#finish({ id, token: token === undefined ? 0 : numberOf(token), ...outcome }, topic)
  }

  async extend ({ id, topic }: JobKey, token: string): Promise<boolean> {
    return await this.#finish({ id, token: numberOf(token), to: 'extended' }, topic)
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
    // Omit empty tubes, which exist only because a client uses or watches them.
    return new Map(counts.filter(([, counts]) => Object.values(counts).some(count => count > 0)))
  }

  /** Batches the jobs that are finished in one event loop turn into one request. */
  async #finish (job: JobToFinish, topic: string): Promise<boolean> {
    const isDone = await new Promise<boolean>((resolve, reject) => {
      this.#finishing.push({ job, resolve, reject })
      if (this.#finishing.length === 1) setImmediate(() => this.#sendFinishing())
      else if (this.#finishing.length === finishingMax) this.#sendFinishing()
    })
    if (!isDone && this.#jobs !== undefined) await this.#client(async client => await client.checkRight(job, topic))
    return isDone
  }

  #sendFinishing (): void {
    if (this.#finishing.length === 0) return
    const finishing = this.#finishing
    this.#finishing = []
    this.#client(async client => await client.finish(finishing.map(({ job }) => job))).then(
      // A repeat counts as a failure: an earlier call had already ended the reservation.
      done => {
        for (const [index, { isDone, isRepeated }] of done.entries()) finishing[index]!.resolve(isDone && !isRepeated)
      },
      error => {
        for (const { reject } of finishing) reject(error)
      }
    )
  }

  async #request<T> (request: (client: JobClient) => Promise<T>, options?: CallOptions): Promise<T> {
    // Send the queued finishes first, so that calls take effect in order.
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

/** Converts a token to the brokers' numeric form: 53 bits of a hash, which makes collisions negligible. */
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

/** The errors with which the leader rejects new jobs when it has no capacity for them. */
const fullErrors: ReadonlySet<string> = new Set(['POLICY_VIOLATION', 'KAFKA_STORAGE_ERROR'])
const ownErrors: ReadonlySet<string> = new Set(['INVALID_ARGUMENT', 'TOO_MANY_WAITING', 'CLOSED'])

function failure (error: unknown, full?: ReadonlySet<string>): unknown {
  if (!(error instanceof RingMQError) || ownErrors.has(error.code)) return error
  const { code, message, canRetry } = error
  if (full?.has(code) === true) {
    return new RingMQError('QUEUE_FULL', `the brokers accept no more jobs: ${message}`, {
      canRetry: true,
      cause: error
    })
  }
  return new RingMQError(canRetry ? 'UNAVAILABLE' : 'STORAGE_FAILED', `the brokers: ${message}`, {
    canRetry,
    cause: error
  })
}
