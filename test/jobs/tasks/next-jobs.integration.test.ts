/** A task asks for its next job in the request that carries its last outcome. */
import t, { type Test } from 'tap'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { BrokerStorage, JobQueue, Task } from '../../../src/jobs/index.ts'
import { RingMQError } from '../../../src/client/errors/error.ts'
import { ConnectionError } from '../../../src/client/errors/connection-error.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'

const { address: brokers } = await openBroker(t)
let tubes = 0

type Tamper = (request: any, send: (request: any) => Promise<any>) => Promise<any>

/** Returns a task with a backlog of the values from 0 to `count - 1`, and what it has run and sent so far. */
async function backlog (
  t: Test,
  count: number,
  options: object = {},
  tamper: Tamper = (request, send) => send(request)
) {
  const storage = new BrokerStorage({ brokers })
  const queue = await new JobQueue({ storage }).start()
  t.teardown(async () => await queue.stop())
  const [topic, runs, requests] = [`tube-${++tubes}`, [] as number[], [] as string[]]
  const { request: send } = Connection.prototype
  t.teardown(() => (Connection.prototype.request = send))
  Object.assign(Connection.prototype, {
    request (this: Connection, api: any, version: number, request: any, canRepeat?: boolean) {
      const sendNow = async (request: any): Promise<any> => await send.call(this, api, version, request, canRepeat)
      if (['jobReserve', 'jobFinish', 'jobWait'].includes(api.name)) requests.push(api.name)
      return request.next?.length > 0 ? tamper(request, sendNow) : sendNow(request)
    }
  })
  const task = new Task<number>(queue, { topic, handler: value => runs.push(value), ...options })
  const ids = await task.putBatch(Array.from({ length: count }, (_, value) => ({ value })))
  const drained = async (): Promise<void> => {
    await until(async () => Object.values(await queue.stats(topic)).every(count => count === 0))
  }
  return { storage, queue, task, topic, ids, runs, requests, drained }
}

/** Applies `tamper` to the first request that has a claim. */
function once (tamper: Tamper): Tamper {
  let isFirst = true
  return (request, send) => {
    const wasFirst = isFirst
    isFirst = false
    return wasFirst ? tamper(request, send) : send(request)
  }
}

t.test('each job of a backlog takes one request', async t => {
  const { task, runs, requests, drained } = await backlog(t, 20)
  task.start()
  await drained()
  t.same(runs, [...Array(20).keys()])
  t.same(requests.filter(name => name !== 'jobWait').slice(0, 21), ['jobReserve', ...Array(20).fill('jobFinish')])
})

t.test('workers that join a poll do not end it', async t => {
  const { task, queue, topic, runs, requests } = await backlog(t, 0, { concurrency: 4 })
  task.start()
  for (const value of [0, 1, 2]) {
    await queue.waitFor(await queue.put(topic, String(value), { keep: '1m' }))
  }
  t.same(runs, [0, 1, 2])
  t.ok(requests.filter(name => name === 'jobReserve').length <= runs.length + 1, 'one poll for each job, and the last')
})

t.test('a wait for a job that the queue has put takes one request', async t => {
  const { task, queue, topic, requests } = await backlog(t, 0)
  const id = await task.put(0, { keep: '1m' })
  await queue.complete((await queue.reserve(topic))!, '1')
  t.match(await task.waitFor(id), { state: 'done', result: 1 })
  t.equal(requests.filter(name => name === 'jobWait').length, 1)
  await t.rejects(new Task(queue, { topic: 'other' }).waitFor(id), { code: 'NOT_FOUND' })
})

const failures: Record<string, Tamper> = {
  'the response is lost': async (request, send) => {
    await send(request)
    throw new ConnectionError({ host: '127.0.0.1', port: 0 }, 'ENDED')
  },
  'only the claim reports a change of the leader': async (request, send) => ({
    ...await send(request),
    next: [{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, jobs: [] }]
  }),
  'only the outcome reports a change of the leader': async (request, send) => ({
    ...await send({ ...request, jobs: [] }),
    jobs: [{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }]
  }),
  'a broker of 0.7.0 ignores the claim': async (request, send) => await send({ ...request, next: [] })
}
for (const [name, tamper] of Object.entries(failures)) {
  t.test(`${name}: every job runs once, in order`, async t => {
    const errors: unknown[] = []
    const { task, runs, drained } = await backlog(
      t,
      4,
      { onError: (error: unknown) => errors.push(error) },
      once(tamper)
    )
    task.start()
    await drained()
    t.same({ runs, errors }, { runs: [0, 1, 2, 3], errors: [] })
  })
}

