/** Creates the temporary topic of a benchmark's round. */
import type { Cluster } from '../../client/cluster/cluster.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import type { BenchOptions } from './options.ts'

type Settings = Array<{ name: string, value: string }>

/** The retention size of each partition. */
const keptBytes = 2 ** 30
/** Batches of this size or more need a higher max.message.bytes. The value is just below Kafka's default limit. */
const defaultBatchBytesMax = 1_000_000
const recordOverheadMax = 100

export async function createBenchTopic (
  cluster: Cluster,
  topic: string,
  options: BenchOptions
): Promise<void> {
  const create = async (...more: Settings): Promise<void> => {
    await cluster.createTopic(topic, options.partitions, options.replicas, [...settingsFor(options), ...more])
  }
  if (options.flush !== 'os') return await create()
  // No setting of Kafka's turns RingMQ's syncs off. Kafka refuses this one, but by default it does not sync anyway.
  await create({ name: 'ringmq.flush', value: 'os' }).catch(async (error: unknown) => {
    if (!(error instanceof BrokerError) || error.canRetry) throw error
    await create()
  })
}

/** Returns topic settings that keep the benchmark from filling the disk, and allow the requested batch size. */
function settingsFor ({ load: { work, batch, valueBytes, isCompacted }, flush }: BenchOptions): Settings {
  const batchBytes = batch * (valueBytes + recordOverheadMax)
  return [
    // The cluster's default may be compact, which rejects messages without keys, and ignores the retention size.
    { name: 'cleanup.policy', value: isCompacted ? 'compact,delete' : 'delete' },
    ...work === 'consume'
      ? []
      : [
        { name: 'retention.bytes', value: String(keptBytes) },
        { name: 'segment.bytes', value: String(keptBytes / 8) }
      ],
    ...flush === 'always' ? [{ name: 'flush.messages', value: '1' }] : [],
    ...batchBytes < defaultBatchBytesMax ? [] : [{ name: 'max.message.bytes', value: String(batchBytes) }]
  ]
}
