/** Beside a broker of the release, which would not report it, the count of key partitions is never pinned. */
import t from 'tap'
import { keyPartitionsSetting } from '../../../src/protocol/domain/key-partitions.ts'
import { RingMQ } from '../../../src/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { numbers } from '../../client/consumer-kit.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('both versions store keyed messages and add partitions', { skip: withoutRelease, timeout: 300_000 }, async t => {
  const { root } = openRelease()
  const cluster = await Cluster.start({
    network: await openNetwork('plain', 3),
    folder: await temporaryFolder(t),
    flags: ['--threads', '1', '--log-flush', 'os', '--raft-election-rtt', '60'],
    each: broker => broker === 0 ? { root } : {}
  })
  t.teardown(async () => await cluster.close())
  for (const [index, brokers] of cluster.addresses.slice(0, 2).entries()) {
    await using client = new RingMQ({ brokers })
    const [admin, topic] = [client.admin(), `orders-${index}`]
    await admin.createTopic({ name: topic, partitions: 3, replicas: 1 })
    await client.producer().sendBatch(numbers(20).map(idempotencyKey => ({ topic, value: '', delay: '1h', idempotencyKey })))
    await admin.addPartitions(topic, 4)
    t.strictSame((await admin.getTopicInfo(topic)).config, {})
    await t.rejects(admin.alterTopic(topic, { [keyPartitionsSetting]: '3' }), { code: 'INVALID_CONFIG' })
  }
})
