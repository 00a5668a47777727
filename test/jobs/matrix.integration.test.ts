/**
 * Tests the work in flight of a JobQueue and of a Task, for every storage and every event. The table is in
 * docs/reference/jobs.md. The cells of one row run concurrently, on real servers and sockets.
 */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { type Job, JobQueue, type JobStorage, type RingMQError, Task, type TaskOptions } from '../../src/jobs/index.ts'
import { blockEventLoop } from '../client/outage-kit.ts'
import { until } from '../support/until.ts'
import { newJob } from './kit.ts'
import { type Place, type StorageKind, storageKinds } from './matrix-places.ts'

const longWaitMs = 60_000
/** The timeout of a storage in the rows that wait for it. */
const impatientMs = 1500
const shortTtrMs = 3000
/** The TTR of jobs that must stay reserved, although a busy machine delays their renewals. */
const renewedTtrMs = 4500
const untouched = { state: 'ready', attempts: 0, crashes: 0 }

/** One queue in a place of its own. */
class Cell {
  readonly queue: JobQueue
  readonly link: Place['link']
  /** The codes that `onError` got, with the id of their job. */
  readonly errors: string[] = []
  readonly #observer: JobStorage

  private constructor (place: Place, timeoutMs: number) {
    this.#observer = place.storage(longWaitMs)
    this.queue = new JobQueue({ storage: place.storage(timeoutMs) })
    this.link = place.link
  }

