/** The load of the trials: two producers, a consumer group of two, and jobs, with a record of what became of each. */
import type { Test } from 'tap'
import { RingMQ, RingMQError, type RingMQOptions } from '../../../src/index.ts'
import { BrokerStorage, JobQueue, Task } from '../../../src/jobs/index.ts'
import { sleep } from '../../support/cluster-client.ts'
import { until } from '../../support/until.ts'

export const topic = 'orders'
const partitions = 6
const group = 'billing'
const tube = 'emails'
/** Ends the load of a trial that hangs. */
const sendsMax = 1_000_000

/** The flags of `acl grant` for each program's user. */
export const roles = {
  shop: ['--role', 'producer', '--topic', topic],
  billing: ['--role', 'consumer', '--topic', topic, '--group', group],
  mailer: ['--role', 'worker', '--tube', tube]
} as const
export type User = keyof typeof roles

/** Follows the values of one kind from their acknowledgement to their delivery. */
class Ledger {
  readonly acknowledged: string[] = []
  readonly delivered = new Set<string>()
  redeliveries = 0
  /** The time from each send to its acknowledgement. */
  readonly latenciesMs: number[] = []

  deliver (value: string): void {
    if (this.delivered.has(value)) this.redeliveries++
    this.delivered.add(value)
  }

  get missing (): string[] {
    return this.acknowledged.filter(value => !this.delivered.has(value))
  }
}

export class Shop {
  readonly messages = new Ledger()
  readonly jobs = new Ledger()
  readonly errors: unknown[] = []
  readonly #pauseMs: number
  #sends = 0
  /** Stops the programs that run. */
  #stop: ((drain?: () => Promise<void>) => Promise<void>) | undefined

  /** @param pauseMs  between a sender's acknowledgement and its next send */
  constructor (t: Test, pauseMs: number) {
    this.#pauseMs = pauseMs
    t.teardown(async () => await this.#stop?.())
  }

  static async createTopic (options: RingMQOptions, replicas = 3): Promise<void> {
    await using client = new RingMQ(options)
    const config = { 'min.insync.replicas': String(Math.min(replicas, 2)) }
    await client.admin().createTopic({ name: topic, partitions, replicas, config })
  }

  /** Starts the programs, and then stops their predecessors, as a deployment does. */
  async deploy (optionsOf: (user: User) => RingMQOptions): Promise<void> {
    const onError = (error: unknown): unknown => this.errors.push(error)
    const queue = await new JobQueue({ storage: new BrokerStorage(optionsOf('mailer')) }).start()
    // A job takes a worker two requests and its sender one, so a single worker would fall ever further behind.
    const handler = (value: string): void => this.jobs.deliver(value)
    const task = new Task<string>(queue, { topic: tube, handler, concurrency: 8, onError })
    task.start()
    const consumers = [0, 1].map(() => new RingMQ(optionsOf('billing')))
    const consuming = consumers.map(async client =>
      await client.consumer({ group, topics: [topic], start: 'earliest', onError })
        .forEach(({ value }) => this.messages.deliver(String(value))).catch(onError)
    )
    const producers = [0, 1].map(() => new RingMQ(optionsOf('shop')))
    const stopping = new AbortController()
    const sending = [
      ...producers.map(async client =>
        await this.#send(
          this.messages,
          stopping.signal,
          async value => await client.producer().send({ topic, partition: Number(value) % partitions, value })
        )
      ),
      this.#send(this.jobs, stopping.signal, async value => await task.put(value, { ttr: '10s' }))
    ]
    const stopPrevious = this.#stop
    this.#stop = async drain => {
      this.#stop = this.#stop === stop ? undefined : this.#stop
      stopping.abort()
      await Promise.all(sending)
      await drain?.()
      await Promise.all([...producers, ...consumers].map(async client => await client.close()))
      await Promise.all([...consuming, queue.stop()])
    }
    const stop = this.#stop
    await stopPrevious?.()
  }

  async #send (ledger: Ledger, signal: AbortSignal, send: (value: string) => Promise<unknown>): Promise<void> {
    while (!signal.aborted && this.#sends < sendsMax) {
      const value = String(this.#sends++)
      const startMs = performance.now()
      try {
        await send(value)
        ledger.acknowledged.push(value)
        ledger.latenciesMs.push(performance.now() - startMs)
      } catch (error) {
        this.errors.push(error)
      }
      await sleep(this.#pauseMs)
    }
  }

  /** Waits until further messages and jobs have been acknowledged, and all up to those have been delivered. */
  async goesOn (): Promise<void> {
    for (const ledger of [this.messages, this.jobs]) {
      const count = ledger.acknowledged.length + partitions
      await this.#until('the load goes on', () => ledger.acknowledged.length >= count)
      const due = ledger.missing
      await this.#until('all that was acknowledged is delivered', () => due.every(value => ledger.delivered.has(value)))
    }
  }

  async #until (what: string, holds: () => boolean): Promise<void> {
    await until(holds, what).catch((error: Error) => {
      const missing = `${this.messages.missing.length} messages and ${this.jobs.missing.length} jobs are undelivered`
      throw new Error(`${error.message}; ${missing}; the clients' last errors: ${this.errors.slice(-5).join('; ')}`)
    })
  }

  /** Ends the load, and checks that nothing was lost, and that every error was retriable. */
  async check (t: Test, admin: RingMQOptions): Promise<void> {
    const { messages, jobs } = this
    await this.#stop!(async () =>
      await until(() => messages.missing.length + jobs.missing.length === 0).catch(() => {})
    )
    t.same(messages.missing, [], 'the group has received every acknowledged message')
    t.same(jobs.missing, [], 'every acknowledged job has run')
    const stored = await readAll(admin)
    const distinct = new Set(stored)
    t.same(messages.acknowledged.filter(value => !distinct.has(value)), [], 'every acknowledged message is stored')
    t.equal(stored.length, distinct.size, 'no message is stored twice')
    const fatal = this.errors.filter(error => !(error instanceof RingMQError && error.canRetry))
    t.same(fatal.map(String), [], 'no client has seen an error that is not retriable')
    for (const [name, { acknowledged, redeliveries, latenciesMs }] of Object.entries({ messages, jobs })) {
      t.comment(`${acknowledged.length} ${name}, ${redeliveries} delivered again; ${latenciesAsText(latenciesMs)}`)
    }
    t.comment(`${this.errors.length} errors reached the programs`, ...new Set(this.errors.map(String)))
  }
}

export function latenciesAsText (latenciesMs: readonly number[]): string {
  const sorted = latenciesMs.toSorted((a, b) => a - b)
  const at = (share: number): string => `${Math.round(sorted[Math.floor(share * (sorted.length - 1))] ?? NaN)} ms`
  return `median ${at(0.5)}, p99 ${at(0.99)}, longest ${at(1)}`
}

async function readAll (options: RingMQOptions): Promise<string[]> {
  await using client = new RingMQ(options)
  // Offsets have gaps, so a last message marks the end of each partition.
  for (let partition = 0; partition < partitions; partition++) {
    await client.producer().send({ topic, partition, value: 'end' })
  }
  const stored: string[] = []
  let ends = 0
  for await (const { value } of client.reader({ topic })) {
    if (String(value) !== 'end') stored.push(String(value))
    else if (++ends === partitions) break
  }
  return stored
}

export const passwordOf = (user: string): string => `the password of ${user}`
