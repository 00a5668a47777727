/** Results, flows and limits through brokers: the conformance tests, and what only the brokers have. */
import net from 'node:net'
import t from 'tap'
import { clusterAt } from '../../src/client/cluster/cluster-options.ts'
import { Cluster } from '../../src/client/cluster/cluster.ts'
import { timingOf } from '../../src/client/schedule-timing.ts'
import type { NewFlowJob } from '../../src/jobs/storage/storage-features.ts'
import { jobFind } from '../../src/protocol/apis/jobs.ts'
import { jobBounds } from '../../src/protocol/domain/job-bounds.ts'
import { Brokers } from '../support/brokers.ts'
import { openBroker } from '../broker/kit.ts'
import { LineClient } from '../net/beanstalk/line-client.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { openStorage, startBroker } from './broker-kit.ts'
import { allFeatures, featureConformance } from './features/conformance.ts'
import { end, hourMs, resultOf, take } from './features/kit.ts'
import { newJob } from './kit.ts'

featureConformance(t, startBroker, allFeatures)

const forEver = (): AbortSignal => new AbortController().signal
const kept = newJob('a', { keepMs: hourMs, ttrMs: hourMs })
const flowOf = (children: number): NewFlowJob[] => [
  ...Array.from({ length: children }, () => ({ ...newJob('child'), parent: children })),
  newJob('parent', { keepMs: hourMs })
]

t.test('many waits share one connection, and hold up no other call', async t => {
  const broker = await openBroker(t)
  const storage = await openStorage(t, broker.address)
  // One request takes 10,000 ids.
  const ids = [...await storage.put(Array(10_000).fill(kept)), ...await storage.put([newJob('b', { keepMs: hourMs })])]
  const waits = ids.map(id => storage.status(id, forEver()))
  const leaving = new AbortController()
  const left = storage.status(1, leaving.signal)
  await end(storage, (await take(storage, 'b'))[0], resultOf('last'))
  t.strictSame(await waits.at(-1), { state: 'done', result: Buffer.from('last') })
  t.match(await (await fetch(`http://${broker.address}/metrics`)).text(), /^ringmq_connections\S* [2-4]$/m)

  leaving.abort()
  t.strictSame(await left, { state: 'pending' })
  t.strictSame(await storage.status(99_999, forEver()), { state: 'unknown' }, 'an id joins a wait that is in flight')
  const jobs = await take(storage, 'a', 100)
  await Promise.all(jobs.map(job => end(storage, job, resultOf(`of ${job.id}`))))
  const results = (await Promise.all(waits.slice(0, 100))).map(({ result }) => String(result))
  t.same(results, ids.slice(0, 100).map(id => `of ${id}`))

  const closed = Promise.allSettled(waits.slice(100, -1))
  await storage.close()
  t.ok((await closed).every(wait => wait.status === 'rejected' && wait.reason.code === 'CLOSED'))
})

t.test('results that exceed one response all arrive', async t => {
  const storage = await openStorage(t, (await openBroker(t)).address)
  const parents = [await storage.putFlow(flowOf(20), 'fail'), await storage.putFlow(flowOf(20), 'fail')]
  const jobs = await take(storage, 'child', 40)
  await Promise.all(jobs.map(job => end(storage, job, { to: 'deleted', result: Buffer.alloc(65_536, job.id) })))
  const ids = jobs.map(({ id }) => id)
  const marks = (statuses: Array<{ result?: Buffer | undefined }>) => statuses.map(({ result }) => result?.[65_535])
  const children = await Promise.all([parents[0]!, 99_999, parents[1]!].map(id => storage.children(id)))
  t.same(children.map(marks), [ids.slice(0, 20), [], ids.slice(20)])
  t.same(marks(await Promise.all(ids.map(id => storage.status(id)))), ids)
  t.same(marks(await Promise.all(ids.map(id => storage.status(id, forEver())))), ids)
})

t.test('a wait outlasts a change of the leader, which takes progress anew', async t => {
  const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os' })
  const storage = await openStorage(t, [...brokers.running.values()].map(({ address }) => address))
  const [id] = await storage.put([kept]) as [number]
  const [job] = await take(storage, 'a')
  const waiting = storage.status(id, forEver())
  await storage.extend(job!, job!.token, Buffer.from('half'))
  // One of the three leads the queue.
  for (let index = 0; (await storage.status(id)).progress !== undefined; index++) {
    await brokers.stop(index)
    await brokers.start(index)
    await brokers.live()
  }
  await storage.extend(job!, job!.token, Buffer.from('most'))
  t.strictSame(await storage.status(id), { state: 'pending', progress: Buffer.from('most') })
  await end(storage, job, resultOf('all'))
  t.strictSame(await waiting, { state: 'done', result: Buffer.from('all') })
})

