/** A damaged segment, while one of three brokers runs 97297724, and after its upgrade. */
import t from 'tap'
import { fill } from '../../storage/tiering/kit.ts'
import { damagedPaths, flipText, segmentPaths } from '../../support/bit-flips.ts'
import { eventually, until } from '../../support/until.ts'
import { install } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('a repair waits for the upgrade, and sends the older broker nothing', { skip: withoutRelease }, async t => {
  const brokers = await install(t, 3)
  await brokers.start({ roots: [openRelease().root] })
  await using clients = await brokers.connect()
  const { sdk } = clients
  await sdk.admin().createTopic({ name: 'orders', partitions: 1, replicas: 3, config: { 'segment.bytes': '65536' } })
  await fill(sdk, 'orders', 200)
  const { id } = await sdk.admin().getTopicInfo('orders')
  const [older, damaged] = brokers.cluster.nodes
  await until(() => segmentPaths(damaged!.dataDir, id).length > 2)
  flipText(damaged!.dataDir, id, '10'.padEnd(10))
  await eventually(t, () => damaged!.process!.errors, /cannot repair a damaged segment yet, because not all brokers/)
  t.notMatch(older!.process!.errors, /rejected a message/)

  await brokers.cluster.stop(older!.index)
  await brokers.start({})
  await eventually(t, () => damaged!.process!.errors, /repaired a damaged segment/)
  t.same(damagedPaths(damaged!.dataDir, id), [])
})
