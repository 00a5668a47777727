/**
 * A cluster of the last release is upgraded and secured while a producer works: `migrate`, a user, `on`, then a new
 * certificate and a new cluster secret. No send fails, and every acknowledged message is stored once.
 */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:tls'
import t from 'tap'
import { securityLevel } from '../../src/base/versions.ts'
import { rotateSecret } from '../../src/cli/security/secret-rotation.ts'
import { RingMQ } from '../../src/index.ts'
import type { ClusterStatus } from '../../src/net/gateway/cluster-status.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { RawClient } from '../broker/raw-client.ts'
import { openRelease, withoutRelease } from '../compat/50de253/release.ts'
import { freePort } from '../ports.ts'
import { securityFolder } from '../security/kit.ts'
import { until } from '../until.ts'
import { Cluster } from './cluster.ts'
import { sleep } from './cluster-client.ts'
import { openNetwork } from './network.ts'

t.setTimeout(600_000)

const topic = 'orders'
const healthyMsMax = 120_000
const sendsMax = 20_000
const sendPauseMs = 30

const folder = await securityFolder(t)
const insidePorts = [await freePort(), await freePort(), await freePort()]
// Without the release, today's brokers with security off are the old ones.
const old = withoutRelease === false ? { root: openRelease().root } : {}
/** The mode of each broker's next process; an old broker has none. */
const modes = new Map<number, 'migrate' | 'on'>()
const cluster = await Cluster.start({
  network: await openNetwork('plain', 3),
  folder: await temporaryFolder(t),
  flags: ['--threads', '1', '--log-flush', 'os', '--jobs-port', '0', '--logging-level', 'info'],
  each: index =>
    !modes.has(index) ? old : {
      env: {
        RINGMQ_SECURITY: modes.get(index)!,
        RINGMQ_SECURITY_DIR: folder.paths.brokerDir,
        RINGMQ_LISTENERS: `[{name: inside, bind: "127.0.0.1:${insidePorts[index]}", tls: off, auth: none}]`
      }
    }
})
t.teardown(async () => await cluster.close())
const brokers = cluster.addresses
const anonymous = new RingMQ({ brokers })
const admin = new RingMQ({ brokers, ...folder.login() })
const app = new RingMQ({ brokers, ...folder.login('app', 'the password of app') })
await anonymous.admin().createTopic({ name: topic, partitions: 3, replicas: 3, config: { 'min.insync.replicas': '2' } })

const load = { client: anonymous, acknowledged: [] as string[], errors: [] as unknown[], isStopped: false }
const producing = (async () => {
  for (let count = 0; count < sendsMax && !load.isStopped; count++) {
    const value = String(count)
    await load.client.producer().send({ topic, partition: count % 3, value })
      .then(() => load.acknowledged.push(value), error => load.errors.push(error))
    await sleep(sendPauseMs)
  }
})()
t.teardown(async () => {
  load.isStopped = true
  await Promise.all([anonymous, admin, app].map(async client => await client.close()))
})

/** Waits until every partition has taken further messages. */
async function goesOn (): Promise<void> {
  const before = load.acknowledged.length
  await until(() => load.acknowledged.length >= before + 6 || load.errors.length > 0)
}

const statusOf = async (index: number): Promise<ClusterStatus> =>
  await folder.getJson(cluster.nodes[index]!, '/cluster/status') as ClusterStatus

async function restart (index: number, mode: 'migrate' | 'on'): Promise<void> {
  await cluster.stop(index)
  modes.set(index, mode)
  await cluster.start(index)
  if (mode === 'migrate') await cluster.isHealthy(topic, healthyMsMax)
  else {
    await cluster.eventually(
      'all replicas are in sync',
      healthyMsMax,
      async () =>
        (await Promise.all([0, 1, 2].map(statusOf))).every(status => status.underReplicated + status.leaderless === 0)
    )
  }
  await goesOn()
}

/** Returns the ports that a client of the first broker's second listener is told. */
async function portsInside (): Promise<number[]> {
  const client = await RawClient.connect(`127.0.0.1:${insidePorts[0]}`)
  const { brokers } = await client.call(metadata, 12, { topics: [] }).finally(() => client.close())
  return brokers.map(({ port }) => port).sort()
}

/** Changes security files, and waits until every broker has read them. */
async function reloading (change: () => void): Promise<void> {
  const counts = (): number[] => cluster.nodes.map(node => node.process!.errors.split('files were reloaded').length)
  const before = counts()
  change()
  await until(() => counts().every((count, index) => count > before[index]!))
  await goesOn()
}

t.test('migrate works beside brokers of the release', async t => {
  await goesOn()
  await restart(0, 'migrate')
  t.equal((await statusOf(0)).brokers.length, 3, 'the administrator logs in over TLS on the same port')
  await restart(1, 'migrate')
  if (withoutRelease === false) t.same(await portsInside(), [insidePorts[0]], 'the metadata has no listeners yet')
  await restart(2, 'migrate')
  await until(async () => (await statusOf(0)).featureLevel >= securityLevel)
  await until(async () => (await portsInside()).length === 3)
  t.same(await portsInside(), insidePorts.toSorted())
  t.same(load.errors, [])
})

t.test('the producer gets a user, and the brokers switch to on', async t => {
  await admin.admin().setUser('app', { password: 'the password of app' })
  await admin.admin().createAcls(
    (['Write', 'DescribeConfigs'] as const).map(operation => (
      { principal: 'User:app', operation, resourceType: 'Topic', resourceName: topic }
    ))
  )
  await cluster.eventually('every broker knows the user', healthyMsMax, async () => {
    for (const broker of brokers) {
      await using probe = new RingMQ({ brokers: broker, ...folder.login('app', 'the password of app') })
      await probe.admin().listTopics()
    }
    return true
  })
  load.client = app
  await goesOn()
  await anonymous.close()
  for (const index of [0, 1, 2]) await restart(index, 'on')
  t.same(await cluster.views([]), [], 'no broker serves plaintext clients')
  t.same(load.errors, [])
})

t.test('the certificate and the cluster secret change without a restart', async t => {
  const identity = await folder.serverCertificate()
  await reloading(() => folder.replaceBrokerCertificate(identity))
  for (const step of ['add', 'swap', 'remove'] as const) await reloading(() => rotateSecret(folder.paths, step))
  for (const { place } of cluster.nodes) {
    const socket = connect({ host: place.host, port: place.clientPort, ca: folder.ca })
    await once(socket, 'secureConnect')
    t.equal(socket.getPeerX509Certificate()!.fingerprint256, new X509Certificate(identity.cert).fingerprint256)
    socket.destroy()
  }
  // This process knows only the new secret.
  await restart(0, 'on')
  t.same(load.errors, [])
})

t.test('every acknowledged message is stored once', async t => {
  load.isStopped = true
  await producing
  // Offsets have gaps, so a last message marks the end of each partition.
  for (const partition of [0, 1, 2]) await app.producer().send({ topic, partition, value: 'end' })
  const stored: string[] = []
  let ends = 0
  for await (const { value } of admin.reader({ topic })) {
    if (String(value) !== 'end') stored.push(String(value))
    else if (++ends === 3) break
  }
  t.same(stored.toSorted(), load.acknowledged.toSorted())
})
