/** Folders, archives and backups that b8a61d40 wrote (`write.ts`), opened by today's brokers. */
import t from 'tap'
import { until } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'
import * as version3 from '../0.3.0/checks.ts'
import * as version4 from '../0.4.0/contents.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { setDate } from '../kit/shifted-date.ts'
import { atOnce, type Handles, readContents, twoDaysLater } from './contents.ts'

t.setTimeout(600_000)

const archive = new Archive(import.meta.dirname)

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
