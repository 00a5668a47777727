/** The loads of `npm run bench job-loads`. Each checks that every job has run as often as it should. */
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../test/support/until.ts'
import type { Client, PutOptions, Run, Value, Work } from './libraries.ts'

export interface Turn {
  readonly count: number
  /** No earlier turn has used a tube that begins with this name. */
  readonly tube: string
  /** Opens a client, which is closed after the turn. */
  readonly connect: () => Promise<Client>
  /** Measures `work`, which handles `count` jobs unless it returns another number. */
  readonly measure: (work: () => Promise<number | void>) => Promise<void>
}

interface Load {
  readonly about: string
  readonly count: number
  /** Set if the Redis storage cannot run this load. */
  readonly needsLimits?: true
  readonly run: (turn: Turn) => Promise<void>
}

interface Backlog {
  readonly concurrency: number
  readonly clients?: number
  readonly tubes?: number
  readonly bytes?: number
  readonly rate?: number
  readonly options?: (mark: number) => PutOptions
  readonly handler?: (run: Run) => unknown
}

const many = 64
const childCount = 4
const nothing = (): void => {}
/** The JSON has about this many bytes. */
const valueOf = (mark: number, bytes = 100): Value => ({ mark, filler: 'a'.repeat(bytes - 26) })
const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

/** Makes `count` calls, with `callers` of them in flight. */
async function calls (count: number, callers: number, call: (mark: number) => Promise<unknown>): Promise<void> {
  let next = 0
  await Promise.all(
    range(callers).map(async () => {
      while (next < count) await call(next++)
    })
  )
}

/** Returns the workers' part of a load, and a promise that resolves when they have completed each job once. */
function workOn (count: number, concurrency: number, handler: Backlog['handler'] = nothing): [Work, Promise<void>] {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const runs = new Uint8Array(count)
  let left = count
  return [{
    concurrency,
    handler: ({ mark }, run) => {
      if (++runs[mark]! !== run.attempt) reject(new Error(`job ${mark} came twice`))
      return handler(run)
    },
    onCompleted: () => --left === 0 && resolve()
  }, promise]
}

/** Workers take jobs that were put beforehand. */
const backlog =
  ({ concurrency, clients = 1, tubes = 1, bytes = 100, rate, options, handler }: Backlog) =>
  async ({ count, tube, connect, measure }: Turn): Promise<void> => {
    const producer = await connect()
    const [work, done] = workOn(count, concurrency, handler)
    const starts: Array<() => void> = []
    for (const client of await Promise.all(range(clients).map(connect))) {
      for (const index of range(tubes)) starts.push(await client.prepare(`${tube}-${index}`, { ...work, rate }))
    }
    for (const [index, marks] of Map.groupBy(range(count), mark => mark % tubes)) {
      while (marks.length > 0) {
        const jobs = marks.splice(0, 1e6 / bytes).map(mark => ({ value: valueOf(mark, bytes), ...options?.(mark) }))
        await producer.putAll(`${tube}-${index}`, jobs)
      }
    }
    await measure(async () => {
      for (const start of starts) start()
      await done
    })
  }

const puts = (callers: number) => async ({ count, tube, connect, measure }: Turn): Promise<void> => {
  const client = await connect()
  await client.put(tube, valueOf(0))
  await measure(async () => await calls(count, callers, mark => client.put(tube, valueOf(mark))))
}

/** One program puts jobs for the idle workers of another. */
const stream =
  (
    concurrency: number,
    bytes: number,
    put: (count: number, one: (mark: number) => Promise<unknown>) => Promise<unknown>
  ) =>
  async ({ count, tube, connect, measure }: Turn): Promise<void> => {
    const [producer, worker] = [await connect(), await connect()]
    const [work, done] = workOn(count, concurrency)
    const start = await worker.prepare(tube, work)
    start()
    await measure(async () => {
      await Promise.all([put(count, mark => producer.put(tube, valueOf(mark, bytes))), done])
    })
  }

async function paced (count: number, put: (mark: number) => Promise<unknown>): Promise<void> {
  const startMs = performance.now()
  for (const mark of range(count)) {
    await sleep(Math.max(0, startMs + 5 * mark - performance.now()))
    await put(mark)
  }
}

/** A storage that polls would need minutes for a turn of calls between two programs. */
const callsMsMax = 2000

