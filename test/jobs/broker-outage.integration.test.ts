/** BrokerStorage when its broker goes away or silent, and when it is closed with calls in flight. */
import t, { type Test } from 'tap'
import { clusterAt } from '../../src/client/cluster/cluster-options.ts'
import { Cluster } from '../../src/client/cluster/cluster.ts'
import { BrokerStorage, storageOn } from '../../src/jobs/broker/broker-storage.ts'
import { JobQueue } from '../../src/jobs/job-queue.ts'
import { openProxiedBroker } from '../client/outage-kit.ts'
import type { OutageProxy } from '../support/outage-proxy.ts'
import { until } from '../support/until.ts'

const job = { topic: 'a', body: Buffer.from('x'), priority: 0, delayMs: 0, ttrMs: 600_000 }
const never = new AbortController().signal

/** The timeout is beyond that of the test, so no call here ends by it. */
async function start (t: Test): Promise<{ storage: BrokerStorage, proxy: OutageProxy }> {
  const { proxy } = await openProxiedBroker(t)
  const storage = new BrokerStorage({ brokers: proxy.address, timeout: 3_600_000 })
  t.teardown(async () => await storage.close())
  await storage.open()
  return { storage, proxy }
}

t.test('a claim whose response is lost gets the same job after the outage, at no cost', async t => {
  const { storage, proxy } = await start(t)
  await storage.put([job, { ...job, topic: 'warm' }])
  // On a new connection, the lost response would be that of the Metadata request.
  await storage.claim(['warm'], 1, 'other', never)
  proxy.dropResponses()
  const { requestBytes } = proxy
  const claiming = storage.claim(['a'], 1, 'token', never)
  await until(() => proxy.requestBytes > requestBytes)
  proxy.goAway()
  const { accepted } = proxy
  await until(() => proxy.accepted > accepted + 1)
  proxy.recover()
  t.match(await claiming, [{ id: 1, attempts: 1, crashes: 0 }])
})

t.test('an aborted claim and close() end while the broker is silent', async t => {
  const { storage, proxy } = await start(t)
  proxy.goSilent()
  const waiting = new AbortController()
  const { requestBytes } = proxy
  const claiming = storage.claim(['a'], 1, 'token', waiting.signal)
  await until(() => proxy.requestBytes > requestBytes)
  waiting.abort()
  t.same(await claiming, [])
  await Promise.all([t.rejects(storage.put([job]), { code: 'CLOSED' }), storage.close(), storage.close()])
})

t.test('a reserve whose timeout ends in an outage does not report an empty queue', async t => {
  const { storage, proxy } = await start(t)
  await using queue = await new JobQueue({ storage }).start()
  await queue.putBatch([{ topic: 'a', body: '' }, { topic: 'b', body: '' }])
  const claim = storage.claim.bind(storage)
  // The outage outlasts the waiting claim.
  storage.claim = async (topics, count, token, waiting) => {
    if (topics.includes('b') && waiting === undefined) proxy.recover()
    return await claim(topics, count, token, waiting)
  }
  proxy.goAway()
  const jobs = await Promise.all([queue.reserve('a', { timeout: 0 }), queue.reserve('b', { timeout: 1 })])
  t.match(jobs, [{ topic: 'a' }, { topic: 'b' }])
  await queue.deleteBatch(jobs.filter(job => job !== undefined))
  t.equal(await queue.reserve('a', { timeout: 1 }), undefined)
})

t.test('a port that stays silent at the start is suspected to be the wrong one', async t => {
  const { proxy } = await openProxiedBroker(t)
  proxy.goSilent()
  await t.rejects(new BrokerStorage({ brokers: proxy.address, timeout: 200 }).open(), { message: /the Kafka port/ })
})

t.test('close() finishes the calls before it, and fails waiting claims and later calls', async t => {
  const { storage } = await start(t)
  await storage.put([job])
  const [claimed] = await storage.claim(['a'], 1, 'token')
  const waiting = t.rejects(storage.claim(['b'], 1, 'other', never), { code: 'CLOSED' })
  const calls = Promise.all([storage.finish(claimed!, 'token', { to: 'deleted' }), storage.put([job])])
  await storage.close()
  t.same(await calls, [true, [2]])
  await waiting
  await t.rejects(storage.extend(claimed!, 'token'), { code: 'CLOSED' })
  await Promise.all([t.rejects(storage.open(), { code: 'CLOSED' }), storage.close()])
})

t.test('calls whose responses are lost take effect once, and return their first results', async t => {
  const { storage, proxy } = await start(t)
  await storage.put([job])
  const [held] = await storage.claim(['a'], 1, 'token')
  await storage.finish(held!, 'token', { to: 'deleted' })
  t.equal(await storage.cancel(1), 'unknown')
  proxy.dropResponses()
  const { requestBytes } = proxy
  const calls = Promise.all([
    storage.finish(held!, 'token', { to: 'deleted' }),
    storage.addFlow([{ ...job, parent: 1 }, { ...job, uniqueId: 'order' }], 'fail')
  ])
  await until(() => proxy.requestBytes > requestBytes)
  proxy.goAway()
  proxy.recover()
  t.same(await calls, [false, { id: 3, isNew: true }])
})

t.test('a storage on a lent cluster ends its own waits, and leaves the cluster open', async t => {
  const { proxy } = await openProxiedBroker(t)
  const cluster = new Cluster(clusterAt({ brokers: proxy.address }))
  t.teardown(() => cluster.close())
  const storage = storageOn(async () => cluster)
  await storage.open()
  await storage.put([job])
  const waits: Array<Promise<unknown>> = [storage.claim(['b'], 1, 'token', never), storage.status(1, never)]
  t.same(await storage.status(2, never), { state: 'unknown' })
  await Promise.all([...waits.map(wait => t.rejects(wait, { code: 'CLOSED' })), storage.close()])
  t.ok((await cluster.any()).isOpen)
})
