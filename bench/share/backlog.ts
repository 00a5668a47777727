/** The topics and groups that the benchmarks of share groups read. */
import { seededRandom } from '../../src/base/prng.ts'
import type { RingMQ } from '../../src/client/index.ts'
import { groupPartition } from '../../src/protocol/domain/group-partition.ts'
import { groupsTopic } from '../../src/protocol/domain/internal-topics.ts'
import { seed } from '../harness.ts'

export interface Backlog {
  readonly topic: string
  readonly records: number
  readonly keyOf: (offset: number) => string
  readonly partitions?: number
  readonly valueBytes?: number
  readonly compression?: 'none' | 'lz4'
}

/** The flags that size a part. */
export type Counts = Readonly<Record<'records' | 'changes' | 'valueBytes', number | undefined>>

/** Draws each key at random, so that a key sometimes follows itself closely, as it does in real traffic. */
export function randomKeys (count: number): () => string {
  const random = seededRandom(seed)
  return () => `key-${random.uint32() % count}`
}

/** Creates a topic, and fills it with batches of the size that Java's producer sends by default. */
export async function fill (client: RingMQ, backlog: Backlog): Promise<void> {
  const { topic, records, keyOf, partitions = 1, valueBytes = 100, compression = 'none' } = backlog
  const random = seededRandom(seed)
  const field = (): string => `"amount":${random.uint32() % 1e6},`
  const values = Array.from({ length: 1000 }, () => {
    return Buffer.from(Array.from({ length: valueBytes / 10 }, field).join('').slice(0, valueBytes))
  })
  await client.admin().createTopic({ name: topic, partitions })
  const producer = client.producer({ batchBytes: 16_384, compression })
  const step = 5000
  for (let start = 0; start < records; start += step) {
    await producer.sendBatch(Array.from({ length: Math.min(step, records - start) }, (_, index) => (
      { topic, key: keyOf(start + index), value: values[index % values.length]! }
    )))
  }
}

let groups = 0

/**
 * Returns the id of a new share group that reads from the start. The groups of one round have the same coordinator,
 * because a save costs more if coordinator and partition are on different threads.
 */
export async function newGroup (client: RingMQ, isOrdered: boolean, round: number): Promise<string> {
  const { partitions } = groupsTopic
  let group: string
  do group = `group-${++groups}`
  while (groupPartition(group, partitions) !== Math.abs(round) % partitions)
  await client.admin().alterGroup(group, {
    'share.auto.offset.reset': 'earliest',
    ...isOrdered && { 'ringmq.share.order': 'key' }
  })
  return group
}