/** Callers wait for each job's result. A parent adds up the results of its children. */
const results =
  (callers: number, { children = 0, isApart = false } = {}) =>
  async ({ count, tube, connect, measure }: Turn): Promise<void> => {
    const caller = await connect()
    const worker = isApart ? await connect() : caller
    const leaves = children === 0 ? undefined : { tube: `${tube}-leaves`, count: children }
    const serve = async (tube: string, handler: Work['handler']): Promise<void> =>
      (await worker.prepare(tube, { concurrency: callers, handler, onCompleted: nothing }))()
    await serve(leaves?.tube ?? tube, ({ mark }) => mark)
    if (leaves !== undefined) {
      await serve(tube, async (_, run) => (await run.childResults() as number[]).reduce((a, b) => a + b))
    }
    const call = async (mark: number): Promise<void> => {
      if (await caller.call(tube, valueOf(mark), leaves) !== mark * (children || 1)) {
        throw new Error('a result is wrong')
      }
    }
    await call(0)
    await measure(async () => {
      const endMs = performance.now() + (isApart ? callsMsMax : Infinity)
      let made = 0
      await calls(count, callers, async () => performance.now() < endMs && await call(made++))
      return made * (children + 1)
    })
  }

async function schedules ({ count, tube, connect, measure }: Turn): Promise<void> {
  const client = await connect()
  let runs = 0
  const start = await client.prepare(tube, { concurrency: many, handler: nothing, onCompleted: () => runs++ })
  start()
  await calls(count, many, mark => client.schedule(tube, `${tube}-${mark}`, valueOf(mark)))
  await measure(async () => {
    const before = runs
    await until(() => runs - before >= 3 * count)
    return runs - before
  })
}

function failOnce ({ attempt }: Run): void {
  if (attempt === 1) throw new Error('the first attempt fails')
}

export const loads: Readonly<Record<string, Load>> = {
  'drain-1': { about: 'a backlog, at a concurrency of 1', count: 3000, run: backlog({ concurrency: 1 }) },
  'drain-10': { about: 'a backlog, at 10', count: 10_000, run: backlog({ concurrency: 10 }) },
  'drain-100': { about: 'a backlog, at 100', count: 15_000, run: backlog({ concurrency: 100 }) },
  clients: { about: '32 clients at 1', count: 8000, run: backlog({ concurrency: 1, clients: 32 }) },
  tubes: { about: '40 tubes at 2', count: 8000, run: backlog({ concurrency: 2, tubes: 40 }) },
  'put-serial': { about: 'one put after the other', count: 3000, run: puts(1) },
  'put-64': { about: '64 puts at a time', count: 20_000, run: puts(many) },
  'call-serial': { about: 'a put and a wait for its result, one after the other', count: 1000, run: results(1) },
  paced: { about: '200 jobs a second', count: 500, run: stream(10, 100, paced) },
  large: { about: 'bodies of 100 KB', count: 1000, run: stream(10, 100_000, (count, put) => calls(count, 10, put)) },
  retries: { about: 'every job fails once', count: 4000, run: backlog({ concurrency: 10, handler: failOnce }) },
  'call-apart': {
    about: 'a put and a wait for its result, with the worker on another connection',
    count: 1000,
    run: results(1, { isApart: true })
  },
  results: { about: '64 waits for results at a time', count: 6000, run: results(many) },
  flows: { about: 'parents with four children', count: 1200, run: results(many, { children: childCount }) },
  delays: {
    about: 'delayed jobs',
    count: 8000,
    run: backlog({ concurrency: 10, options: mark => ({ delayMs: 1 + mark % 500 }) })
  },
  progress: {
    about: 'each job reports its progress',
    count: 8000,
    run: backlog({ concurrency: 10, handler: run => run.progress(50) })
  },
  keys: {
    about: '100 fairness keys, which BullMQ lacks',
    count: 8000,
    needsLimits: true,
    run: backlog({ concurrency: 10, options: mark => ({ key: `k${mark % 100}` }) })
  },
  rates: {
    about: 'a rate that is not reached',
    count: 8000,
    needsLimits: true,
    run: backlog({ concurrency: 10, rate: 100_000 })
  },
  schedules: { about: '500 schedules that run each second', count: 500, run: schedules }
}
