/**
 * BullMQ on Redis, whose log is never synced. Its package is no dependency of this project: it is installed beside the
 * other peers at the first use.
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { peersRoot } from '../../test/support/folders.ts'
import { redisCall } from '../loads/redis-append.ts'
import { startRedis } from '../peers/redis.ts'
import { runProgram } from '../../test/support/process-stats.ts'
import type { DelayedQueue, QueueOptions } from './queue.ts'

const packages = ['bullmq@6.7.12', 'ioredis@5']
const folder = join(peersRoot, 'bullmq')
const workers = 64

interface Job {
  readonly id: string
  readonly data: { readonly mark: number }
  readonly attemptsStarted: number
  updateProgress(value: number): Promise<void>
  getChildrenValues(): Promise<Record<string, unknown>>
  waitUntilFinished(events: Closable): Promise<unknown>
}
interface Closable {
  setMaxListeners(count: number): void
  close(): Promise<void>
}
interface FlowProducer extends Closable {
  add(flow: object): Promise<{ readonly job: Job }>
}
interface Queue extends Closable {
  add(name: string, data: object, options?: object): Promise<Job>
  upsertJobScheduler(name: string, timing: object, template: object): Promise<unknown>
  addBulk(jobs: ReadonlyArray<{ name: string, data: object, opts: object }>): Promise<readonly Job[]>
  getJobState(id: string): Promise<string>
  remove(id: string): Promise<number>
  getDelayedCount(): Promise<number>
}
interface Worker extends Closable {
  run(): Promise<void>
  waitUntilReady(): Promise<unknown>
  close(force?: boolean): Promise<void>
  on(event: 'error' | 'completed', listener: (error: Error) => void): void
}
interface Library {
  readonly Queue: new(name: string, options: object) => Queue
  readonly Worker: new(name: string, handle: (job: Job) => Promise<unknown>, options: object) => Worker
  readonly QueueEvents: new(name: string, options: object) => Closable
  readonly FlowProducer: new(options: object) => FlowProducer
}

export async function loadBullmq (): Promise<Library> {
  if (!existsSync(join(folder, 'node_modules', 'ioredis'))) {
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'package.json'), '{"private":true}')
    await runProgram('npm', ['install', '--no-audit', '--no-fund', '--ignore-scripts', ...packages], {
      withinMs: 300_000,
      cwd: folder
    })
  }
  return createRequire(join(folder, 'package.json'))('bullmq') as Library
}

export async function openBullmq ({ valueBytes }: QueueOptions): Promise<DelayedQueue> {
  const { Queue, Worker } = await loadBullmq()
  let redis = await startRedis('os')
  const optionsOf = (port: number): object => ({
    connection: { host: '127.0.0.1', port, maxRetriesPerRequest: null },
    defaultJobOptions: { removeOnComplete: true }
  })
  let queue = new Queue('delayed', optionsOf(redis.port))
  let worker: Worker | undefined
  const filler = 'a'.repeat(valueBytes - 20)
  return {
    name: 'bullmq',
    get server () {
      return redis.server
    },
    putMessages: 500,
    putsMax: 4,
    put: async (first, count, dues) => {
      const now = Date.now()
      const jobs = await queue.addBulk(Array.from({ length: count }, (_, i) => {
        const mark = first + i
        return {
          name: 'm',
          data: { mark, filler },
          opts: { timestamp: now, delay: Math.max(0, Math.round(dues[mark]! - now)) }
        }
      }))
      return jobs.map(({ id }) => id)
    },
    consume: async arrived => {
      worker = new Worker('delayed', async ({ data }) => arrived(data.mark), {
        ...optionsOf(redis.port),
        concurrency: workers
      })
      worker.on('error', () => {})
      await worker.waitUntilReady()
    },
    query: async ids =>
      (await Promise.all(ids.map(async id => await queue.getJobState(String(id))))).filter(state => state === 'delayed')
        .length,
    cancel: async ids =>
      (await Promise.all(ids.map(async id => await queue.remove(String(id))))).filter(removed => removed === 1).length,
    pending: async () => await queue.getDelayedCount(),
    restart: async signal => {
      await queue.close()
      await redis.stop(signal)
      redis = await startRedis('os', { keepData: true })
      while (!(await redisCall(redis.port, 'DBSIZE')).startsWith(':')) {
        await new Promise(resolve => setTimeout(resolve, 10))
      }
      queue = new Queue('delayed', optionsOf(redis.port))
    },
    stop: async () => {
      await worker?.close(true)
      await queue.close()
      await redis.stop()
    }
  }
}
