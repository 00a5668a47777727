// own process: it measures the memory of the process
/** Events, default options, batches, back-off functions, dates, results and emptying behave alike on every storage. */
import { deserialize, serialize } from 'node:v8'
import t, { type Test } from 'tap'
import { JobQueue, Task } from '../../../src/jobs/index.ts'
import { coreOf } from '../../../src/jobs/job-queue.ts'
import { handlerNames, Handlers, policy } from '../../client/attempts/handlers.ts'
import { until } from '../../support/until.ts'
import { storageKinds } from '../matrix-places.ts'
import { recordChecks } from './record-checks.ts'

const onError = (): void => {}
const hourMs = 3_600_000
const noJobs = { delayed: 0, ready: 0, reserved: 0, buried: 0 }
const hoursLeft = async (queue: JobQueue, id: number): Promise<number> =>
  Math.round((await queue.peek(id))!.remainingMs / hourMs)

/** Runs `between` once, after the storage has read some jobs and before the queue gets them. */
function afterRead (queue: JobQueue, read: 'search' | 'first', between: () => Promise<unknown>): void {
  const { storage } = coreOf(queue)
  storage[read] = (async (...words: [never, never, never]) => {
    Reflect.deleteProperty(storage, read)
    const found = await storage[read]!(...words)
    await between()
    return found
  }) as never
}

async function bury (queue: JobQueue, topic: string, options: ReadonlyArray<{ keep?: '1h' }>): Promise<number[]> {
  const ids = await queue.putBatch(options.map(more => ({ topic, body: '', ...more })))
  for (const job of await queue.reserveBatch(topic, ids.length)) await queue.bury(job)
  return ids
}

