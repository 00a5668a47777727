/** Real brokers with a wrong clock. `npm run trial clocks` runs more cases, and for longer. */
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { eventually, until } from '../../support/until.ts'
import { monthMs, Site } from './site.ts'

t.test('one clock is a month ahead: nothing goes or comes early, and its broker hands over and says why', async t => {
  await using site = await Site.start(await temporaryFolder(t), ['--monitor-interval', '1s'])
  const { cluster } = site
  await site.store()
  const index = (await cluster.leaderOf('__jobs', 0))!
  await site.shift(index, monthMs)
  await site.store()
  await until(async () => (await site.clockAlerts()).length > 0)
  t.same(await site.clockAlerts(), [
    `The clock of broker broker-${index + 1} is 30 days ahead of those of other brokers`
  ])
  await until(async () => (await site.page(index, '/health')).includes('"unfit":"clock"'))
  await until(async () => ![index, undefined].includes(await cluster.leaderOf('__jobs', 0).catch(() => index)))
  await cluster.isHealthy('orders', 60_000)
  await site.assertUntouched()
  t.equal(await site.metric(index, 'deletion_lag_seconds'), 0)
  await eventually(t, () => cluster.nodes[index]!.process!.output, "machine's clock differs")
  t.equal(await site.metric(index, 'expired_records_total'), 0)

  await cluster.kill(index)
  await site.shift(index, -monthMs)
  await cluster.start(index)
  await until(async () => (await site.clockAlerts()).some(summary => summary.includes('30 days behind')))
  const reminder = { topic: 'later', delayName: 'moved' }
  await site.client.producer().send({ ...reminder, value: 'reminder', delay: '3d' })
  const moved = await fetch(`http://${cluster.addresses[index]}/api/v1/topics/later/delayed/name:moved`, {
    method: 'PATCH',
    headers: { 'content-type': 'application/json' },
    body: '{"delay":"1d"}'
  })
  t.equal(moved.status, 200, await moved.text())
  t.match(
    await site.client.delayedProducer().queryNamed(reminder),
    { state: 'waiting' },
    'its console has the right date'
  )
  await site.shift(index, 0)
  await until(async () => (await site.clockAlerts()).length === 0)
  await site.assertUntouched()
})
