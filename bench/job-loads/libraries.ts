/** The same calls with the job library and with BullMQ, each as its manual shows them. */
import { join } from 'node:path'
import type * as Jobs from '../../src/jobs/index.ts'
import { loadBullmq } from '../delayed/bullmq.ts'

export interface Value {
  readonly mark: number
  readonly filler: string
}

export interface Run {
  readonly attempt: number
  progress(value: number): unknown
  childResults(): Promise<unknown[]>
}

export interface PutOptions {
  readonly delayMs?: number
  /** BullMQ's free edition has no fairness keys, and ignores this. */
  readonly key?: string
}

export interface Work {
  readonly concurrency: number
  readonly handler: (value: Value, run: Run) => unknown
  /** Called once a job's success is stored. */
  readonly onCompleted: () => void
  /** Jobs a second. */
  readonly rate?: number | undefined
}

/** A program's connection to the server. */
export interface Client {
  put(tube: string, value: Value): Promise<unknown>
  putAll(tube: string, jobs: ReadonlyArray<PutOptions & { readonly value: Value }>): Promise<unknown>
  /** Puts a job, which waits for these children in their tube, and returns its result. */
  call(tube: string, value: Value, children?: { readonly tube: string, readonly count: number }): Promise<unknown>
  /** Runs a job each second, until the client closes. */
  schedule(tube: string, name: string, value: Value): Promise<void>
  /** Returns a function that starts the workers. A failed job is tried once more, at once. */
  prepare(tube: string, work: Work): Promise<() => void>
  close(): Promise<void>
}

export interface Target {
  readonly library: 'bullmq' | 'broker' | 'redis'
  readonly port: number
  /** The checkout whose job library is used. */
  readonly root: string
}

const keepSeconds = 60

export const connect = async (target: Target): Promise<Client> =>
  await (target.library === 'bullmq' ? bullmq(target) : ringmq(target))

async function ringmq ({ library, port, root }: Target): Promise<Client> {
  const { BrokerStorage, JobQueue, RedisStorage, Task }: typeof Jobs = await import(join(root, 'src/jobs/index.ts'))
  const storage = library === 'redis'
    ? new RedisStorage({ url: `redis://127.0.0.1:${port}` })
    : new BrokerStorage({ brokers: `127.0.0.1:${port}` })
  const queue = await new JobQueue({ storage }).start()
  const tasks = new Map<string, Jobs.Task<Value>>()
  const taskOf = (topic: string): Jobs.Task<Value> => tasks.getOrInsertComputed(topic, () => new Task(queue, { topic }))
  const schedules: string[] = []
  const keep = 1000 * keepSeconds
  return {
    put: (tube, value) => taskOf(tube).put(value),
    putAll: (tube, jobs) =>
      taskOf(tube).putBatch(jobs.map(({ value, delayMs, key }) => ({ value, delay: delayMs, key }))),
    call: async (topic, value, children) => {
      const task = taskOf(topic)
      if (children === undefined) return (await task.waitFor(await task.put(value, { keep }))).result
      const body = JSON.stringify(value)
      const flow = { topic, body, keep, children: Array(children.count).fill({ topic: children.tube, body }) }
      return (await task.waitFor(await queue.putFlow(flow))).result
    },
    schedule: async (topic, name, value) => {
      schedules.push(name)
      await queue.setSchedule(name, { topic, body: JSON.stringify(value) }, { every: '1s' })
    },
    prepare: async (topic, { concurrency, handler, onCompleted, rate }) => {
      if (rate !== undefined) await queue.setLimits(topic, { rate, per: '1s' })
      const task = new Task<Value>(queue, {
        topic,
        concurrency,
        retries: 1,
        backOff: 0,
        onError: () => {},
        handler: (value, { job, progress, children }) =>
          handler(value, {
            attempt: job.attempts,
            progress,
            childResults: async () => (await children()).map(({ result }) => result)
          })
      })
      task.on('completed', onCompleted)
      return () => task.start()
    },
    close: async () => {
      await Promise.all(schedules.map(async name => await queue.deleteSchedule(name)))
      await queue.stop()
    }
  }
}

async function bullmq ({ port }: Target): Promise<Client> {
  const { FlowProducer, Queue, QueueEvents, Worker } = await loadBullmq()
  const options = { connection: { host: '127.0.0.1', port, maxRetriesPerRequest: null } }
  const plain = { removeOnComplete: true, attempts: 2 }
  const kept = { removeOnComplete: { age: keepSeconds } }
  const parts = new Map<string, { close(): Promise<void> }>()
  // Connections and events cost CPU, so a load opens only those that it uses.
  const part = <T extends { close(): Promise<void>, setMaxListeners(count: number): void }>(
    name: string,
    open: () => T
  ): T =>
    parts.getOrInsertComputed(name, () => {
      const opened = open()
      // Each waiting call adds a listener.
      opened.setMaxListeners(0)
      return opened
    }) as T
  const queueOf = (tube: string) => part(`queue ${tube}`, () => new Queue(tube, options))
  return {
    put: (tube, value) => queueOf(tube).add('m', value, plain),
    putAll: (tube, jobs) =>
      queueOf(tube).addBulk(
        jobs.map(({ value, delayMs = 0 }) => ({ name: 'm', data: value, opts: { ...plain, delay: delayMs } }))
      ),
    call: async (queueName, data, children) => {
      const events = part(`events ${queueName}`, () => new QueueEvents(queueName, { ...options, lastEventId: '0' }))
      if (children === undefined) return await (await queueOf(queueName).add('m', data, kept)).waitUntilFinished(events)
      const child = { name: 'm', data, queueName: children.tube, opts: plain }
      const flow = { name: 'm', data, queueName, opts: kept, children: Array(children.count).fill(child) }
      return await (await part('flows', () => new FlowProducer(options)).add(flow)).job.waitUntilFinished(events)
    },
    schedule: async (tube, name, data) => {
      await queueOf(tube).upsertJobScheduler(name, { every: 1000 }, { data, opts: plain })
    },
    prepare: async (tube, { concurrency, handler, onCompleted, rate }) => {
      const limiter = rate === undefined ? {} : { limiter: { max: rate, duration: 1000 } }
      const worker = part(`worker ${tube}`, () =>
        new Worker(tube, async job =>
          await handler(job.data as Value, {
            attempt: job.attemptsStarted,
            progress: value => job.updateProgress(value),
            childResults: async () => Object.values(await job.getChildrenValues())
          }), { ...options, ...limiter, concurrency, autorun: false }))
      worker.on('completed', onCompleted)
      await worker.waitUntilReady()
      return () => {
        worker.run()
      }
    },
    close: async () => {
      for (const opened of parts.values()) await opened.close()
    }
  }
}
