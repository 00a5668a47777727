/** The client of the job queue, before brokers that run. */
import t, { type Test } from 'tap'
import { parseAddress } from '../../../src/base/address.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { JobClient, type JobToFinish, type NewJob } from '../../../src/client/jobs/job-client.ts'
import type { Broker } from '../../../src/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { serveApis, serveJobs } from '../kit.ts'

interface Opened {
  readonly cluster: Cluster
  readonly jobs: JobClient
}

function open (t: Test, ...brokers: readonly Broker[]): Opened {
  const cluster = new Cluster({
    brokers: brokers.map(({ address }) => parseAddress(address)!),
    timeoutMs: 60_000,
    responseTimeoutMs: 10_000
  })
  t.teardown(() => cluster.close())
  return { cluster, jobs: new JobClient(cluster) }
}

const newJob = (tube: string, more: Partial<NewJob> = {}): NewJob => ({
  tube,
  body: Buffer.from(`of ${tube}`),
  priority: 1024,
  delayMs: 0,
  ttrMs: 3_600_000,
  ...more
})
const deleted = (id: number, token: number): JobToFinish => ({ id, token, to: 'deleted' })

t.test('large bodies arrive intact while the broker reuses their memory, from its cache and from its log', async t => {
  const broker = await openBroker(t)
  const [{ jobs }, { jobs: worker }] = [open(t, broker), open(t, broker)]
  const bodyOf = (priority: number): Buffer => Buffer.alloc([100_000, 20_000, 5000, 300_000][priority % 4]!, priority)
  // The first 200 exceed the cache of 16 MiB.
  const [backlog, count] = [200, 256]
  const put = async (from: number, to: number): Promise<void> => {
    for (let priority = from; priority < to; priority++) {
      await jobs.put([newJob('a', { priority, body: bodyOf(priority) })])
    }
  }
  const intact: boolean[] = []
  let tokens = 0
  const work = async (): Promise<void> => {
    while (intact.length < count) {
      const token = ++tokens
      const claimed = await worker.reserve(['a'], { token, limit: 3 })
      intact.push(...claimed.map(({ body, priority }) => bodyOf(priority).equals(body)))
      if (claimed.length > 0) await worker.finish(claimed.map(({ id }) => deleted(id, token)))
    }
  }
  await put(0, backlog)
  await Promise.all([put(backlog, count), work(), work(), work()])
  t.same(intact, Array(count).fill(true))
})

t.test('jobs are put, seen, reserved and finished', async t => {
  const { jobs } = open(t, await openBroker(t))
  t.same(await jobs.tubes(), [], 'nobody has used the queue yet')
  t.match(await jobs.put([newJob('a'), newJob('a', { priority: 1 }), newJob('b', { delayMs: 60_000 })]), [
    { id: 1 },
    { id: 2 },
    { id: 3 }
  ])
  t.match(await jobs.find(2), { id: 2, tube: 'a', state: 'ready', priority: 1, body: Buffer.from('of a') })
  t.match(await jobs.first('b', 'delayed', 1), [{ id: 3 }])
  t.match(await jobs.first('a', 'ready', 9), [{ id: 2, state: 'ready' }, { id: 1, body: Buffer.from('of a') }])
  t.equal(await jobs.find(9), undefined)
  t.match(await jobs.reserve(['a', 'b'], { token: 7, limit: 5 }), [
    { id: 2, attempts: 1, ttrMs: 3_600_000 },
    { id: 1, body: Buffer.from('of a') }
  ])
  t.same(await jobs.reserve(['a', 'b'], { token: 8 }), [])
  t.match(await jobs.reserveOne(3, 9), { id: 3, tube: 'b' })
  t.equal(await jobs.reserveOne(1, 10), undefined, 'somebody has it')
  t.match(
    await jobs.finish([deleted(2, 7), { id: 1, token: 7, to: 'buried', priority: 5 }, deleted(3, 8), {
      id: 3,
      token: 9,
      to: 'extended'
    }]),
    [{ isDone: true, isRepeated: false }, { isDone: true }, { isDone: false }, { isDone: true }]
  )
  t.match(await jobs.finish([deleted(2, 7)]), [{ isDone: true, isRepeated: true }])
  t.match(await jobs.tubes('a'), [{ name: 'a', buried: 1, ready: 0 }])
  t.equal((await jobs.kick('a', 10)).kicked, 1)
  t.match(await jobs.find(1), { state: 'ready', priority: 5 })
  t.equal(await jobs.pause('a', 60_000), true)
  t.same(await jobs.reserve(['a'], { token: 11 }), [])
  t.equal(await jobs.pause('nowhere', 1000), false)
})

t.test('of jobs with the same id of their own there is one', async t => {
  const { jobs } = open(t, await openBroker(t))
  t.same(await jobs.put([newJob('a', { uniqueId: 'x' }), newJob('a')]), [
    { id: 1, isNew: true },
    { id: 2, isNew: true }
  ])
  t.same(
    await jobs.put([newJob('a', { uniqueId: 'y' }), newJob('a', { uniqueId: 'x' }), newJob('b', { uniqueId: 'x' })]),
    [{ id: 3, isNew: true }, { id: 1, isNew: false }, { id: 4, isNew: true }]
  )
})

