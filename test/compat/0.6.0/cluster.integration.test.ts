/** The folders, the archive and the backups that three brokers of 97297724 wrote (`write.ts`), opened by today's. */
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { accessAtOnce } from '../0.2.0/access.ts'
import { journalsAtOnce } from '../0.2.0/journals.ts'
import * as version3 from '../0.3.0/checks.ts'
import * as version4 from '../0.4.0/contents.ts'
import * as version5 from '../0.5.0/contents.ts'
import { finishMoves } from '../0.5.0/moves.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies, lasting, prefixes, runChecks } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { Stores } from '../kit/stores.ts'
import { atOnce, type Handles, readContents, readHolds, restored, twoDaysLater } from './contents.ts'
import { checkGrace } from './grace.ts'

const archive = new Archive(import.meta.dirname)
const three = readHolds<{ readonly busyCount: number }>(archive, 'three')
// The release's coordinator had just changed, and had yet to compute the assignments of these groups.
for (const prefix of prefixes) {
  Object.assign(three.contents.groups[`${prefix}-fleet`]!, { state: 'CompletingRebalance' })
  Object.assign(three.contents.groups[`${prefix}-long-fleet`]!, { state: 'Stable' })
}
const stores = await Stores.open(t, archive)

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
    twoDaysLater,
    env: { RINGMQ_ARCHIVE_STORE: history }
  })
  await t.test('deleted messages are within their grace', async t => {
    await using clients = await brokers.connect()
    await checkGrace(t, clients, history, `--profile ${stores.security.paths.profile} --broker ${brokers.cluster.addresses[0]}`)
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
  runChecks(t, { ...version3.restored, ...version4.restored, ...version5.restored, ...restored }, copies)
})
