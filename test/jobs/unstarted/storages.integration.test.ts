// own process: it removes the listeners for warnings
/** A reservation is not a start: what workers do with jobs that reach them late, or that they cannot run. */
import t, { type Test } from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import { JobQueue, type JobStorage, MemoryStorage, RingMQError, Task } from '../../../src/jobs/index.ts'
import { blockEventLoop } from '../../client/outage-kit.ts'
import { until } from '../../support/until.ts'
import { storageKinds } from '../matrix-places.ts'
import { recoverFromKill } from './kit.ts'

process.removeAllListeners('warning')

async function open (t: Test, storage: JobStorage = new MemoryStorage()): Promise<JobQueue> {
  const queue = await new JobQueue({ storage }).start()
  t.teardown(async () => await queue.stop({ timeout: 0 }))
  return queue
}

/** Lets something happen while the response to the next successful claim is on its way. */
function duringClaim (storage: JobStorage, happen: () => unknown): void {
  const claim = storage.claim.bind(storage)
  storage.claim = async (...args) => {
    const jobs = await claim(...args)
    if (jobs.length === 0) return jobs
    storage.claim = claim
    await happen()
    return jobs
  }
}

/** Moves only the date, which is all that a machine notices of its suspension. */
function suspend (t: Test, ms: number): void {
  const { wallMs } = systemClock
  t.capture(systemClock, 'wallMs', () => wallMs() + ms)
}

/** Each returns the first job of the topic `a` that it would work on. */
const workers: Record<string, (queue: JobQueue) => Promise<number | undefined>> = {
  reserve: async queue => (await queue.reserve('a', { timeout: 0 }))?.id,
  'a task': queue =>
    new Promise(resolve => new Task(queue, { topic: 'a', handler: (_, { job }) => resolve(job.id) }).start())
}

for (const kind of await storageKinds(t)) {
  const options = { skip: kind.skip ?? false }
  for (const [name, firstJob] of Object.entries(workers)) {
    t.test(`${kind.name}: ${name} skips a job that expired on its way, and was then cancelled`, options, async t => {
      const storage = (await kind.open(t)).storage(60_000)
      const queue = await open(t, storage)
      const [stale, next] = [await queue.put('a', '1', { ttr: '50ms' }), await queue.put('a', '2')]
      duringClaim(storage, async () => {
        await until(async () => (await queue.peek(stale))?.state === 'ready')
        await storage.cancel!(stale)
      })
      t.equal(await firstJob(queue), next)
    })

    t.test(`${kind.name}: ${name} skips a job that was cancelled during a short suspension`, options, async t => {
      const storage = (await kind.open(t)).storage(60_000)
      const queue = await open(t, storage)
      const [stale, next] = [await queue.put('a', '1'), await queue.put('a', '2')]
      duringClaim(storage, async () => {
        suspend(t, 2000)
        await storage.cancel!(stale)
      })
      t.equal(await firstJob(queue), next)
    })
  }

  if (kind.name === 'Redis' || kind.name === 'MySQL') continue
  t.test(`${kind.name}: the recovery from a kill uses one start for each job`, async t => {
    const queue = await open(t, (await kind.open(t)).storage(60_000))
    t.equal(await recoverFromKill(queue), 0)
  })
}

t.test('a job that waits behind a blocking handler is confirmed', async t => {
  const storage = new MemoryStorage()
  const queue = await open(t, storage)
  const started: string[] = []
  const ids: number[] = []
  const task = new Task<string>(queue, {
    topic: 'a',
    concurrency: 3,
    handler: async name => {
      if (started.push(name) > 1) return
      blockEventLoop(1010)
      await storage.cancel(ids[1]!)
    }
  })
  await queue.pause('a')
  task.start()
  for (const name of ['blocking', 'cancelled', 'valid']) ids.push(await task.put(name))
  await queue.resume('a')
  await until(() => started.includes('valid'))
  t.same(started, ['blocking', 'valid'])
})

t.test('a prompt response needs no confirmation, and a slow network only one', async t => {
  const storage = new MemoryStorage()
  const queue = await open(t, storage)
  const [extend, nowMs] = [storage.extend.bind(storage), systemClock.monotonicMs()]
  let dateMs = Date.now()
  t.capture(systemClock, 'monotonicMs', () => nowMs)
  t.capture(systemClock, 'wallMs', () => dateMs)
  const renewals = t.capture(storage, 'extend', (...args: Parameters<typeof extend>) => {
    dateMs += 5000
    return extend(...args)
  })
  const ids = [await queue.put('a', '1'), await queue.put('a', '2')]
  t.same([(await queue.reserve('a'))?.id, renewals().length], [ids[0], 0])
  duringClaim(storage, () => (dateMs += 5000))
  t.same([(await queue.reserve('a'))?.id, renewals().length], [ids[1], 1])
})

for (const end of ['an abort', 'an outage']) {
  t.test(`${end} during the confirmation gives the job back at no cost`, async t => {
    const storage = new MemoryStorage()
    const queue = await open(t, storage)
    const [aborting, error] = [new AbortController(), new RingMQError('UNAVAILABLE', end, { canRetry: true })]
    await queue.setLimits('a', { rate: 1, per: '1d' })
    const id = await queue.put('a', '1', { ttr: '1h' })
    duringClaim(storage, () => suspend(t, 2000))
    const renewals = t.capture(storage, 'extend', async () => {
      if (end === 'an outage') throw error
      aborting.abort(error)
      await new Promise(() => {})
    })
    const finishes = t.capture(storage, 'finish', () => Promise.reject(error))
    await t.rejects(queue.reserve('a', { signal: aborting.signal }), error)
    renewals.restore()
    finishes.restore()
    t.match(await queue.reserve('a'), { id, attempts: 1, crashes: 0 })
  })
}

t.test('a stop refunds the rate of a job only if its handler has not started', async t => {
  const storage = new MemoryStorage()
  const queue = await open(t, storage)
  await queue.setLimits('a', { rate: 2, per: '1d' })
  await queue.putBatch(['1', '2'].map(body => ({ topic: 'a', body })))
  let starts = 0
  const options = { topic: 'a', handler: () => new Promise(() => starts++), onError: () => {} }
  const [early, late] = [new Task(queue, options), new Task(queue, options)]
  await new Promise(resolve => {
    duringClaim(storage, () => resolve(early.close()))
    early.start()
  })
  late.start()
  await until(() => starts === 1)
  await late.close({ timeout: 0 })
  t.same((await queue.reserveBatch('a', 2, { timeout: 0 })).map(job => job.attempts), [1])
})
