/** Folders, archives and backups that b8a61d40 wrote (`write.ts`), opened by today's brokers. */
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'
import { accessAtOnce } from '../0.2.0/access.ts'
import { journalsAtOnce } from '../0.2.0/journals.ts'
import * as version3 from '../0.3.0/checks.ts'
import * as version4 from '../0.4.0/contents.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies, type Holds, lasting, prefixes, runChecks } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { setDate } from '../kit/shifted-date.ts'
import { Stores } from '../kit/stores.ts'
import { atOnce, type Handles, readContents, restored, twoDaysLater } from './contents.ts'
import { finishMoves } from './moves.ts'

const archive = new Archive(import.meta.dirname)
const three = archive.readJson<Holds<Handles> & { readonly busyCount: number }>('three')
const stores = await Stores.open(t, archive)

t.test('what one broker stored', async t => {
  const brokers = await install(t, 1)
  archive.unpack('one', brokers.folder)
  await checkCopies<Handles>(t, brokers, {
    holds: archive.readJson('one'),
    readContents,
    atOnce: { ...version3.allAtOnce, ...version4.atOnce, ...atOnce },
    twoDaysLater: { ...version3.allTwoDaysLater, ...version4.twoDaysLater, ...twoDaysLater }
  })
})

t.test('what three secured brokers stored', async t => {
  const [history, brokers] = [await temporaryFolder(t), await install(t, 3, stores.security)]
  archive.unpack('three', brokers.folder)
  archive.unpack('history', history)
  await checkCopies<Handles>(t, brokers, {
    holds: three,
    readContents,
    async first (t, clients) {
      await stores.extend(t, clients)
      await finishMoves(t, clients)
    },
    atOnce: { ...atOnce, ...accessAtOnce, ...journalsAtOnce(three.busyCount) },
    twoDaysLater,
    env: { RINGMQ_ARCHIVE_STORE: history }
  })
})

t.test('the second backup restores both copies with their history, although the archive is gone', async t => {
  const site = await stores.unpack(t, 'backups')
  await t.resolves(site.run(`backup verify ${stores.ids.early}`))
  const clients = await stores.restore(t, site, stores.ids.late, three.writtenAtMs)
  const groupCount = Object.keys(three.contents.groups).length
  await until(async () => (await clients.sdk.admin().listGroups()).length >= groupCount, 'all groups are listed')
  t.strictSame(lasting(await readContents(clients, three.handles)), lasting(three.contents))
  const copies = prefixes.map(prefix => ({ ...clients, prefix, handles: three.handles[prefix] }))
  runChecks(t, { ...version3.restored, ...version4.restored, ...restored }, copies)
})

t.test('deletions wait for the jump in meta/clock, and for the downtime since its date', async t => {
  const { writtenAtMs, jumpDays } = archive.readJson<{ writtenAtMs: number, jumpDays: number }>('clock')
  const [brokers, downDays] = [await install(t, 1), 10]
  archive.unpack('clock', brokers.folder)
  await brokers.start({ env: setDate(writtenAtMs + downDays * dayMs) })
  const lagDays = async (): Promise<number> => {
    const metrics = await (await fetch(`http://${brokers.cluster.addresses[0]}/metrics`)).text()
    return Math.round(1000 * Number(/^ringmq_deletion_lag_seconds\S* (\d+)/m.exec(metrics)?.[1]) / dayMs)
  }
  await until(async () => await lagDays() > 0, 'the broker reports a lag')
  t.equal(await lagDays(), jumpDays + downDays)
  await using clients = await brokers.connect()
  t.same(await committed(clients.sdk, 'orders'), ['lamp'])
})
