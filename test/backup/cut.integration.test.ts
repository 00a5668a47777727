/** Cuts of a cluster whose brokers stop. */
import t from 'tap'
import { clusterWaits } from '../../src/backup/cluster/brokers.ts'
import { RingMQ } from '../../src/index.ts'
import { backupStep } from '../../src/protocol/apis/backup-step.ts'
import { noCut } from '../../src/protocol/domain/cut-steps.ts'
import { Brokers } from '../support/brokers.ts'
import { until } from '../support/until.ts'
import { cutterOf, valuesOf } from './cut-kit.ts'

t.test('a broker stops during a backup', async t => {
  const brokers = await Brokers.three(t, { threads: 2 })
  const all = [...brokers.running.values()]
  await using client = new RingMQ({ brokers: all.map(({ address }) => address), timeout: '1m' })
  await client.admin().createTopic({ name: 'orders', partitions: 3, replicas: 3 })
  await client.admin().createTopic({ name: 'single', partitions: 3, replicas: 1 })
  const producer = client.producer()
  for (const partition of [0, 1, 2]) await producer.send({ topic: 'orders', partition, value: `${partition}` })
  const expected = [['0'], ['1'], ['2']]
  t.intercept(clusterWaits, 'holderMs', { value: 100 })
  const { source, repeats, io } = cutterOf(t, ...all)
  const logs = (await source.describe()).partitions.filter(({ topic }) => topic === 'orders')

  const values = await source.withCut(['single'], async ({ partitions }) => {
    if (brokers.running.size === 3) {
      const { leader } = (await client.admin().getTopicInfo('orders')).partitions[0]!
      const { name } = (await brokers.status(0)).brokers.find(({ nodeId }) => nodeId === leader)!
      await brokers.stop(Number(name.at(-1)))
    }
    return await Array.fromAsync(partitions, ({ log }) => valuesOf(log))
  })
  t.same(values, expected, 'the next cut uses the other brokers')
  t.match(repeats.join(), /cannot read orders\/\d: broker \d is unreachable/)
  t.same(await Promise.all(logs.map(({ log }) => valuesOf(log))), expected, 'reads follow the leaders')

  t.intercept(clusterWaits, 'leaderMs', { value: 200 })
  await t.rejects(
    source.withCut([], async () => {}),
    { message: /^cannot take a cut: .*single\/\d/ },
    'none is left out'
  )

  await until(async () => (await io.brokers()).length === 2, 'the client has forgotten the stopped broker')
  const listed = await io.brokers()
  const stopped = [1, 2, 3].find(id => !listed.includes(id))!
  await brokers.start([0, 1, 2].find(index => !brokers.running.has(index))!)
  const responds = () => io.request(stopped, backupStep, { cutId: noCut, step: 'describe' }).then(Boolean, () => false)
  await t.resolves(until(responds), 'retries reach a broker that has returned')
})
