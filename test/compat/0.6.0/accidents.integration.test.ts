/** What 97297724 stored after accidents (`accidents.ts`), opened by today's brokers. */
import { globSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { freePort } from '../../support/ports.ts'
import { RawClient } from '../../support/raw-client.ts'
import { until } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'
import { upload } from '../0.5.0/history.ts'
import { Archive } from '../kit/archive.ts'
import { checkBursts } from '../kit/bursts.ts'
import { install } from '../kit/installation.ts'
import { setDate } from '../kit/shifted-date.ts'
import { type Doubts, memberFlags, problemOf, singleFlags } from './accidents.ts'

const archive = new Archive(import.meta.dirname)

async function open (t: Test, name: string, ageMs = 60_000) {
  const brokers = await install(t, 1)
  archive.unpack(name, brokers.folder)
  const { writtenAtMs } = archive.readJson<{ writtenAtMs: number }>(name)
  // Unpacking has renewed the files, and the oldest message is dated an hour before it was written.
  const fileTime = new Date(writtenAtMs - dayMs / 24)
  for (const path of globSync(`${brokers.folder}/*/topics/*/*.log`)) utimesSync(path, fileTime, fileTime)
  const date = setDate(writtenAtMs + ageMs)
  await brokers.start({ env: { ...date, RINGMQ_LOG_CLOCK_JUMP_WAIT: '0', RINGMQ_ARCHIVE_GRACE: '0' } })
  const clients = await brokers.connect()
  t.teardown(clients[Symbol.asyncDispose])
  return { ...clients, node: brokers.cluster.nodes[0]! }
}

t.test('the journal of a killed broker has the writes that its segments lack', async t => {
  const { writtenAtMs, sizes } = archive.readJson<{ writtenAtMs: number, sizes: number[] }>('killed')
  const dataDir = await temporaryFolder(t)
  archive.unpack('killed', dataDir)
  const broker = await BrokerProcess.start({ dataDir, flags: singleFlags, env: setDate(writtenAtMs + 60_000) })
  t.teardown(async () => await broker.kill())
  await checkBursts(t, await RawClient.connect(broker.address), 'bursts', sizes)
})

t.test('removal stays suspended until the operator resumes it', async t => {
  const clients = await open(t, 'suspended')
  const { sdk, node: { address, dataDir } } = clients
  const objects = (): string[] => globSync(join(dataDir, 'archive/*/*/0/*'))
  const stored = objects()
  await sdk.admin().deleteRecords('orders', { 0: (await sdk.admin().getTopicInfo('orders')).partitions[0]!.end })
  await until(async () => await problemOf(clients, 'orders') === 'copied')
  t.same(objects(), stored)
  t.hasStrict(await runHere(t, ['archive', 'resume', '--broker', address, '--timeout', '2m']), { code: 0 })
  await t.resolves(until(() => objects().length < stored.length))
})

t.test('uploads go on to the store that the operator has accepted', async t => {
  const clients = await open(t, 'replaced')
  await upload(clients, 'orders', 'new')
  t.not(globSync(join(clients.node.dataDir, 'archive/*/*/0/*')).length, 0)
})

t.test('delays and retention that began under an estimated date count from the true one', async t => {
  const { delayed, job } = archive.readJson<Doubts>('estimated')
  const { sdk, jobs } = await open(t, 'estimated', 10 * dayMs)
  // Reading instead could ask for an offset that retention has just deleted.
  const start = async (): Promise<number> => (await sdk.admin().getTopicInfo('orders')).partitions[0]!.start
  await until(async () => await start() > 0, 'the older message has expired')
  t.same((await committed(sdk, 'orders')).map(value => value.replace(/\.+/, '')), ['during', 'during'])
  const { state, due } = await sdk.delayedProducer().query(delayed)
  t.same([state, Math.round((due!.getTime() - Date.now()) / dayMs)], ['waiting', 1])
  t.hasStrict(await jobs.find(job), { state: 'delayed' })
})

t.test('a folder that has met its original does not start, although that is gone', async t => {
  const dataDir = await temporaryFolder(t)
  archive.unpack('copy', dataDir)
  await t.rejects(BrokerProcess.start({ dataDir, flags: memberFlags(await freePort()) }), /is a copy of the folder/)
})
