/** Folders and backups that 2ec2ec71 wrote (`write.ts`), opened by today's brokers. */
import { globSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { RawClient } from '../../support/raw-client.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { until } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import * as earlier from '../0.3.0/checks.ts'
import { checkBursts } from '../kit/bursts.ts'
import { checkCopies, lasting, prefixes, runChecks } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { Stores } from '../kit/stores.ts'
import { setDate } from '../kit/shifted-date.ts'
import { atOnce, type Handles, readContents, restored, twoDaysLater } from './contents.ts'
import { type Imported, readImported } from './import.ts'
import { archive, checkThree, three } from './three-brokers.ts'

const stores = await Stores.open(t, archive)

t.test('what one broker stored', async t => {
  const brokers = await install(t, 1)
  archive.unpack('one', brokers.folder)
  await checkCopies<Handles>(t, brokers, {
    holds: archive.readJson('one'),
    readContents,
    atOnce: { ...earlier.allAtOnce, ...atOnce },
    twoDaysLater: { ...earlier.allTwoDaysLater, ...twoDaysLater }
  })
})

t.test('what three secured brokers stored', async t => await checkThree(t, stores))

t.test('a large journal is replayed', async t => {
  const { writtenAtMs, sizes } = archive.readJson<{ writtenAtMs: number, sizes: number[] }>('journal')
  const dataDir = await temporaryFolder(t)
  archive.unpack('journal', dataDir)
  const env = setDate(writtenAtMs + 60_000)
  const broker = await BrokerProcess.start({ dataDir, env, flags: ['--threads', '1', '--jobs-port', '0'] })
  await checkBursts(t, await RawClient.connect(broker.address), 'bursts', sizes).finally(() => broker.kill())
})

t.test('the second backup, which extends the first, restores both copies', async t => {
  const site = await stores.unpack(t, 'backups')
  await t.resolves(site.run(`backup verify ${stores.ids.early}`))
  const clients = await stores.restore(t, site, stores.ids.late, three.writtenAtMs)
  const groupCount = Object.keys(three.contents.groups).length
  await until(async () => (await clients.sdk.admin().listGroups()).length >= groupCount, 'all groups are listed')
  t.strictSame(lasting(await readContents(clients, three.handles)), lasting(three.contents))
  const copies = prefixes.map(prefix => ({ ...clients, prefix, handles: three.handles[prefix] }))
  runChecks(t, { ...earlier.restored, ...restored }, copies)
})

t.test('a repaired backup keeps its losses and its spare manifest', async t => {
  const { writtenAtMs, id, losses } = archive.readJson<{ writtenAtMs: number, id: string, losses: object[] }>('repaired')
  const site = await stores.unpack(t, 'repaired')
  t.hasStrict(JSON.parse((await site.run('backup list --json')).stdout).at(-1), { id, losses })
  for (const path of globSync(join(site.store, 'backups/*/*.json'))) writeFileSync(path, 'damaged')
  const { sdk } = await stores.restore(t, site, id, writtenAtMs)
  t.same([await committed(sdk, 'kept'), await committed(sdk, 'lost')], [['kept'], []])
})

t.test('an import from Kafka restores what Kafka had', async t => {
  const { writtenAtMs, ids: [rehearsal, final], contents } = archive.readJson<Imported>('import')
  const site = await stores.unpack(t, 'import')
  await t.resolves(site.run(`backup verify ${rehearsal}`))
  const { sdk } = await stores.restore(t, site, final, writtenAtMs)
  // An import leaves out aborted messages.
  const payments = contents.payments.filter(line => !line.includes('refused'))
  t.strictSame(await readImported(sdk), { ...contents, payments })
  t.same(await committed(sdk, 'payments'), ['paid', 'paid again'])
  await sdk.producer().send({ topic: 'orders', partition: 0, value: 'table' })
  t.same(await committed(sdk, 'orders'), ['lamp', 'chair', 'sofa', 'table', 'desk', 'shelf', 'bed'])
})
