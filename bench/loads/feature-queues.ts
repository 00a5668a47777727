/** The same results, flows and schedules with the job library and with BullMQ, each as its manual shows them. */
import { BrokerStorage, JobQueue, Task } from '../../src/jobs/index.ts'
import { loadBullmq } from '../delayed/bullmq.ts'
import { startRedis } from '../peers/redis.ts'
import { startRingmq } from '../../test/support/programs/subjects.ts'

export const workers = 64
export const childCount = 4
const keepSeconds = 60

export interface FeatureQueue extends AsyncDisposable {
  readonly serverPid: number
  /** How many scheduled jobs have run. */
  readonly ticks: number
  /** Puts a job whose result is its number, and waits for that. */
  call(number: number): Promise<unknown>
  /** Puts a parent that adds up its children's results, each of which is this number, and waits for the sum. */
  flow(number: number): Promise<unknown>
  scheduleEachSecond(number: number): Promise<void>
}

/** About 100 bytes of JSON. */
const valueOf = (mark: number): Value => ({ mark, filler: 'a'.repeat(74) })
interface Value {
  readonly mark: number
  readonly filler: string
}
const sum = (numbers: readonly unknown[]): number => (numbers as number[]).reduce((a, b) => a + b, 0)

export async function openRingmq (): Promise<FeatureQueue> {
  const { port, server, stop } = await startRingmq({ flush: 'always' })
  const queue = await new JobQueue({ storage: new BrokerStorage({ brokers: `127.0.0.1:${port}` }) }).start()
  const keep = 1000 * keepSeconds
  let ticks = 0
  const tick = (): void => {
    ticks++
  }
  const concurrency = workers
  const leaves = new Task<Value, number>(queue, { topic: 'leaves', concurrency, handler: ({ mark }) => mark })
  const parents = new Task<Value, number>(queue, {
    topic: 'parents',
    concurrency,
    handler: async (_, { children }) => sum((await children()).map(({ result }) => result))
  })
  const ticked = new Task<Value>(queue, { topic: 'ticks', concurrency, handler: tick })
  for (const task of [leaves, parents, ticked]) task.start()
  return {
    serverPid: server.pid,
    get ticks () {
      return ticks
    },
    call: async number => (await leaves.waitFor(await leaves.put(valueOf(number), { keep }))).result,
    flow: async number => {
      const body = JSON.stringify(valueOf(number))
      const children = Array.from({ length: childCount }, () => ({ topic: 'leaves', body }))
      return (await parents.waitFor(await queue.putFlow({ topic: 'parents', body, keep, children }))).result
    },
    scheduleEachSecond: async number =>
      await queue.setSchedule(`s${number}`, { topic: 'ticks', body: JSON.stringify(valueOf(number)) }, { every: '1s' }),
    [Symbol.asyncDispose]: async () => {
      await queue.stop()
      await stop()
    }
  }
}

export async function openBullmq (): Promise<FeatureQueue> {
  const { FlowProducer, Queue, QueueEvents, Worker } = await loadBullmq()
  const { port, server, stop } = await startRedis('always')
  const options = { connection: { host: '127.0.0.1', port, maxRetriesPerRequest: null } }
  const kept = { removeOnComplete: { age: keepSeconds } }
  const [leaves, ticked] = [new Queue('leaves', options), new Queue('ticks', options)]
  // Events cost CPU, so each kind of work subscribes only to those that it waits for.
  const events = new Map<string, InstanceType<typeof QueueEvents>>()
  const eventsOf = (name: string): InstanceType<typeof QueueEvents> =>
    events.getOrInsertComputed(name, () => new QueueEvents(name, { ...options, lastEventId: '0' }))
  const flows = new FlowProducer(options)
  let ticks = 0
  const tick = (): void => {
    ticks++
  }
  const working = { ...options, concurrency: workers }
  const running = [
    new Worker('leaves', async ({ data }) => data.mark, working),
    new Worker('parents', async job => sum(Object.values(await job.getChildrenValues())), working),
    new Worker('ticks', async () => tick(), working)
  ]
  // Each waiting call adds a listener.
  leaves.setMaxListeners(0)
  flows.setMaxListeners(0)
  return {
    serverPid: server.pid,
    get ticks () {
      return ticks
    },
    call: async number => await (await leaves.add('m', valueOf(number), kept)).waitUntilFinished(eventsOf('leaves')),
    flow: async number => {
      const job = { name: 'm', data: valueOf(number) }
      const child = { ...job, queueName: 'leaves', opts: { removeOnComplete: true } }
      const children = Array.from({ length: childCount }, () => child)
      const root = await flows.add({ ...job, queueName: 'parents', opts: kept, children })
      return await root.job.waitUntilFinished(eventsOf('parents'))
    },
    scheduleEachSecond: async number => {
      await ticked.upsertJobScheduler(
        `s${number}`,
        { every: 1000 },
        { data: valueOf(number), opts: { removeOnComplete: true } }
      )
    },
    [Symbol.asyncDispose]: async () => {
      for (const part of [...running, ...events.values(), flows, leaves, ticked]) await part.close()
      await stop()
    }
  }
}
