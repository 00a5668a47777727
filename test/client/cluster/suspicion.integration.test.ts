/** A silent connection may be dead or only slow. The cases wait side by side, each with a network of its own. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { standInFor } from '../../../src/client/cluster/stand-ins.ts'
import { RingMQ } from '../../../src/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { SlowDisk } from '../../system/cluster/disks.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { callsIn, openSite, prepare, troubles } from '../../trials/late-network/calls.ts'
import { SlowLink } from '../../trials/late-network/slow-link.ts'
import { securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { serve, serveApis, topicId } from '../kit.ts'
import { openProxiedBroker } from '../outage-kit.ts'
import { valuesIn } from '../transaction-kit.ts'

/**
 * The default. The client measures round trips, and under a shorter timeout the pauses of a busy machine look like a
 * slow link or a frozen broker, or hide a slow link.
 */
const timeoutMs = 30_000
/** Longer than a dead connection is kept, and too long for a retry after that. */
const lateMs = 0.65 * timeoutMs
/** Separates events that must keep their order. */
const stepMs = timeoutMs / 16
const site = await openSite(t)
const folder = await securityFolder(t)
let clientCount = 0

/** Returns a client whose connection is open, and a topic with the message `first`. */
async function open (t: Test) {
  const topic = `client-${++clientCount}`
  const gateway = site.networkOf(topic)
  const link = await SlowLink.open(t, gateway.targetPort)
  gateway.targetPort = link.port
  const client = new RingMQ({ brokers: site.address, clientId: topic, timeout: timeoutMs })
  t.teardown(async () => await client.close({ timeout: 0 }))
  await site.observer.admin().createTopic({ name: topic, partitions: 1 })
  const send = (value: string, acks: 'all' | 'leader' = 'all') => client.producer({ acks }).send({ topic, value })
  await send('first')
  const delaySends = (): unknown => (link.lateMs = key => key === apis.produce.key ? lateMs : 0)
  return { client, topic, gateway, link, send, delaySends, stored: () => valuesIn(site.address, topic) }
}

t.jobs = 20

for (const title of ['one kind of response takes 65% of the timeout', 'the transfer takes 70% of the timeout']) {
  t.test(`the first call of a client succeeds once if ${title}`, async t => {
    const trouble = troubles[title]!
    const prepared = await Promise.all(
      callsIn(trouble).map(async ([name, call]) => ({
        name,
        run: await prepare(t, site, { Sdk: RingMQ, timeoutMs, trouble, call })
      }))
    )
    await Promise.all(prepared.map(async ({ name, run }) => {
      const { error, uploadedBytes } = await run()
      t.equal(error, undefined, name)
      t.ok(uploadedBytes < 700_000, 'nothing is uploaded twice')
    }))
  })
}

t.test('a large batch leaves a dead connection', async t => {
  const { gateway, send, stored } = await open(t)
  gateway.forget('drop')
  await send('x'.repeat(100_000))
  t.equal((await stored()).length, 2)
})

t.test('both connections respond late: batches are stored once and in order, and the second one is closed', async t => {
  const { gateway, link, send, delaySends, stored } = await open(t)
  const { accepted } = gateway
  delaySends()
  await Promise.all([send('a'), sleep(lateMs - 2 * stepMs).then(() => (link.lateMs = () => 0) && send('b'))])
  t.same(await stored(), ['first', 'a', 'b'])
  t.ok(gateway.accepted > accepted)
  await until(() => link.count === 1)
})

t.test('the first connection responds late with an error, which the caller gets', async t => {
  const { client, link } = await open(t)
  link.lateMs = key => key === apis.incrementalAlterConfigs.key ? lateMs : 0
  await t.rejects(client.admin().alterTopic('missing', { 'retention.ms': '1d' }), {
    code: 'UNKNOWN_TOPIC_OR_PARTITION'
  })
})

