/**
 * The cases of the bench of delayed messages: what work is done, and which figures count. All times are the client's.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { percentiles } from '../harness.ts'
import { runLoad } from '../raw-loader.ts'
import { cpuOfProcess, cpuSince } from '../../test/support/process-stats.ts'
import { type DelayedQueue, type MessageId, pipelined, type ServerName } from './queue.ts'

/** By name, with the unit last. */
export type Values = Readonly<Record<string, number>>

export interface BenchCase {
  readonly name: string
  /** Messages, and less where a server would take minutes. */
  readonly messages: number
  readonly fewer?: Partial<Record<ServerName, number>>
  /** All rounds use the same server, because they leave no message behind. */
  readonly keepsServer?: true
  run(queue: DelayedQueue, messages: number): Promise<Values>
}

const hourMs = 3_600_000
const secondsMax = 600

/** By the wall clock, with its fractions: the date that a server compares with is rounded down. */
const dateMs = (): number => performance.timeOrigin + performance.now()

/** Counts messages as they come, each once. */
class Arrivals {
  readonly at: Float64Array
  count = 0
  lastMs = 0
  readonly #doubled: number[] = []

  constructor (messages: number) {
    this.at = new Float64Array(messages)
  }

  readonly arrived = (mark: number): void => {
    if (this.at[mark] !== 0) this.#doubled.push(mark)
    this.at[mark] = this.lastMs = dateMs()
    this.count++
  }

  /** Resolves when all are here. @throws when some are missing after ten minutes, or some came twice */
  async all (): Promise<void> {
    const messages = this.at.length
    const deadline = performance.now() + 1000 * secondsMax
    while (this.count < messages && performance.now() < deadline) await sleep(5)
    if (this.count !== messages || this.#doubled.length > 0) {
      throw new Error(`${this.count} of ${messages} messages came, ${this.#doubled.length} of them again`)
    }
  }
}

/** Stores all messages in the server's own batches. */
async function putAll (queue: DelayedQueue, messages: number, dues: Float64Array): Promise<MessageId[]> {
  const { putMessages } = queue
  const ids: MessageId[][] = []
  await pipelined(Math.ceil(messages / putMessages), queue.putsMax, async index => {
    const first = index * putMessages
    ids[index] = [...await queue.put(first, Math.min(putMessages, messages - first), dues)]
  })
  return ids.flat()
}

async function cpuSecondsOf (queue: DelayedQueue, work: () => Promise<void>): Promise<number> {
  const before = cpuOfProcess(queue.server.pid)
  await work()
  const { user, system } = cpuSince(before, cpuOfProcess(queue.server.pid))
  return user + system
}

/**
 * Messages leave at a steady rate, each with the same delay, which is as long as all of that takes. A new server does
 * it once before it counts: a compiler may have to warm up.
 */
function lateness (messages: number, perSecond: number): BenchCase {
  const current = new WeakMap<DelayedQueue, Arrivals>()
  return {
    name: `lateness-${messages / 1000}k`,
    messages,
    keepsServer: true,
    run: async (queue, messages) => {
      const dues = new Float64Array(messages)
      const delayMs = 1000 * Math.ceil(messages / perSecond)
      const send = async (): Promise<void> => {
        const arrivals = new Arrivals(messages)
        current.set(queue, arrivals)
        const startMs = Date.now()
        const puts: Array<Promise<unknown>> = []
        for (let sent = 0; sent < messages;) {
          const now = Date.now()
          // A client that had to wait for its processor makes up for it in several batches.
          const end = Math.min(messages, sent + queue.putMessages, Math.floor((now - startMs) * perSecond / 1000) + 1)
          if (end > sent) {
            dues.fill(now + delayMs, sent, end)
            puts.push(queue.put(sent, end - sent, dues))
            sent = end
          }
          await sleep(1)
        }
        await Promise.all(puts)
        await arrivals.all()
      }
      if (!current.has(queue)) {
        await queue.consume(mark => current.get(queue)!.arrived(mark))
        await send()
      }
      const cpuSeconds = await cpuSecondsOf(queue, send)
      const late = current.get(queue)!.at.map((at, mark) => at - dues[mark]!)
      const early = late.filter(ms => ms < 0).length
      const { p50, p99 } = percentiles(late)
      return {
        'p50 ms': p50,
        'p99 ms': p99,
        'latest ms': late.at(-1)!,
        early,
        'CPU µs a message': cpuSeconds / messages * 1e6
      }
    }
  }
}