  static async open (t: Test, kind: StorageKind, timeoutMs: number): Promise<Cell> {
    const cell = new Cell(await kind.open(t), timeoutMs)
    t.teardown(async () => await Promise.all([cell.queue.stop({ timeout: 0 }), cell.#observer.close()]))
    await cell.#observer.open()
    await eventually(async () => await cell.queue.start())
    return cell
  }

  /** Puts a job as another program does. */
  async put (ttrMs = 600_000): Promise<number> {
    return (await this.#observer.put([newJob('a', { body: Buffer.alloc(0), ttrMs })]))[0]!
  }

  async find (id: number): Promise<{ state: string, attempts: number, crashes: number | undefined } | undefined> {
    const job = await eventually(async () => await this.#observer.find(id))
    return job && { state: job.state, attempts: job.attempts!, crashes: job.crashes }
  }

  async until (id: number, state: string | undefined): Promise<void> {
    await until(async () => (await this.find(id))?.state === state, `job ${id} is ${state ?? 'deleted'}`)
  }

  async reserve (ttrMs?: number): Promise<Job> {
    await this.put(ttrMs)
    return (await eventually(async () => await this.queue.reserve('a')))!
  }

  /** Starts a task that buries a job at its first failure, and resolves when the handler of a new job runs. */
  async handle (
    handler: TaskOptions<void>['handler'],
    { ttrMs, ...options }: Partial<TaskOptions<void>> & { ttrMs?: number } = {}
  ) {
    const id = await this.put(ttrMs)
    const runs: number[] = []
    const task = new Task<void>(this.queue, {
      topic: 'a',
      retries: 0,
      onError: (error, job) => {
        if (job !== undefined) this.errors.push(`${job.id} ${(error as RingMQError).code}`)
      },
      ...options,
      handler: (value, run) => {
        runs.push(run.job.id)
        return handler!(value, run)
      }
    })
    task.start()
    await until(() => runs.length > 0, 'the handler runs')
    return { task, id, runs }
  }
}

async function eventually<T> (call: () => Promise<T>): Promise<T> {
  let result: T
  await until(async () =>
    await call().then(value => {
      result = value
      return true
    }, error => {
      if ((error as RingMQError).canRetry) return false
      throw error
    })
  )
  return result!
}

const gate = (): PromiseWithResolvers<void> => Promise.withResolvers<void>()
const hang = async (): Promise<void> => await new Promise(() => {})

type Check = (t: Test, cell: Cell) => Promise<void>
interface Row {
  readonly queue: Check
  readonly task: Check
  readonly isOutage?: boolean
  readonly timeoutMs?: number
}

const outage = (event: 'goAway' | 'goSilent'): Row => ({
  isOutage: true,
  timeoutMs: impatientMs,
  queue: async (t, cell) => {
    const job = await cell.reserve()
    const waiting = await cell.put()
    cell.link![event]()
    const unavailable = { code: 'UNAVAILABLE', canRetry: true }
    await Promise.all([
      t.rejects(cell.queue.delete(job), unavailable),
      t.rejects(cell.queue.reserve('a', { timeout: 0 }), unavailable)
    ])
    cell.link!.recover({ keepLost: true })
    await eventually(async () => await cell.queue.touch(job))
    t.strictSame(await cell.find(waiting), untouched, 'a failed call does not run later')
    await cell.queue.delete(job)
  },
  task: async (t, cell) => {
    const done = gate()
    const { id, runs } = await cell.handle(async () => await done.promise)
    cell.link![event]()
    done.resolve()
    await t.rejects(cell.queue.put('other', 'x'), { code: 'UNAVAILABLE' })
    await t.rejects(cell.queue.put('other', 'x'), { code: 'UNAVAILABLE' })
    cell.link!.recover({ keepLost: true })
    await cell.until(id, undefined)
    const next = await cell.put(shortTtrMs)
    await cell.until(next, undefined)
    t.strictSame(
      [runs.filter(run => run === id), runs.includes(next)],
      [[id], true],
      'the job is done once, and the task goes on'
    )
    t.notOk(cell.errors.some(error => error.startsWith(`${id} `)))
  }
})

const barrier = { cells: 0, arrived: 0, passed: gate() }
/** Waits until all cells of the row have called it. The last one calls `action` first. */
async function together (action = () => {}): Promise<void> {
  const { passed } = barrier
  if (++barrier.arrived === barrier.cells) {
    Object.assign(barrier, { arrived: 0, passed: gate() })
    action()
    passed.resolve()
  }
  await passed.promise
}
const blockTogether = async (): Promise<void> => await together(() => blockEventLoop(shortTtrMs + 200))

const rows: Record<string, Row> = {
  stop: {
    queue: async (t, cell) => {
      const job = await cell.reserve()
      const [waiting, earlier] = [cell.queue.reserve('b'), cell.queue.put('c', 'before')]
      const stopping = cell.queue.stop({ timeout: longWaitMs })
      t.equal(await waiting, undefined)
      await t.rejects(cell.queue.reserve('a'), { code: 'CLOSED' })
      const later = await cell.queue.put('c', 'by the worker')
      await cell.queue.delete(job)
      await stopping
      await t.rejects(cell.queue.put('c', 'too late'), { code: 'CLOSED' })
      t.strictSame(
        [await cell.find(job.id), await cell.find(await earlier), await cell.find(later)],
        [undefined, untouched, untouched]
      )
    },
    task: async (t, cell) => {
      const stopped = gate()
      let followUp = 0
      const { id, runs } = await cell.handle(async () => {
        await stopped.promise
        followUp = await cell.queue.put('a', '')
      }, { concurrency: 3 })
      const stopping = cell.queue.stop({ timeout: longWaitMs })
      stopped.resolve()
      await stopping
      t.strictSame(
        [runs, cell.errors, await cell.find(id), await cell.find(followUp)],
        [[id], [], undefined, untouched]
      )
    }
  },

  'stop twice': {
    queue: async (t, cell) => {
      const job = await cell.reserve()
      const stops = [cell.queue.stop({ timeout: longWaitMs }), cell.queue.stop()]
      await cell.queue.delete(job)
      await Promise.all([...stops, cell.queue.stop()])
      await cell.queue.stop()
      t.equal(await cell.find(job.id), undefined)
    },
    task: async (t, cell) => {
      const begun = gate()
      const { task, id } = await cell.handle(async () => {
        await begun.promise
        await task.close()
        await cell.queue.stop()
      })
      const stops = [cell.queue.stop({ timeout: longWaitMs }), task.close(), task.close()]
      begun.resolve()
      await Promise.all(stops)
      t.strictSame([cell.errors, await cell.find(id)], [[], undefined], 'also the stops inside the handler resolve')
    }
  },

  'timeout of a stop': {
    queue: async (t, cell) => {
      const [job, released] = [await cell.reserve(), await cell.reserve()]
      cell.queue.abortSignal.addEventListener('abort', () => {
        cell.queue.release(released).catch(() => {})
      })
      const early = sleep(200).then(() => cell.queue.abortSignal.aborted)
      await cell.queue.stop({ timeout: 300 })
      t.strictSame([await early, cell.queue.abortSignal.aborted], [false, true])
      t.match(await cell.find(job.id), { state: 'reserved' }, 'its worker may be another process')
      await t.rejects(cell.queue.delete(job), { code: 'CLOSED' })
      await cell.until(released.id, 'ready')
      t.strictSame(await cell.find(released.id), untouched)
    },
    task: async (t, cell) => {
      const heeding = await cell.handle(async (_, { cutoff }) => await sleep(longWaitMs, undefined, { signal: cutoff }))
      const deaf = await cell.handle(hang)
      const last = await cell.handle(hang)
      await deaf.task.close({ timeout: 10 })
      await cell.until(deaf.id, 'ready')
      await cell.queue.stop({ timeout: 10 })
      for (const { id } of [heeding, deaf, last]) {
        await cell.until(id, 'ready')
        t.strictSame(await cell.find(id), untouched)
      }
    }
  },

  abort: {
    queue: async (t, cell) => {
      const aborting = new AbortController()
      const waiting = cell.queue.reserve('a', { signal: aborting.signal })
      await cell.queue.stats('a')
      aborting.abort(new Error('enough'))
      await t.rejects(waiting, { message: 'enough' })
      const id = await cell.put()
      t.match(await cell.queue.reserve('a'), { id, attempts: 1, crashes: 0 }, 'the next job goes to the next worker')
    },
    task: async (t, cell) => {
      const { id, runs } = await cell.handle(async (_, { cutoff }) => {
        await once(cutoff, 'abort')
        throw cutoff.reason
      }, { timeout: '10ms', retries: 1, backOff: 0 })
      await cell.until(id, 'buried')
      t.strictSame([runs, cell.errors], [[id, id], [`${id} TIMEOUT`, `${id} TIMEOUT`]], 'a timeout is a failure')
    }
  },

  'storage away': outage('goAway'),
  'silent storage': outage('goSilent'),

  'abort and stop while the storage is silent': {
    isOutage: true,
    queue: async (t, cell) => {
      const job = await cell.reserve()
      cell.link!.goSilent()
      const putting = t.rejects(cell.queue.put('a', 'x'), { code: 'CLOSED', message: /may have had its effect/ })
      await t.rejects(cell.queue.reserve('a', { signal: AbortSignal.timeout(10) }), { name: 'TimeoutError' })
      await cell.queue.stop({ timeout: 10 })
      await putting
      cell.link!.recover()
      t.match(await cell.find(job.id), { state: 'reserved' }, 'the job comes back after its TTR')
    },
    task: async (t, cell) => {
      const { task, id } = await cell.handle(hang, { concurrency: 2 })
      cell.link!.goSilent()
      await Promise.all([cell.queue.stop({ timeout: 10 }), task.close()])
      cell.link!.recover()
      t.strictSame([cell.errors, (await cell.find(id))?.state], [[`${id} CLOSED`], 'reserved'])
    }
  },

  'slow handler': {
    queue: async (t, cell) => {
      const job = await cell.reserve(renewedTtrMs)
      const stopping = cell.queue.stop({ timeout: longWaitMs })
      for (let touches = 0; touches < 7; touches++) await Promise.all([sleep(renewedTtrMs / 6), cell.queue.touch(job)])
      await cell.queue.delete(job)
      await stopping
      t.equal(await cell.find(job.id), undefined, 'the stop has waited for longer than one TTR')
    },
    task: async (t, cell) => {
      const { id, runs } = await cell.handle(
        async (_, { cutoff }) => await sleep(1.2 * renewedTtrMs, undefined, { signal: cutoff }),
        { ttrMs: renewedTtrMs }
      )
      await cell.queue.stop({ timeout: longWaitMs })
      t.strictSame(
        [runs, cell.errors, await cell.find(id)],
        [[id], [], undefined],
        'the job stays reserved during the stop'
      )
    }
  },

  'blocked event loop': {
    timeoutMs: impatientMs,
    queue: async (t, cell) => {
      const kept = await cell.reserve()
      await together()
      const lost = await cell.reserve(shortTtrMs)
      await blockTogether()
      await eventually(async () => await cell.queue.touch(kept))
      t.match(await cell.queue.reserve('a'), { id: lost.id, attempts: 2, crashes: 1 })
      await t.rejects(eventually(async () => await cell.queue.delete(lost)), { code: 'NOT_RESERVED' })
    },
    task: async (t, cell) => {
      // Loading the storages' drivers blocks the event loop too. A job that stalled then would hold up all other tasks.
      await together()
      const { id, runs } = await cell.handle(async (_, { job, cutoff }) => {
        if (job.crashes === 0) await once(cutoff, 'abort').then(() => cutoff.throwIfAborted())
      }, { ttrMs: shortTtrMs })
      await blockTogether()
      await cell.until(id, undefined)
      t.strictSame(
        [runs.slice(0, 2), cell.errors[0]],
        [[id, id], `${id} NOT_RESERVED`],
        'the loss is reported, and uses up no retry'
      )
    }
  },

  'throwing callback': {
    queue: async (t, cell) => {
      // A worker that throws leaves its job behind.
      const { id } = await cell.reserve(shortTtrMs)
      t.match(await cell.queue.reserve('a'), { id, attempts: 2, crashes: 1 })
    },
    task: async (t, cell) => {
      const { id, runs } = await cell.handle(() => {
        throw new Error('the handler fails')
      }, {
        retries: 2,
        backOff: 0,
        onError: (_, job) => {
          if (job?.attempts === 1) throw new Error('onError throws')
          return Promise.reject(new Error('onError rejects'))
        }
      })
      await cell.until(id, 'buried')
      t.strictSame(runs, [id, id, id])
    }
  }
}

t.test('the matrix', async t => {
  t.capture(console, 'error', () => {})
  const kinds = await storageKinds(t)
  barrier.cells = 2 * kinds.filter(({ skip }) => skip === undefined).length
  for (const [event, { isOutage = false, timeoutMs = longWaitMs, ...checks }] of Object.entries(rows)) {
    await t.test(event, async t => {
      t.jobs = 2 * kinds.length
      for (const kind of kinds.filter(({ name }) => !isOutage || name !== 'memory')) {
        for (const [subject, check] of Object.entries(checks)) {
          t.test(
            `${subject}, ${kind.name}`,
            { skip: kind.skip ?? false },
            async t => {
              try {
                await check(t, await Cell.open(t, kind, timeoutMs))
              } catch (error) {
                // The other cells would wait for this one in vain, and their timeout would hide this error.
                barrier.passed.resolve()
                throw error
              }
            }
          )
        }
      }
    })
  }
})
