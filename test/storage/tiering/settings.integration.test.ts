/** Real brokers accept or refuse tiered topics and their stores, and clear the archives that have ended. */
import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { shownSettings } from '../../../src/config/shown-settings.ts'
import * as sdk from '../../../src/index.ts'
import { openBroker, openClient, temporaryFolder } from '../../broker/kit.ts'
import { append, batchOf, createTopic, messagesOf, offsetAt } from '../../broker/requests.ts'
import { runHere } from '../../cli/in-process.ts'
import { freePort } from '../../support/ports.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { objectsIn, tiered } from './kit.ts'

const create = 'topic create events --set remote.storage.enable=true'
const run = async (t: Test, { address }: sdk.Broker, line: string) =>
  await runHere(t, [...line.split(' '), '--broker', address])

async function start (t: Test, options: sdk.BrokerOptions): Promise<sdk.Broker> {
  const usual = { port: 0, threads: 1, loggingLevel: 'fatal', archiveGraceMs: 0 }
  const broker = await sdk.startBroker({ ...usual, ...options }, { runsHere: true })
  t.teardown(async () => await broker.close())
  return broker
}

/** Writes four messages to a new topic, and waits until the first is only in the archive. */
async function fill (t: Test, broker: sdk.Broker): Promise<void> {
  override(t, retentionTiming, { checkMs: 100 })
  const client = await openClient(t, broker)
  await createTopic(client, 'events', 1, { ...tiered, 'retention.ms': '-1' })
  for (const letter of 'abcd') await append(client, 'events', 0, batchOf([letter.repeat(50_000)]))
  await until(async () => (await offsetAt(client, 'events', -5, { version: 9 })).offset >= 2)
  await until(async () => (await offsetAt(client, 'events', -4, { version: 9 })).offset > 0)
}

t.test('an invalid store stops the start, and no secret is shown', async t => {
  const dataDir = await temporaryFolder(t)
  for (const archiveStore of ['s3://key:hunter2@bucket', 's3://bucket?key=hunter2', 'gs://a:hunter2@b', 's3:/bucket']) {
    const error = await start(t, { dataDir, archiveStore }).catch(error => error)
    t.match(error, { name: 'ConfigError', message: /archive.store: / })
    t.notMatch(error.stack + JSON.stringify(shownSettings(brokerConfig({ archiveStore }))), /hunter2/)
  }
})

t.test('a broker in memory and a cluster without a store name what they lack', async t => {
  t.match(await run(t, await openBroker(t), create), { stderr: /needs a data_dir on disk/ })
  const raftAddr = `127.0.0.1:${await freePort()}`
  const broker = await start(t, { dataDir: await temporaryFolder(t), raftAddr, discoveryEndpoints: [raftAddr] })
  // A new cluster takes a moment to reach its feature level.
  await until(async () => /set archive.store on every broker/.test((await run(t, broker, create)).stderr))
})

t.test('a single broker takes its history along when it becomes a cluster', async t => {
  const [dataDir, archiveStore] = [await temporaryFolder(t), await temporaryFolder(t)]
  const single = await start(t, { dataDir })
  await fill(t, single)
  await single.close()
  const raftAddr = `127.0.0.1:${await freePort()}`
  await t.rejects(start(t, { dataDir, raftAddr }), /archive.store: must be set.* copy that folder's contents/)
  await cp(join(dataDir, 'archive'), archiveStore, { recursive: true })
  await rm(join(dataDir, 'archive'), { recursive: true })
  const first = await start(t, { dataDir, raftAddr, archiveStore })
  const second = await start(t, {
    nodeId: 'second',
    dataDir: await temporaryFolder(t),
    raftAddr: `127.0.0.1:${await freePort()}`,
    discoveryEndpoints: [raftAddr],
    archiveStore
  })
  t.has(await run(t, first, 'cluster drain 1'), { code: 0 })
  const client = await openClient(t, second)
  await until(async () => (await offsetAt(client, 'events', -1)).errorCode === 0)
  t.same((await messagesOf(client, 'events')).map(([, value]) => value[0]), [...'abcd'])
  await until(async () => (await run(t, second, 'topic delete events')).code === 0)
  await until(() => objectsIn(archiveStore).length === 0)
})

t.test('limits take units, retry topics are tiered too, and turning tiering off clears the store', async t => {
  const dataDir = await temporaryFolder(t)
  const broker = await start(t, { dataDir })
  await fill(t, broker)
  const alter = async (...settings: string[]) =>
    t.has(await run(t, broker, `topic alter events --set ${settings.join(' --set ')}`), { code: 0 })
  await alter('remote.storage.enable=false', 'remote.log.delete.on.disable=true')
  await until(() => objectsIn(join(dataDir, 'archive')).length === 0)
  await alter('remote.storage.enable=True', 'local.retention.ms=1.5h', 'local.retention.bytes=64MiB')
  await using client = new sdk.RingMQ({ brokers: broker.address })
  await new Promise((resolve, reject) => {
    client.retryingConsumer({ group: 'g', topics: ['events'] }).forEach(resolve).catch(reject)
  })
  for (const topic of ['events', 'events.g.retry', 'events.g.dlq']) {
    const { config } = await client.admin().getTopicInfo(topic)
    t.has(config, {
      'remote.storage.enable': 'true',
      'local.retention.ms': '5400000',
      'local.retention.bytes': '67108864'
    })
    t.notMatch(Object.keys(config).join(), /generation/)
  }
})