t.test('a request that waits gets a job as soon as it is put, and holds up nobody', async t => {
  const { jobs } = open(t, await openBroker(t))
  const waiting = [1, 2, 3].map(async token => await jobs.reserve(['a'], { token, waitMs: 3_600_000 }))
  await until(async () => (await jobs.tubes('a'))[0]?.waiting === 3)
  await jobs.put([newJob('a'), newJob('a'), newJob('a')])
  t.same((await Promise.all(waiting)).map(([job]) => job!.id).sort(), [1, 2, 3])
})

t.test('so many requests may wait, and no more; their connections are used again', async t => {
  const broker = await openBroker(t)
  const { jobs } = open(t, broker)
  for (let round = 1; round <= 2; round++) {
    const ending = new AbortController()
    const waiting = Array.from(
      { length: 1000 },
      async (_, index) =>
        await jobs.reserve(['a'], { token: 1000 * round + index, waitMs: 3_600_000, signal: ending.signal })
    )
    await t.rejects(jobs.reserve(['a'], { token: 1, waitMs: 1 }), { code: 'TOO_MANY_WAITING', canRetry: true })
    await until(async () => (await jobs.tubes('a'))[0]?.waiting === 1000)
    t.match(await (await fetch(`http://${broker.address}/metrics`)).text(), /^ringmq_connections\S* 100[1-3]$/m)
    ending.abort()
    t.same((await Promise.all(waiting)).flat(), [])
  }
})

t.test('a wait is ended by its signal, or by the end of the client: jobs go to others', async t => {
  const broker = await openBroker(t)
  const { jobs } = open(t, broker)
  const leaving = open(t, broker)
  const ending = new AbortController()
  const ended = jobs.reserve(['a'], { token: 1, waitMs: 3_600_000, signal: ending.signal })
  const left = leaving.jobs.reserve(['a'], { token: 2, waitMs: 3_600_000 }).catch(error => error)
  await until(async () => (await jobs.tubes('a'))[0]?.waiting === 2)
  ending.abort()
  t.same(await ended, [])
  leaving.cluster.close()
  t.match(await left, { code: 'CLOSED' })
  await until(async () => (await jobs.tubes('a')).length === 0)
  await jobs.put([newJob('a')])
  t.match(await jobs.reserve(['a'], { token: 3 }), [{ id: 1, attempts: 1 }])
  t.same(
    await jobs.reserve(['a'], { token: 4, waitMs: 3_600_000, signal: AbortSignal.abort() }),
    [],
    'it need not begin'
  )
})

t.test('after a lost response, a put and a finish are sent again', async t => {
  const requested: string[] = []
  const address = await serveJobs(t, api => {
    requested.push(api)
    if (requested.filter(other => other === api).length === 1) return 'end'
    return api === 'jobPut' ? { errorCode: 0, ids: [1] } : { errorCode: 0, jobs: [{ isDone: true, isRepeated: true }] }
  })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const jobs = new JobClient(cluster)
  t.same(await jobs.put([newJob('a')]), [{ id: 1, isNew: true }])
  t.match(await jobs.finish([deleted(1, 1)]), [{ isDone: true, isRepeated: false }], 'it did so itself')
  t.equal(requested.filter(api => api === 'jobFinish').length, 2)
})

t.test('a broker without a job queue is named', async t => {
  const address = await serveApis(t, api =>
    api === 'metadata'
      ? { brokers: [{ nodeId: 1, ...address }], controllerId: 1, topics: [] }
      : api === 'apiVersions'
      ? { errorCode: 0, apiKeys: [] }
      : 'end', { scriptsVersions: true })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  await t.rejects(new JobClient(cluster).tubes(), {
    code: 'UNSUPPORTED_VERSION',
    message: /has no job queue: it is not RingMQ$/
  })
})

t.test('a cluster whose brokers cannot have the queue made says why', async t => {
  const address = await serveApis(t, api =>
    api === 'metadata'
      ? {
        brokers: [{ nodeId: 1, ...address }],
        controllerId: 1,
        topics: [{ errorCode: 3, name: '__jobs', partitions: [] }]
      }
      : { errorCode: 44, errorMessage: 'the cluster has too many partitions' })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  await t.rejects(new JobClient(cluster).tubes(), {
    code: 'POLICY_VIOLATION',
    message: 'the cluster has too many partitions'
  })
})

t.test('the leader of the jobs changes: workers wait on, and jobs are put through any broker', async t => {
  const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os' })
  const { jobs } = open(t, ...brokers.running.values())
  for (const index of [0, 1, 2]) {
    const waiting = jobs.reserve(['a'], { token: index + 1, waitMs: 3_600_000 })
    await until(async () => (await jobs.tubes('a'))[0]?.waiting === 1)
    await brokers.stop(index)
    await jobs.put([newJob('a', { uniqueId: 'x' })])
    const [job] = await waiting
    t.match(await jobs.finish([deleted(job!.id, index + 1)]), [{ isDone: true }])
    await brokers.start(index)
    await brokers.live()
  }
})
