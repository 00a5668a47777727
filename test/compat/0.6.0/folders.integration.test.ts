/** The folder and the archive that one broker of 97297724 wrote (`write.ts`), opened by today's. */
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../support/until.ts'
import * as version3 from '../0.3.0/checks.ts'
import * as version4 from '../0.4.0/contents.ts'
import * as version5 from '../0.5.0/contents.ts'
import { historyTwoDaysLater } from '../0.5.0/history.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies, prefixes } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { setDate } from '../kit/shifted-date.ts'
import { atOnce, type Handles, readContents, readHolds, twoDaysLater } from './contents.ts'
import { checkGrace, objectsOf } from './grace.ts'

const archive = new Archive(import.meta.dirname)

t.test('what one broker stored', async t => {
  const [brokers, holds] = [await install(t, 1), readHolds(archive, 'one')]
  archive.unpack('one', brokers.folder)
  await checkCopies<Handles>(t, brokers, {
    holds,
    readContents,
    atOnce: { ...version3.allAtOnce, ...version4.atOnce, ...version5.atOnce, ...atOnce },
    // Unlike those of version 0.5.0, the waits of share groups do not stand still.
    twoDaysLater: { ...version3.allTwoDaysLater, ...version4.twoDaysLater, ...historyTwoDaysLater, ...twoDaysLater }
  })

  const { dataDir, address } = brokers.cluster.nodes[0]!
  const store = join(dataDir, 'archive')
  await t.test('deleted messages are within their grace', async t => {
    await using clients = await brokers.connect()
    await checkGrace(t, clients, store, `--broker ${address}`)
  })
  await brokers.stop()
  await t.test('their objects go when it ends', async t => {
    const objects = () => prefixes.flatMap(prefix => Object.values(holds.handles[prefix].inGrace)).flatMap(id => objectsOf(store, id))
    t.not(objects().length, 0)
    await brokers.start({ env: { ...setDate(Date.now()), RINGMQ_ARCHIVE_GRACE: '0' } })
    await t.resolves(until(() => objects().length === 0))
  })
})
