/** The folders and the archive that single brokers of b3e04ad4 wrote (`write.ts`), opened by today's. */
import { join } from 'node:path'
import t from 'tap'
import { metric } from '../../storage/tiering/kit.ts'
import { eventually } from '../../support/until.ts'
import { journalsAtOnce } from '../0.2.0/journals.ts'
import * as version3 from '../0.3.0/checks.ts'
import * as version4 from '../0.4.0/contents.ts'
import * as version5 from '../0.5.0/contents.ts'
import { historyTwoDaysLater } from '../0.5.0/history.ts'
import * as version6 from '../0.6.0/contents.ts'
import { checkGrace } from '../0.6.0/grace.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { atOnce, twoDaysLater } from './contents.ts'

const archive = new Archive(import.meta.dirname)

t.test('what one killed broker stored', async t => {
  const [brokers, holds] = [await install(t, 1), version6.readHolds<{ readonly busyCount: number }>(archive, 'one')]
  archive.unpack('one', brokers.folder)
  await checkCopies<version6.Handles>(t, brokers, {
    holds,
    readContents: version6.readContents,
    atOnce: {
      ...version3.allAtOnce, ...version4.atOnce, ...version5.atOnce, ...version6.atOnce, ...atOnce,
      ...journalsAtOnce(holds.busyCount)
    },
    twoDaysLater: {
      ...version3.allTwoDaysLater, ...version4.twoDaysLater, ...historyTwoDaysLater, ...version6.twoDaysLater,
      ...twoDaysLater
    }
  })
  await t.test('deleted messages are within their grace', async t => {
    const { dataDir, address } = brokers.cluster.nodes[0]!
    await using clients = await brokers.connect()
    await checkGrace(t, clients, join(dataDir, 'archive'), `--broker ${address}`)
  })
})

t.test('a damaged segment stays known', async t => {
  const brokers = await install(t, 1)
  archive.unpack('damaged', brokers.folder)
  await brokers.start({})
  const { address } = brokers.cluster.nodes[0]!
  await eventually(t, async () => await metric(address, 'unrepaired_segments'), 1)
  t.equal(await metric(address, 'damaged_segments_total'), 0, 'the broker did not have to find it again')
})