const checks: Record<string, (t: Test, queue: JobQueue) => Promise<void>> = {
  async 'events follow the stored outcomes, and a function chooses the delays' (t, queue) {
    const [events, asked]: [Array<Promise<string>>, string[]] = [[], []]
    const task = new Task(queue, {
      topic: 'events',
      retries: 1,
      defaultJobOptions: { keep: '1h' },
      onError,
      backOff: async (failures, error, { body }) => {
        asked.push(`${failures} ${error}`)
        return String(body) === '"slow"' ? '5h' : 0.4
      },
      handler: (word: string) => {
        if (word !== 'good') throw new Error(word)
        return word.length
      }
    })
    const note = (id: number, text: string): number =>
      events.push(task.status(id).then(({ state }) => `${text} ${state}`))
    task.on('completed', ({ job, value, result }) => note(job.id, `${value} ${result.toFixed()}`))
      .on('failed', ({ job, value, error, willRetry }) => note(job.id, `${value} ${error} ${willRetry}`))
      .start()
    const [, slow] = await task.putBatch([{ value: 'good' }, { value: 'slow' }, { value: 'bad' }])
    await until(() => events.length === 4)
    t.match(await Promise.all(events), [
      'good 4 done',
      'slow Error: slow true pending',
      'bad Error: bad true',
      'bad Error: bad false buried'
    ])
    t.strictSame([asked, await hoursLeft(queue, slow!)], [['1 Error: slow', '1 Error: bad'], 5])
  },

  async 'handlers that throw, hang and recover end as in consumers' (t, queue) {
    const handlers = new Handlers()
    const task = new Task<string>(queue, {
      ...policy,
      topic: 'policy',
      concurrency: 4,
      handler: (name, context) => handlers.run(name, context.job.attempts, context)
    })
    // Only the handler that hangs waits for the end of its TTR.
    await task.putBatch(handlerNames.map(value => ({ value, ttr: value.startsWith('hangs') ? '3s' : '1h' })))
    task.start()
    await handlers.judge(t, async () => {
      const { buried, failed: _, ...unfinished } = await queue.stats('policy')
      if (Object.values(unfinished).some(count => count > 0)) return undefined
      return (await queue.peekBatch('policy', 'buried', 100)).map(({ body }) => JSON.parse(String(body)) as string)
    })
  },

  async 'default options reach every way to put a job, and yield to those of the call' (t, queue) {
    const defaultJobOptions = { priority: 7, ttr: '9s', delay: '2h' } as const
    const task = new Task<number>(queue, { topic: 'defaults', defaultJobOptions })
    Object.assign(defaultJobOptions, { priority: 8 })
    const root = await task.putFlow(1, { children: [task.child(2)] })
    const ids = [
      root,
      (await queue.children(root))[0]!.id,
      await task.put(3, { priority: undefined }),
      (await task.add(4)).id,
      (await task.addFlow(5, {})).id,
      ...await task.putBatch([{ value: 6 }])
    ]
    for (const id of ids) t.has(await queue.peek(id), { priority: 7, ttrMs: 9000, state: 'delayed' })
    t.has(await queue.peek(await task.put(7, { priority: 0, delay: 0 })), { priority: 0, ttrMs: 9000, state: 'ready' })
    await task.setSchedule('leap', 8, { cron: '0 0 29 2 *' })
    t.has(await queue.peek(await queue.triggerSchedule('leap')), { priority: 7, state: 'ready' })
  },

  async 'a batch owns its arguments, and is rejected as a whole' (t, queue) {
    const scratch = Buffer.alloc(1)
    const serializer = { serialize: (letter: string) => scratch.fill(letter), deserialize: String }
    const task = new Task(queue, { topic: 'batch', serializer })
    const delay = new Date(Date.now() + 3 * hourMs)
    const jobs = ['a', 'b', 'a'].map(value => ({ value, idempotencyKey: value, keep: 0, delay }))
    const putting = task.putBatch(jobs)
    for (const job of jobs.splice(0)) job.value = job.idempotencyKey = 'x'
    scratch.fill('x')
    delay.setTime(0)
    const ids = await putting
    t.strictSame(await Promise.all(ids.map(async id => String((await queue.peek(id))!.body))), ['a', 'b', 'a'])
    t.equal(await hoursLeft(queue, ids[1]!), 3)
    await t.rejects(task.putBatch([{ value: 'c' }, { value: 'd', priority: -1 }]), { code: 'INVALID_ARGUMENT' })
    t.strictSame([await task.putBatch([]), await queue.stats('batch')], [[], { ...noJobs, delayed: 2 }])
  },

  async 'a job is released and postponed until a date' (t, queue) {
    const id = await queue.put('dates', '', { delay: new Date('2000-01-01') })
    await queue.release((await queue.reserve('dates'))!, { delay: new Date(Date.now() + 2 * hourMs) })
    t.equal(await hoursLeft(queue, id), 2)
    await queue.kick(id)
    new Task(queue, { topic: 'dates', handler: (_, { postpone }) => postpone(new Date(Date.now() + 4 * hourMs)) })
      .start()
    await until(async () => await hoursLeft(queue, id) === 4)
  },

  async 'a resultSerializer keeps a result and its type, also for a parent' (t, queue) {
    const count = new Task(queue, {
      topic: 'count',
      handler: (word: string) => new Map([[word, word.length]]),
      resultSerializer: { serialize, deserialize: (bytes): Map<string, number> => deserialize(bytes) }
    })
    const sum = new Task(queue, {
      topic: 'sum',
      handler: async (word: string, { results }) => (await results(count)).map(counts => counts.get(word) ?? 0)
    })
    for (const task of [count, sum]) task.start()
    t.equal((await count.waitFor(await count.put('four', { keep: '1h' }))).result?.get('four'), 4)
    const id = await sum.putFlow('two', { keep: '1h', children: [count.child('one'), count.child('two')] })
    t.strictSame(await sum.waitFor(id), { state: 'done', result: [0, 3] })
  },

  async 'emptying removes everything but running jobs, results and other topics' (t, queue) {
    const job = { topic: 'full', body: '' }
    await queue.putBatch([{ ...job, keep: '1h' }, job, { ...job, debounceId: 'd' }, { topic: 'other', body: '' }])
    const [done, buried, running] = await queue.reserveBatch('full', 3)
    await Promise.all([queue.complete(done!), queue.bury(buried!)])
    await queue.putBatch([...Array(1100).fill(job), { ...job, delay: '1h' }, { ...job, debounceId: 'd' }])
    await queue.putFlow({ ...job, children: [job, job] })
    const waiting = queue.waitFor(await queue.put('full', '', { idempotencyKey: 'k', keep: '1h' }))
    const options = { state: 'delayed' } as const
    const emptying = queue.empty('full', options)
    Object.assign(options, { state: 'ready' })
    t.equal(await emptying, 1)
    t.strictSame(await queue.stats('full'), { delayed: 0, ready: 1103, reserved: 1, buried: 1, blocked: 2, failed: 1 })
    t.strictSame([await queue.empty('full'), await queue.stats('full')], [1106, { ...noJobs, reserved: 1 }])
    t.strictSame([await waiting, await queue.status(done!.id)], [{ state: 'cancelled' }, { state: 'done' }])
    await queue.delete(running!)
    t.strictSame([await queue.empty('full'), await queue.empty('none'), (await queue.stats('other')).ready], [0, 0, 1])
    t.equal((await queue.add('full', '', { idempotencyKey: 'k', keep: 0 })).isNew, true)
  },

  async 'emptying leaves a job that has changed its state since it was listed' (t, queue) {
    const task = new Task(queue, { topic: 'kicked' })
    const ids = await bury(queue, 'kicked', [{}, { keep: '1h' }, {}])
    afterRead(queue, 'search', async () => await Promise.all([queue.kick(ids[0]!), queue.kick(ids[1]!)]))
    t.strictSame([await task.empty({ state: 'buried' }), await queue.stats('kicked')], [1, { ...noJobs, ready: 2 }])
    afterRead(queue, 'search', async () => await queue.bury((await queue.reserve('kicked'))!))
    t.strictSame(
      [await task.empty({ state: 'ready' }), await queue.stats('kicked')],
      [1, { ...noJobs, buried: 1, failed: 1 }]
    )

    const flow = { topic: 'unblocked', body: '', children: [{ topic: 'child', body: '' }] }
    for (let left = 3; left > 0; left--) await queue.putFlow(flow)
    await queue.bury((await queue.reserve('child'))!)
    afterRead(queue, 'search', async () => await queue.delete((await queue.reserve('child'))!))
    t.equal(await queue.empty('unblocked', { state: 'blocked' }), 2)
    t.strictSame(await queue.stats('unblocked'), { ...noJobs, ready: 1 })
  },

  async 'a kick leaves a listed job that waits for its retry, and takes the next one' (t, queue) {
    const [first] = await bury(queue, 'twice', [{}, {}])
    afterRead(queue, 'first', async () => {
      await queue.kick(first!)
      await queue.release((await queue.reserve('twice'))!, { delay: '1h' })
    })
    t.strictSame(
      [await queue.kickBuried('twice', 1), await queue.stats('twice')],
      [1, { ...noJobs, ready: 1, delayed: 1 }]
    )
  },

  async 'a failed job that its successor or its flow cancels announces no retry' (t, queue) {
    const events: string[] = []
    const task: Task<string> = new Task(queue, {
      topic: 'replaced',
      backOff: '1h',
      onError,
      async handler (word: string, { job }) {
        if (word === 'orphan') await queue.delete((await queue.peek(job.id))!.parent!)
        else if (word !== 'last') await task.put('last', { debounceId: word, delay: '1h' })
        throw new Error(word)
      }
    })
    task.on('failed', ({ value, willRetry }) => events.push(`${value} ${willRetry}`)).start()
    await task.put('plain', { debounceId: 'plain' })
    await task.put('kept', { debounceId: 'kept', keep: '1h' })
    await task.putFlow('root', { children: [task.child('orphan')] })
    await task.put('last', { debounceId: 'last' })
    await until(() => events.length === 4)
    t.strictSame(events, ['plain false', 'kept false', 'orphan false', 'last true'])
  },

  async 'beside workers, each job either runs or is removed, and no parent starts' (t, queue) {
    const ran: string[] = []
    const task = new Task<string>(queue, { topic: 'busy', concurrency: 4, handler: value => ran.push(value) })
    const children = [task.child('child', { delay: '1h' })]
    await task.putFlow('parent', { onChildFailure: 'run', priority: 0, children })
    await task.putBatch(Array(300).fill({ value: 'plain' }))
    task.start()
    await until(() => ran.length > 0)
    const removed = await queue.empty('busy')
    await until(async () => Object.values(await queue.stats('busy')).every(count => count === 0))
    t.strictSame([ran.length + removed, new Set(ran)], [302, new Set(['plain'])])
  }
}

for (const { name, skip = false, open } of await storageKinds(t)) {
  await t.test(name, { skip }, async t => {
    await using queue = await new JobQueue({ storage: (await open(t)).storage(60_000) }).start()
    for (const [name, check] of Object.entries({ ...checks, ...recordChecks })) {
      await t.test(name, async t => await check(t, queue))
    }
  })
}
