/** The folders, the archive and the backups that three brokers of b3e04ad4 wrote (`write.ts`), opened by today's. */
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { accessAtOnce } from '../0.2.0/access.ts'
import { journalsAtOnce } from '../0.2.0/journals.ts'
import * as version3 from '../0.3.0/checks.ts'
import * as version4 from '../0.4.0/contents.ts'
import * as version5 from '../0.5.0/contents.ts'
import { finishMoves } from '../0.5.0/moves.ts'
import { type Handles, readContents, readHolds, restored } from '../0.6.0/contents.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies, lasting, prefixes, runChecks } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { Stores } from '../kit/stores.ts'
import { atOnce } from './contents.ts'

const archive = new Archive(import.meta.dirname)
const three = readHolds<{ readonly busyCount: number }>(archive, 'three')
const stores = await Stores.open(t, archive)

// The single broker's test continues the other kinds of work, and lets two days pass.
t.test('what three killed and secured brokers stored', async t => {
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
  runChecks(t, { ...version3.restored, ...version4.restored, ...version5.restored, ...restored, ...atOnce }, copies)
})