t.test('the outcome fails for good, but the claim succeeds: the new job is given back as unstarted', async t => {
  const attempts: number[] = []
  const handler = (_: number, { job }: any): number => attempts.push(job.attempts)
  const refuse = once(async (request, send) => ({
    ...await send({ ...request, jobs: [] }),
    jobs: [{ errorCode: ErrorCode.INVALID_REQUEST }]
  }))
  const { task, queue, topic } = await backlog(t, 3, { handler, onError: () => {} }, refuse)
  task.start()
  await until(() => attempts.length === 3)
  t.same(attempts, [1, 1, 1])
  await until(async () => (await queue.stats(topic)).reserved === 1, 'only the job without an outcome stays reserved')
})

t.test('the outcome is retried, but its claim went alone: the new job is given back meanwhile', async t => {
  const { storage, task, queue, ids, runs, drained } = await backlog(t, 2)
  const [retried, mayFinish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const finish = storage.finish.bind(storage)
  let calls = 0
  storage.finish = async (job, ...rest) => {
    if (job.id !== ids[0]) return await finish(job, ...rest)
    if (++calls === 1) throw new RingMQError('UNAVAILABLE', 'a planted outage', { canRetry: true })
    retried.resolve()
    return await mayFinish.promise.then(async () => await finish(job, ...rest))
  }
  task.start()
  await retried.promise
  await until(async () => (await queue.peek(ids[1]!))?.state === 'ready')
  t.same(runs, [0], 'no job starts before the last outcome is stored')
  mayFinish.resolve()
  await drained()
  t.same(runs, [0, 1])
})

t.test('a `completed` listener closes the task: the next job is given back without an attempt', async t => {
  const { task, queue, ids, runs } = await backlog(t, 2)
  const closed = Promise.withResolvers<void>()
  task.on('completed', () => closed.resolve(task.close())).start()
  await closed.promise
  t.same(runs, [0])
  t.match(await queue.peek(ids[1]!), { state: 'ready', attempts: 0 })
})

t.test('a handler hangs after its timeout: no job is claimed until it returns', async t => {
  const hang = Promise.withResolvers<void>()
  const options = { handler: () => hang.promise, timeout: '10ms', retries: 0, onError: () => {} }
  const { task, queue, topic } = await backlog(t, 0, options)
  const ids = await task.putBatch([0, 1].map(value => ({ value, ttr: '1s' })))
  task.start()
  await until(async () => (await queue.stats(topic)).buried === 1)
  t.match(await queue.peek(ids[1]!), { state: 'ready', attempts: 0 })
  hang.resolve()
})

t.test('a lone worker retries a job at once, before the next one', async t => {
  const runs: number[] = []
  const handler = (value: number): void => {
    if (runs.push(value) === 2) throw new Error('once')
  }
  const { task, drained } = await backlog(t, 3, { handler, backOff: 0, onError: () => {} })
  task.start()
  await drained()
  t.same(runs, [0, 1, 1, 2])
})

t.test('a `completed` listener pauses the tube: the next job does not start', async t => {
  const { task, queue, topic, ids, runs } = await backlog(t, 3)
  const paused = Promise.withResolvers<void>()
  task.on('completed', () => paused.resolve(queue.pause(topic))).start()
  await paused.promise
  await until(async () => (await queue.stats(topic)).reserved === 0)
  t.same(runs, [0])
  t.match(await queue.peek(ids[1]!), { state: 'ready', attempts: 0 })
})

t.test('a `completed` listener cancels the next job: it does not start', async t => {
  const { task, queue, ids, runs, drained } = await backlog(t, 3)
  task.on('completed', ({ value }) => value === 0 && queue.cancel(ids[1]!)).start()
  await drained()
  t.same(runs, [0, 2])
})

t.test('with `crashRetries: 0`, no job is reserved while a listener runs', async t => {
  const { task, requests, drained } = await backlog(t, 2, { crashRetries: 0 })
  task.start()
  await drained()
  t.same(requests.filter(name => name !== 'jobWait').slice(0, 4), [
    'jobReserve',
    'jobFinish',
    'jobReserve',
    'jobFinish'
  ])
})