t.test('a stand-in that arrives after a newer commit does not move the offset back', async t => {
  const { client, gateway, link, send, topic } = await open(t)
  await send('second')
  const reset = (to: 'earliest' | 'latest') => client.admin().resetOffsets(topic, { topic, to })
  const held = Promise.withResolvers<void>()
  let commits = 0
  link.lateMs = key => key === apis.offsetCommit.key && ++commits === 1 ? lateMs : 0
  link.holdRequest = () => commits === 2 ? (commits++, held.promise) : undefined
  const { accepted } = gateway
  await reset('earliest')
  t.ok(gateway.accepted > accepted)
  await reset('latest')
  held.resolve()
  await until(() => link.count === 1)
  t.match((await site.observer.admin().getGroupInfo(topic))!.offsets, [{ offset: 2 }])
})

t.test('a read of the status of the cluster is repeated after its connection was given up', async t => {
  const { client, link } = await open(t)
  let reads = 0
  link.lateMs = key => key === apis.clusterStatus.key && reads++ === 0 ? lateMs : 0
  t.equal(await client.admin().cancelRebalance(), 0)
})

t.test('a slow disk does not cut off the writes that a retry would begin anew', async t => {
  const dataDir = await temporaryFolder(t)
  const disk = new SlowDisk(join(await temporaryFolder(t), 'control'), dataDir)
  const broker = await BrokerProcess.start({ dataDir, env: disk.env, flags: ['--threads', '1', '--jobs-port', '0'] })
  const patient = new RingMQ({ brokers: broker.address, timeout: '2m' })
  const client = new RingMQ({ brokers: broker.address, timeout: timeoutMs })
  const offsets = [{ topic: 'orders', partition: 0, offset: 0 }]
  const setSlow = async (isSlow: boolean): Promise<void> => {
    if (isSlow) disk.slow(0.45 * timeoutMs)
    else disk.heal()
    await sleep(300)
  }
  try {
    await patient.admin().createTopic({ name: 'orders', partitions: 1 })
    await patient.producer().transaction(tx => tx.sendOffsets('billing', offsets))
    await setSlow(true)
    await t.resolves(
      client.producer().transaction(async tx => {
        await setSlow(false)
        await tx.sendOffsets('billing', offsets)
        await setSlow(true)
        await tx.sendOffsets('billing', offsets)
        await setSlow(false)
      })
    )
  } finally {
    await Promise.all([patient, client].map(each => each.close({ timeout: 0 })))
    await broker.kill()
  }
})

t.test('a connection that seems dead still serves a call that cannot be repeated, while others move on', async t => {
  const { gateway, link, send, stored } = await open(t)
  await send('second', 'leader')
  gateway.delay('responses', lateMs)
  const once = send('once', 'leader')
  await sleep(2 * stepMs)
  gateway.recover()
  await Promise.all([once, send('repeated')])
  t.same(await stored(), ['first', 'second', 'once', 'repeated'])
  await until(() => link.count === 1, 'it is closed after its last response')
})

t.test('close() ends the second connection too', async t => {
  const { client, link, send, delaySends } = await open(t)
  delaySends()
  const failed = t.rejects(send('a'), { code: 'OUTCOME_UNKNOWN' })
  await until(() => link.count > 1)
  await client.close({ timeout: 0 })
  await failed
  await until(() => link.count === 0)
})

t.test('close() ends a connection that was given up, and that a call still waits for', async t => {
  const { client, gateway, send } = await open(t)
  await send('second', 'leader')
  gateway.forget('drop')
  const once = send('once', 'leader').catch(error => error)
  await send('repeated')
  await client.close({ timeout: 0 })
  t.not(await once.then(({ cause }) => cause?.code), 'TIMEOUT')
})

t.test('while nothing responds, few connections are opened, and none outlasts the call', async t => {
  const { gateway, link, send } = await open(t)
  const { accepted } = gateway
  gateway.goSilent()
  await t.rejects(send('a'), { code: 'OUTCOME_UNKNOWN' })
  t.ok(gateway.accepted - accepted <= 6, 'three tests before the limit, one at it, and one for each further silence')
  await until(() => link.count === 0)
})

t.test('requests that keep coming do not put off the end of a silent connection', async t => {
  const connection = new Connection(await serve(t, socket => socket.resume()), { silenceMs: 200, patienceMs: 1000 })
  const ask = (): Promise<unknown> => connection.request(apis.apiVersions, 0, {})
  const asking = setInterval(() => ask().catch(() => {}), 5)
  await t.rejects(ask(), { code: 'TIMEOUT' })
  clearInterval(asking)
})

