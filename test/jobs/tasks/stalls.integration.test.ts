// own process: a job on its last chance holds up all tasks of its process
/** How a task runs the jobs whose workers have vanished. */
import t, { type Test } from 'tap'
import { JobQueue, MemoryStorage, Task, type JobContext, type TaskOptions } from '../../../src/jobs/index.ts'
import { isolation } from '../../../src/jobs/tasks/isolation.ts'
import { stallErrors, startMark } from '../../../src/protocol/domain/job-stalls.ts'
import { until } from '../../support/until.ts'
import { storageKinds } from '../matrix-places.ts'
import { VirtualClock } from '../virtual-clock.ts'

process.removeAllListeners('warning')

/** Returns a queue with jobs that have stalled so often. */
async function open (t: Test, count: number, crashes: number) {
  const clock = new VirtualClock()
  const queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  t.teardown(async () => await queue.close({ timeout: 0 }))
  await queue.putBatch(Array.from({ length: count }, () => ({ topic: 'a', body: '1' })))
  for (let left = crashes; left > 0; left--) {
    await queue.reserveBatch('a', count)
    clock.advance(60_001)
  }
  const start = (options: Partial<TaskOptions<unknown>>): Task<unknown> => {
    const task = new Task(queue, { topic: 'a', onError: () => {}, backOff: 0, ...options })
    task.start()
    return task
  }
  return { clock, queue, start }
}

for (const kind of await storageKinds(t)) {
  t.test(
    `${kind.name}: the jobs of a killed worker run side by side, and each causes the event`,
    { skip: kind.skip },
    async t => {
      const queue = await new JobQueue({ storage: (await kind.open(t)).storage(60_000) }).start()
      t.teardown(async () => await queue.close({ timeout: 0 }))
      const count = 3
      const gate = Promise.withResolvers<void>()
      const [running, stalled] = [new Set<unknown>(), new Set<unknown>()]
      const handler = async (value: unknown): Promise<void> => {
        running.add(value)
        await gate.promise
      }
      const task = new Task(queue, { topic: 'a', concurrency: count, handler })
      await task.putBatch(Array.from({ length: count }, (_, value) => ({ value, ttr: '1s' })))
      await queue.reserveBatch('a', count)
      task.on('stalled', ({ value }) => stalled.add(value)).start()
      await until(() => running.size === count)
      gate.resolve()
      await task.close()
      t.same(stalled, running)
    }
  )

  t.test(`${kind.name}: a last try counts only if it has started`, { skip: kind.skip }, async t => {
    const storage = (await kind.open(t)).storage(60_000)
    const queue = await new JobQueue({ storage }).start()
    t.teardown(async () => await queue.close({ timeout: 0 }))
    const ran: string[] = []
    await Promise.all(['started', 'unstarted'].map(async topic => {
      const id = await queue.put(topic, '1', { ttr: '1s' })
      for (let stalls = 0; stalls < 2; stalls++) await queue.reserve(topic)
      // On a slow machine, the mark may come after the time to run.
      await until(async () => {
        const job = (await queue.reserve(topic))!
        return topic === 'unstarted' || await storage.extend(job, job.token, startMark)
      })
      t.equal((await queue.peek(id))?.progress, undefined)
      const task = new Task(queue, { topic, crashRetries: 2, onError: () => {}, handler: () => ran.push(topic) })
      await new Promise(resolve => task.on('completed', resolve).on('failed', resolve).start())
    }))
    t.strictSame(ran, ['unstarted'])
  })
}

t.test('a first stall is an ordinary job with a crashRetries of 1 too', async t => {
  const { start } = await open(t, 3, 1)
  let running = 0
  start({ concurrency: 3, crashRetries: 1, handler: () => new Promise(() => running++) })
  await until(() => running === 3)
  t.equal(isolation.closed.aborted, false)
})

t.test('jobs that have stalled twice run one at a time, beside all other jobs', async t => {
  const { clock, queue, start } = await open(t, 3, 2)
  const gate = Promise.withResolvers<void>()
  let [running, most, others] = [0, 0, 0]
  const handler = async (_: unknown, { job }: JobContext): Promise<unknown> => {
    if (job.crashes === 0) return others++
    most = Math.max(most, ++running)
    await gate.promise
    return running--
  }
  const tasks = ['a', 'b'].map(topic => start({ topic, concurrency: 3, handler }))
  await until(() => running === 1)
  for (const task of tasks) await task.put(1)
  await until(() => others === 2)
  gate.resolve()
  await until(async () => {
    clock.advance(1000)
    return (await queue.allStats()).size === 0
  })
  t.equal(most, 1)
})

t.test('a job on its last chance is not held while a stalled job may crash the process', async t => {
  const { clock, queue, start } = await open(t, 1, 3)
  await queue.put('b', '1')
  await queue.reserve('b')
  clock.advance(60_001)
  await new Promise(resolve => start({ topic: 'b', handler: () => new Promise(() => resolve(0)) }))
  start({ handler: () => t.fail('it has run') })
  await until(async () => (await queue.stats('a')).delayed === 1)
  t.has(await queue.peek(1), { attempts: 3, crashes: 3 })
})

t.test('a new job does not start beside a job on its last chance that came in the same response', async t => {
  const { queue, start } = await open(t, 1, 3)
  const urgent = await queue.put('a', '1', { priority: 0 })
  const started: number[] = []
  await queue.pause('a')
  await start({ concurrency: 2, handler: (_, { job }) => started.push(job.id) }).waitUntilReady()
  await queue.resume('a')
  await until(() => started.length === 2)
  t.strictSame(started, [1, urgent])
})

const endings: Record<string, (context: JobContext) => unknown> = {
  failure: () => Promise.reject(new Error('down')),
  postponement: ({ postpone }) => postpone(0)
}
for (const [name, end] of Object.entries(endings)) {
  t.test(`a run that ends in a ${name} ends the isolation`, async t => {
    const { start } = await open(t, 1, 3)
    const wasAlone: boolean[] = []
    let events = 0
    const handler = (_: unknown, context: JobContext): unknown =>
      wasAlone.push(isolation.closed.aborted) === 1 && end(context)
    await new Promise(resolve => start({ handler }).on('stalled', () => events++).on('completed', resolve))
    t.strictSame([wasAlone, events], [[true, false], 1])
  })
}

t.test('a failure ends the isolation for other workers too', async t => {
  const { queue, start } = await open(t, 1, 3)
  await queue.release((await queue.reserve('a'))!, { error: 'down' })
  t.equal(await new Promise(resolve => start({ handler: () => resolve(isolation.closed.aborted) })), false)
})

t.test('a job that has never started is buried only after five more stalls, unless crashRetries is 0', async t => {
  for (const [crashRetries, crashes, event] of [[0, 1, 'failed'], [1, 7, 'completed'], [1, 8, 'failed']] as const) {
    const { start } = await open(t, 1, crashes)
    const task = start({ crashRetries, handler: () => {} })
    const { job } = await new Promise<{ job: object }>(resolve => task.on(event, resolve))
    t.has(job, { crashes, value: 1, state: event === 'failed' ? 'buried' : 'done' })
  }
})

t.test('a task marks the start of a last try, and shows no progress for it', async t => {
  const { clock, queue, start } = await open(t, 1, 3)
  await new Promise(resolve => start({ handler: () => new Promise(() => resolve(0)) }).on('failed', resolve))
  t.equal((await queue.peek(1))?.progress, undefined)
  await queue.pause('a')
  clock.advance(60_001)
  await queue.reserve('a', { timeout: 0 })
  t.has(await queue.peek(1), { crashes: 4, lastError: stallErrors.started })
})
