/** What a killed worker and a poisonous job do to the other jobs, with real worker processes. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { Task } from '../../../src/jobs/tasks/task.ts'
import { until } from '../../support/until.ts'
import type { Work } from './worker.ts'

const concurrency = 20
const long = { workMs: 3000, ttrMs: 3000 }
const mailGapMs = 50

const work = (workMs: number): Work => ({ putMs: performance.timeOrigin + performance.now(), workMs })

function startWorker (address: string, crashRetries?: number, takesLong = true) {
  const file = join(import.meta.dirname, 'worker.ts')
  const child = spawn(process.execPath, ['--no-warnings', file, address, ...[crashRetries ?? []].flat().map(String)], {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: { ...process.env, NODE_OPTIONS: '' }
  })
  const lines: Record<'long' | 'mail' | 'ready', number[]> = { long: [], mail: [], ready: [] }
  createInterface(child.stdout).on('line', line => {
    const [kind, ms] = line.split(' ')
    lines[kind as keyof typeof lines].push(Number(ms))
  })
  const ended = once(child, 'close')
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL')
    await ended
  }
  const takeLong = (): unknown => child.stdin.write('\n')
  if (takesLong) takeLong()
  return { lines, kill, takeLong, hasEnded: () => child.signalCode !== null || child.exitCode !== null }
}

/** Returns the sorted waits of the jobs in one tube, while one of five workers has 20 long jobs of another. */
export async function waitsOfMails (isKilled: boolean): Promise<number[]> {
  await using broker = await startBroker({ dataDir: 'memory', port: 0, loggingLevel: 'fatal' })
  await using client = new RingMQ({ brokers: broker.address })
  await using stack = new AsyncDisposableStack()
  const start = () => stack.adopt(startWorker(broker.address, undefined, false), async worker => await worker.kill())
  const queue = client.jobs()
  const [longs, mails] = ['long', 'mail'].map(topic => new Task<Work>(queue, { topic }))
  const [first, others] = [start(), Array.from({ length: 4 }, start)]
  await until(() => [first, ...others].every(({ lines }) => lines.ready.length > 0))
  first.takeLong()
  await longs!.putBatch(Array.from({ length: concurrency }, () => ({ value: work(long.workMs), ttr: long.ttrMs })))
  await until(() => first.lines.long.length === concurrency)
  for (const other of others) other.takeLong()
  if (isKilled) await first.kill()
  const count = (long.ttrMs + long.workMs + 1000) / mailGapMs
  for (let sent = 0; sent < count; sent++) await Promise.all([mails!.put(work(0)), sleep(mailGapMs)])
  const waits = (): number[] => [first, ...others].flatMap(({ lines }) => lines.mail)
  await until(async () => waits().length >= count && (await queue.allStats()).size === 0)
  return waits().sort((a, b) => a - b)
}

export interface PoisonCase {
  readonly jobs: number
  readonly crashRetries?: number
  /** How long the poisonous job works before it ends its process. */
  readonly poisonMs: number
  /** How often the worker is killed before the poisonous job is put, each time with the same jobs in flight. */
  readonly kills?: number
}

/** Restarts a worker until only buried jobs are left. Returns how many there are, and how often the worker died. */
export async function runPoison ({ jobs, crashRetries, poisonMs, kills = 0 }: PoisonCase) {
  await using broker = await startBroker({ dataDir: 'memory', port: 0, loggingLevel: 'fatal' })
  await using client = new RingMQ({ brokers: broker.address })
  const queue = client.jobs()
  const task = new Task<Work>(queue, { topic: 'long', defaultJobOptions: { ttr: '1s' } })
  const put = async (length: number, workMs: number): Promise<unknown> =>
    await task.putBatch(Array.from({ length }, () => ({ value: work(workMs) })))
  if (kills > 0) await put(concurrency, 400)
  for (let left = kills; left > 0; left--) {
    const worker = startWorker(broker.address, crashRetries)
    await until(() => worker.lines.long.length === concurrency).finally(worker.kill)
    await until(async () => (await queue.stats('long')).reserved === 0)
  }
  // After kills, the poisonous job comes first, so that it meets the jobs that have stalled.
  const before = kills > 0 ? 0 : Math.floor(jobs / 2)
  await put(before, 20)
  const poison = await task.put({ ...work(poisonMs), isPoison: true }, { priority: kills > 0 ? 0 : undefined })
  await put(jobs - before, 20)
  let [worker, crashes] = [startWorker(broker.address, crashRetries), 0]
  await until(async () => {
    if (worker.hasEnded()) [worker, crashes] = [startWorker(broker.address, crashRetries), crashes + 1]
    const { ready, delayed, reserved } = await queue.stats('long')
    return ready + delayed + reserved === 0
  }).finally(async () => await worker.kill())
  const isPoisonBuried = (await queue.peek(poison))?.state === 'buried'
  return { isPoisonBuried, othersBuried: (await queue.stats('long')).buried - Number(isPoisonBuried), crashes }
}