const pending: BenchCase = {
  name: 'memory',
  messages: 1_000_000,
  fewer: { bullmq: 100_000 },
  run: async (queue, messages) => {
    const warmUp = Math.ceil(messages / 20)
    const dues = new Float64Array(messages + warmUp)
    for (const mark of dues.keys()) dues[mark] = Date.now() + hourMs + mark
    await putAll(queue, warmUp, dues)
    const rssOf = async (): Promise<number> => {
      await sleep(3000)
      return queue.server.memory.rssBytes
    }
    const before = await rssOf()
    await putAll(queue, messages, dues)
    const after = await rssOf()
    const restart = async (signal: NodeJS.Signals): Promise<number> => {
      const started = performance.now()
      await queue.restart(signal)
      for (;;) {
        const count = await queue.pending().catch(() => -1)
        if (count === messages + warmUp) return (performance.now() - started) / 1000
        if (performance.now() - started > 1000 * secondsMax) {
          throw new Error(`${count} of ${messages + warmUp} messages are pending after a restart`)
        }
        await sleep(10)
      }
    }
    // First the harder one: nothing was saved for the next start but what was written on the way.
    const killedSeconds = await restart('SIGKILL')
    const stoppedSeconds = await restart('SIGTERM')
    return {
      'bytes a message': (after - before) / messages,
      'RSS MiB': after / 2 ** 20,
      'restart after kill -9 s': killedSeconds,
      'restart s': stoppedSeconds,
      'RSS after it MiB': await rssOf() / 2 ** 20
    }
  }
}

const put: BenchCase = {
  name: 'put',
  messages: 1_000_000,
  fewer: { bullmq: 50_000 },
  run: async (queue, messages) => {
    const dues = new Float64Array(messages).fill(Date.now() + hourMs)
    await putAll(queue, Math.ceil(messages / 5), dues)
    const started = performance.now()
    const cpuSeconds = await cpuSecondsOf(queue, async () => {
      await putAll(queue, messages, dues)
    })
    return {
      'messages/s': messages / (performance.now() - started) * 1000,
      'CPU µs a message': cpuSeconds / messages * 1e6
    }
  }
}

/** One message a call, and so many calls are under way. */
const callsMax = 2000

function requesting (action: 'query' | 'cancel'): BenchCase {
  return {
    name: action,
    messages: 200_000,
    fewer: { bullmq: 20_000 },
    run: async (queue, messages) => {
      const warmUp = Math.ceil(messages / 4)
      const ids = await putAll(queue, messages + warmUp, new Float64Array(messages + warmUp).fill(Date.now() + hourMs))
      const run = async (ids: readonly MessageId[]): Promise<void> => {
        let found = 0
        await pipelined(ids.length, callsMax, async index => {
          const count = await queue[action]([ids[index]!])
          found += count
        })
        if (found !== ids.length) throw new Error(`${action}: ${found} of ${ids.length} messages`)
      }
      await run(ids.slice(messages))
      const started = performance.now()
      const cpuSeconds = await cpuSecondsOf(queue, async () => {
        await run(ids.slice(0, messages))
      })
      return {
        'messages/s': messages / (performance.now() - started) * 1000,
        'CPU µs a message': cpuSeconds / messages * 1e6
      }
    }
  }
}

/** Of another topic, from producer to consumer. */
const besidePerSecond = 200
const besideSeconds = 5

/** All are due in the same second: in the order in which they were stored, or in any other. */
function burst (name: string, isScattered: boolean): BenchCase {
  return {
    name,
    messages: 1_000_000,
    fewer: { bullmq: 50_000 },
    run: async (queue, messages) => {
      const besideBefore = await besideLatency(queue, 'before')
      // How long it takes to store the messages says when they can be due; these are never delivered.
      const sample = Math.ceil(messages / 10)
      const started = performance.now()
      await putAll(queue, sample, new Float64Array(sample).fill(Date.now() + hourMs))
      const dueMs = Math.ceil((Date.now() + 10_000 + 2 * (performance.now() - started) * messages / sample) / 1000) *
        1000
      const dues = new Float64Array(messages)
      // A step that shares no factor with the number of messages meets each of them once.
      const step = isScattered ? 611_953 : 1
      for (const mark of dues.keys()) dues[mark] = dueMs + Math.floor(mark * step % messages * 1000 / messages)
      const arrivals = new Arrivals(messages)
      await queue.consume(arrivals.arrived)
      await putAll(queue, messages, dues)
      if (Date.now() > dueMs - 1000) throw new Error('the messages were due before all of them were stored')
      await sleep(dueMs - Date.now() - 1000)
      let besideMeanwhile: number | undefined
      const cpuSeconds = await cpuSecondsOf(queue, async () => {
        const beside = besideLatency(queue, 'meanwhile')
        await arrivals.all()
        besideMeanwhile = await beside
      })
      return {
        'delivered after s': (arrivals.lastMs - dueMs) / 1000,
        'CPU-s': cpuSeconds,
        ...besideBefore === undefined
          ? {}
          : { 'p99 of another topic before ms': besideBefore, 'p99 of another topic meanwhile ms': besideMeanwhile! }
      }
    }
  }
}

/** From producer to consumer of a topic without delays, where the server has topics. */
async function besideLatency (queue: DelayedQueue, topic: string): Promise<number | undefined> {
  if (queue.port === undefined) return undefined
  const { latencyMs } = await runLoad({
    load: 'latency',
    port: queue.port,
    serverPid: queue.server.pid,
    topic,
    valueBytes: 1024,
    perSecond: besidePerSecond,
    warmupMessages: besidePerSecond,
    messages: besideSeconds * besidePerSecond
  })
  return latencyMs?.p99
}

export const cases: readonly BenchCase[] = [
  lateness(10_000, 1000),
  lateness(100_000, 5000),
  pending,
  put,
  requesting('query'),
  requesting('cancel'),
  burst('burst', false),
  burst('burst-scattered', true)
]
