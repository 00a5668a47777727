/** What operators see of a tiered topic: in the CLI, the SDK, the HTTP API and the alerts. */
import { globSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { RingMQ } from '../../../src/client/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { Receiver } from '../../broker/monitor/receiver.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { apiOf, okOf } from './kit.ts'

const archiveStore = join(await temporaryFolder(t), 'store')
const receiver = await Receiver.open(t)
const brokers = await Brokers.three(t, {
  ...receiver.options,
  monitorIntervalMs: 500,
  alertsArchiveBacklogMs: 1,
  archiveStore,
  httpConsole: 'auto'
})
const { address } = brokers.running.get(0)!
const api = apiOf(address)
const ok = okOf(api)
await until(async () => (await api('GET /topics')).status === 200)
const client = new RingMQ({ brokers: address })
t.teardown(async () => await client.close())
const [admin, producer] = [client.admin(), client.producer()]
const run = async (line: string) => await runHere(t, [...line.split(' '), '--broker', address])

const topic = 'orders'
const valueBytes = 10_000
const send = async (text: string) =>
  await producer.sendBatch([0, 1, 2].map(partition => ({ topic, partition, value: text.padEnd(valueBytes) })))
/** These waits take seconds, so they ask less often than `until` does. */
const eventually = async (holds: () => Promise<boolean>) =>
  await until(async () => await sleep(250).then(holds), String(holds))
const untilArchived = async () =>
  await eventually(async () => (await admin.getTopicStorage(topic)).every(({ localBytes }) => localBytes < valueBytes))

t.test('turning tiering on says which limits still apply', async t => {
  await admin.createTopic({ name: topic, partitions: 3, replicas: 3 })
  await send('lamp')
  const plain = await ok('GET /topics/orders')
  t.has(plain, { archive: null, totalBytes: plain.bytes })
  t.notMatch((await run('topic describe orders')).stdout, 'archived')
  const { stderr } = await run('topic alter orders --set remote.storage.enable=true')
  t.match(stderr, /until you set local.retention.ms.*\n.*deletes messages after 7/)
})

t.test('one broker shows the sizes of all leaders', async t => {
  await admin.alterTopic(topic, { 'local.retention.ms': '100ms' })
  await untilArchived()
  const partitions = await admin.getTopicStorage(topic)
  const sizes = partitions.map(({ totalBytes, archive }) => [totalBytes, archive!.archivedBytes])
  t.same(sizes.flat().map(bytes => Math.round(bytes / valueBytes)), [1, 1, 1, 1, 1, 1])
  const archived = partitions.map(({ archive }) => ({ archive: { archivedBytes: archive!.archivedBytes } }))
  t.has(JSON.parse((await run('topic describe orders --json')).stdout).partitions, archived)
  t.has((await ok('GET /topics/orders')).partitions, archived)
  t.equal(Math.round((await ok('GET /topics')).items[0].totalBytes / valueBytes), 3)
})

t.test('the screens that refresh themselves download nothing', async t => {
  await admin.resetOffsets('billing', { topic, to: 'earliest' })
  t.has(await ok('GET /topics/orders?count=true'), { stored: { accuracy: 'at-most' } })
  t.match((await ok('GET /groups/billing?count=true')).findings, [{ code: 'archived' }, { code: 'no-members' }])
  t.same(globSync(join(brokers.dataDir(0), '../**/cold/*')), [])
})

t.test('a missing object fails an export and raises an alert, until it is back', async t => {
  const [chunk] = globSync(join(archiveStore, '**/*.log'))
  renameSync(chunk!, `${archiveStore}-chunk`)
  t.match(await api('GET /topics/orders/messages/export'), { status: 503, text: /archive/ })
  await receiver.sees('firing', 'ArchiveObjectMissing')
  renameSync(`${archiveStore}-chunk`, chunk!)
  await eventually(async () => (await api('GET /topics/orders/messages/export')).text.match(/lamp/g)?.length === 3)
})

t.test('searches and resets by time reach the archive', async t => {
  const since = new Date(Date.now() - 3_600_000).toISOString()
  t.equal((await ok(`GET /topics/orders/messages?order=newest&since=${since}`)).items.length, 3)
  const { changes } = await ok('POST /groups/billing/reset', { to: { time: since }, dryRun: true })
  t.same(changes.map(({ after, end }: any) => end - after), [1, 1, 1])
})

t.test('a store that fails is named with its backlog, until the uploads resume', async t => {
  renameSync(archiveStore, `${archiveStore}-away`)
  writeFileSync(archiveStore, '')
  await send('desk')
  await receiver.sees('firing', 'ArchiveUnavailable')
  await receiver.sees('firing', 'ArchiveBacklog')
  await eventually(async () =>
    /fails for partition 0 and 2 more \(unavailable\): .*store/.test((await run('topic describe orders')).stdout)
  )
  const { archive } = await ok('GET /topics/orders')
  t.match(archive.failure, { problem: 'unavailable', message: archiveStore })
  t.ok(archive.backlogBytes > 0)
  rmSync(archiveStore)
  renameSync(`${archiveStore}-away`, archiveStore)
  await untilArchived()
  await receiver.sees('resolved', 'ArchiveUnavailable')
})

t.test('a broker with another store raises an alert', async () => {
  await brokers.stop(2)
  await brokers.start(2, 'b2', { archiveStore: `${archiveStore}-other`, alertsForMs: 3_600_000 })
  await receiver.sees('firing', 'ArchiveNotShared', { broker: 'b2' })
})

t.test('turning tiering off needs consent, and says what it deletes', async t => {
  const off = 'topic alter orders --set remote.storage.enable=false'
  t.match(await run(off), { stderr: /remote.log.delete.on.disable/ })
  t.match(await run(`${off} --set remote.log.delete.on.disable=true`), {
    code: 0,
    stderr: /archive of orders is being deleted/
  })
})
