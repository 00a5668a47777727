/** Tests the topic that a benchmark creates, and the batches that it writes there. */
import t from 'tap'
import { createBenchTopic } from '../../../src/cli/bench/bench-topic.ts'
import { sharedCounts, stopThreads, ThreadCounts } from '../../../src/cli/bench/counts.ts'
import { openCluster } from '../../../src/cli/bench/open-cluster.ts'
import { benchOptions } from '../../../src/cli/bench/options.ts'
import { produce } from '../../../src/cli/bench/produce-load.ts'
import { renewal } from '../../../src/cli/bench/sample-batch.ts'
import { saturate } from '../../../src/cli/bench/saturate-load.ts'
import { baseTimestampOf, maxTimestampOf } from '../../../src/protocol/record/record-batch.ts'
import { openTapped } from '../../client/wiretap.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'

const timeoutMs = 60_000
const { tap, address } = await openTapped(t)
const target = { brokers: [address], credentials: {}, targetFlags: '' }
const cluster = openCluster({ ...target, timeoutMs })
t.teardown(() => cluster.close())

for (const [topic, send] of Object.entries({ produce, saturate })) {
  t.test(`${topic} renews the timestamps of its batch, which a compacted topic accepts`, async t => {
    override(t, renewal, { everyMs: 1 })
    const options = benchOptions('produce', { compression: 'gzip', compacted: true, partitions: '1' }, timeoutMs)
    await createBenchTopic(cluster, topic, options)
    t.equal((await cluster.effectiveSettings(topic, ['cleanup.policy'])).get('cleanup.policy'), 'compact,delete')
    tap.seen = []
    const counts = sharedCounts(1)
    const sent = (): Uint8Array[] => tap.of('produce').map(({ topics }) => topics[0].partitions[0].records)
    const timestamps = (): Set<number> => new Set(sent().map(batch => baseTimestampOf(batch, 0)))
    await Promise.all([
      send({ ...options.load, ...target, topic, thread: 0, counts }, new ThreadCounts(counts, 0)),
      until(() => timestamps().size > 2 * options.load.inFlight).finally(() => stopThreads(counts))
    ])
    t.equal(maxTimestampOf(sent().at(-1)!, 0), baseTimestampOf(sent().at(-1)!, 0))
  })
}

t.test('with --flush os, a broker that does not know ringmq.flush still gets its topic', async t => {
  tap.seen = []
  tap.alter = (api, request) =>
    api === 'createTopics' ? JSON.parse(JSON.stringify(request).replace('ringmq.flush', 'unknown')) : undefined
  await createBenchTopic(cluster, 'other', benchOptions('produce', { flush: 'os' }, timeoutMs))
  t.equal(tap.of('createTopics').length, 2)
})
