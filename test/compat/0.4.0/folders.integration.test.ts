/** Folders and backups that 2ec2ec71 wrote (`write.ts`), opened by today's brokers. */
import { globSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { clusterPort } from '../../../src/backup/cluster/cluster-port.ts'
import { RunningCluster } from '../../../src/backup/cluster/running-cluster.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { RawClient } from '../../support/raw-client.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { until } from '../../support/until.ts'
import { accessAtOnce } from '../0.2.0/access.ts'
import { journalsAtOnce } from '../0.2.0/journals.ts'
import { committed } from '../0.1.0-second/checks.ts'
import * as earlier from '../0.3.0/checks.ts'
import { Archive } from '../kit/archive.ts'
import { checkBursts } from '../kit/bursts.ts'
import { checkCopies, type Holds, lasting, prefixes, runChecks } from '../kit/copies.ts'
import { type Clients, install } from '../kit/installation.ts'
import { Stores } from '../kit/stores.ts'
import { setDate } from '../kit/shifted-date.ts'
import { atOnce, type Handles, readContents, restored, twoDaysLater } from './contents.ts'
import { type Imported, readImported } from './import.ts'
import { finishMoves } from './moves.ts'
import { openRelease, withoutRelease } from './release.ts'

t.setTimeout(600_000)

const archive = new Archive(import.meta.dirname)
const three = archive.readJson<Holds<Handles> & { readonly busyCount: number }>('three')
const stores = await Stores.open(t, archive)

async function notedBackups ({ options }: Clients): Promise<string[]> {
  const cluster = new Cluster(clusterAt(options))
  const { notes } = await new RunningCluster(clusterPort(cluster)).describe().finally(() => cluster.close())
  return notes.map(({ id }) => id)
}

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

t.test('two of three secured brokers are upgraded; one of them goes back', { skip: withoutRelease }, async t => {
  const { root } = openRelease()
  const brokers = await install(t, 3, stores.security)
  archive.unpack('three', brokers.folder)
  await checkCopies<Handles>(t, brokers, {
    holds: three,
    readContents,
    async first (t, clients) {
      t.same(await notedBackups(clients), [stores.ids.other, stores.ids.late], 'each store has its note')
      await stores.extend(t, clients)
      await finishMoves(t, clients)
      await clients.sdk.admin().createTopic({ name: 'new' })
      t.equal((await clients.sdk.admin().getTopicInfo('new')).replicas, 3, 'the cluster keeps its default')
    },
    atOnce: { ...atOnce, ...accessAtOnce, ...journalsAtOnce(three.busyCount) },
    twoDaysLater,
    roots: [[root], [root, root]]
  })
})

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