t.test('older clients see a blocked job as delayed and no done job, and a late delete completes', async t => {
  const jobsPort = await freePort()
  const broker = await openBroker(t, { jobsPort })
  const storage = await openStorage(t, broker.address)
  const client = new LineClient(net.connect(jobsPort, '127.0.0.1'))
  t.teardown(() => client.socket.destroy())
  const cluster = new Cluster(clusterAt({ brokers: broker.address }))
  t.teardown(() => cluster.close())
  const foundStates = async (id: number): Promise<unknown[]> =>
    (await (await cluster.any()).request(jobFind, 0, { id })).jobs.map(({ state }) => state)
  const parent = await storage.putFlow([{ ...newJob('child', { ttrMs: 1 }), parent: 1 }, newJob('parent')], 'fail')
  const child = parent - 1
  t.match(await client.ask(`stats-job ${parent}`), /^state: delayed$/m)
  t.same(await foundStates(parent), ['delayed'])
  t.match(await client.ask('stats-tube parent'), /^current-jobs-ready: 0\n.*\ncurrent-jobs-delayed: 1$/m)
  for (const command of ['reserve-job', 'kick-job']) t.match(await client.ask(`${command} ${parent}`), /^NOT_FOUND/)

  t.match(await client.ask(`reserve-job ${child}`), /^RESERVED/)
  await until(async () => (await storage.find(child))?.state === 'ready', 'the time to run has expired')
  t.match(await client.ask(`delete ${child}`), /^DELETED/)
  t.match(await storage.children(parent), [{ id: child, state: 'done' }])
  for (const command of ['peek', 'stats-job', 'delete']) t.match(await client.ask(`${command} ${child}`), /^NOT_FOUND/)
  t.match(await client.ask(`stats-job ${parent}`), /^state: ready$/m)
  t.same(await foundStates(child), [])
})

t.test('a beanstalkd worker that reconnects and deletes its job continues the flow', async t => {
  const jobsPort = await freePort()
  const storage = await openStorage(t, (await openBroker(t, { jobsPort })).address)
  const [first, second] = [0, 1].map(() => new LineClient(net.connect(jobsPort, '127.0.0.1')))
  t.teardown(() => second!.socket.destroy())
  const parent = await storage.putFlow(flowOf(1), 'fail')
  await first!.ask(`reserve-job ${parent - 1}`)
  first!.socket.destroy()
  await until(async () => (await storage.find(parent - 1))?.state === 'ready', 'the worker is lost')
  t.match(await second!.ask(`delete ${parent - 1}`), /^DELETED/)
  t.match(await storage.find(parent), { state: 'ready' })
})

t.test("a job's own retries come back with its claim, also from a flow and a schedule", async t => {
  const storage = await openStorage(t, (await openBroker(t)).address)
  const own = { retries: 0, backOffMs: 2 ** 33 }
  await storage.put([newJob('a', own), newJob('a')])
  await storage.putFlow([{ ...newJob('a', { retries: 7 }), parent: 1 }, newJob('b')], 'fail')
  const timing = timingOf({ every: '1d' }, 'jobs')
  const flow = { descendants: [{ ...newJob('a', { backOffMs: 0 }), parent: 1 }], onChildFailure: 'fail' } as const
  await storage.setSchedule({ name: 'single', job: newJob('a', own), timing })
  await storage.setSchedule({ name: 'flow', job: newJob('b'), flow, timing })
  for (const name of ['single', 'flow']) await storage.triggerSchedule(name)
  t.strictSame(
    (await take(storage, 'a', 9)).map(({ retries, backOffMs }) => [retries, backOffMs]),
    [[0, 2 ** 33], [undefined, undefined], [7, undefined], [0, 2 ** 33], [undefined, 0]]
  )
  t.hasStrict((await storage.findSchedule('single'))!.job, own)
  t.notOk('retries' in (await storage.findSchedule('flow'))!.job)
})

t.test('a batch of 24 MiB in two tubes is stored whole, or not at all', async t => {
  const storage = await openStorage(t, (await openBroker(t)).address)
  const body = Buffer.alloc(jobBounds.flowBytesMax / 4)
  const batch = ['a', 'a', 'b', 'b'].map(topic => newJob(topic, { body }))
  await storage.put([newJob('b', { uniqueId: 'used' })])
  const other = { ...batch[3]!, uniqueId: 'used', mustMatch: true }
  await t.rejects(storage.put(batch.with(3, other)), { code: 'IDEMPOTENCY_KEY_USED' })
  t.same([...await storage.counts()].map(([topic, { ready }]) => [topic, ready]), [['b', 1]])
  t.same(await storage.put(batch), [2, 3, 4, 5])
})

t.test('the metrics count attempts by outcome, and failed jobs with the buried ones', async t => {
  const broker = await openBroker(t)
  const storage = await openStorage(t, broker.address)
  const ids = await storage.put([kept, kept, kept, kept])
  const [done, buried, retried] = await take(storage, 'a', 3)
  await end(storage, done, resultOf('ok'))
  await end(storage, buried, { to: 'buried' })
  await end(storage, retried, { to: 'ready', delayMs: hourMs })
  await storage.cancel(ids[3]!)
  const lines = (await (await fetch(`http://${broker.address}/metrics`)).text()).split('\n')
  const expected = [
    ...['failed', 'done', 'cancelled', 'completed_total', 'cancelled_total'].map(name => `${name}{tube="a"} 1`),
    ...['completed', 'retried', 'failed'].map(outcome => `attempts_total{tube="a",outcome="${outcome}"} 1`),
    'attempts_total{tube="a",outcome="cancelled"} 0',
    'wait_seconds_bucket{tube="a",le="+Inf"} 3',
    'run_seconds_count{tube="a"} 3'
  ]
  t.same(expected.filter(line => !lines.includes(`ringmq_tube_${line}`)), [])
})