t.test('a slow TLS handshake and a slow source of passwords each get the whole timeout', async t => {
  // The broker allows ten seconds for a login.
  const [timeoutMs, lateMs] = [8000, 5200]
  const { proxy } = await openProxiedBroker(t, folder.brokerOptions())
  const { tls, sasl } = folder.login()
  const listTopics = async (options: object): Promise<void> => {
    const client = new RingMQ({ brokers: proxy.address, timeout: timeoutMs, tls, sasl, ...options })
    t.teardown(async () => await client.close({ timeout: 0 }))
    t.same(await client.admin().listTopics(), [])
  }
  proxy.delay('responses', lateMs)
  await Promise.all([
    listTopics({}),
    sleep(lateMs - 500).then(() => proxy.recover()),
    sleep(lateMs - 500).then(() =>
      listTopics({ sasl: { ...sasl, password: () => sleep(lateMs - 1500, sasl.password) } })
    )
  ])
})

t.test('over TLS, a send and a put that need 60% of the timeout are uploaded once', async t => {
  const { tls, sasl } = folder.login()
  const value = 'x'.repeat(300_000)
  const calls = [
    (client: RingMQ, text: string) => client.producer().send({ topic: 'readings', value: text }),
    (client: RingMQ, text: string) => client.jobs().put('readings', text)
  ]
  await Promise.all(calls.map(async call => {
    const { proxy } = await openProxiedBroker(t, folder.brokerOptions())
    const client = new RingMQ({ brokers: proxy.address, timeout: timeoutMs, tls, sasl })
    t.teardown(async () => await client.close({ timeout: 0 }))
    await call(client, 'first')
    proxy.uploadBytesPerMs = value.length / (0.6 * timeoutMs)
    await call(client, value)
    t.ok(proxy.requestBytes < 1.5 * value.length)
  }))
})

t.test('a late broker is left only if it responds to nothing, and another one leads its partitions', async t => {
  const ask = async (leaderId: number, isLateFor = /./): Promise<unknown> => {
    let isLate = false
    const addresses: Array<{ host: string, port: number }> = await Promise.all(
      [1, 2].map(id =>
        serveApis(t, async (api, { topics: asked }) => {
          const partitions = [{ errorCode: 0, index: 0, leaderId, replicaNodes: [1, 2], isrNodes: [] }]
          const brokers = addresses.map((address, i) => ({ nodeId: i + 1, ...address }))
          const topics = asked === null ? [{ errorCode: 0, name: 'orders', topicId, partitions }] : []
          const isFrozen = leaderId === 2 && isLateFor.test('apiVersions')
          if (isLate && id === 1 && isLateFor.test(api)) await (isFrozen ? new Promise(() => {}) : sleep(lateMs))
          return { errorCode: 0, brokers, topics, apiKeys: [] }
        }, { scriptsVersions: true })
      )
    )
    // Longer than the test may take, so that no timeout can rescue it.
    const limits = { timeoutMs: 700_000, patienceMs: 700_000, responseTimeoutMs: timeoutMs / 3 }
    const cluster = new Cluster({ brokers: addresses.slice(1), ...limits })
    t.teardown(() => cluster.close())
    await cluster.brokers()
    isLate = true
    const request = { groupId: 'g', generationId: 1, memberId: 'm' }
    return await (await cluster.to(1)).request(apis.heartbeat, 4, request).then(() => 'responded', error => error.code)
  }
  t.same(await Promise.all([ask(1), ask(2), ask(2, /heartbeat/)]), ['responded', 'TIMEOUT', 'responded'])
})

t.test('of the requests that stand in for themselves, only those that can be repeated at any time write', async t => {
  const unchanged = Object.values(apis).filter(api => {
    const standIn = standInFor({ api, version: 0, request: {} })
    return standIn !== undefined && Object.keys(standIn.request).length === 0
  })
  const reads = /describe|list|status|state|find|fetch|query|explain|metadata|versions|children/i
  t.same(unchanged.map(({ name }) => name).filter(name => !reads.test(name)).sort(), [
    'heartbeat',
    'noteBackup',
    'orderedSlots'
  ])
})
