/** Waits for the new batches of a topic, for tails and long polls. */
import type { Cluster } from '../../../client/cluster/cluster.ts'
import { type FetchedBatches, readBatches, type ReadOptions } from '../../../client/reader/topic-reader.ts'
import type { Positions } from './cursor.ts'

/** The fetches have their own connections, because they wait at the broker and would hold up the caller's requests. */
export async function* arrivals (
  shared: Cluster,
  topic: string,
  positions: Positions,
  signal: AbortSignal,
  options: ReadOptions
): AsyncGenerator<FetchedBatches> {
  const ranges = Array.from(positions, ([partition, offset]) => ({ partition, offset, end: Infinity }))
  const cluster = shared.apart()
  try {
    yield* readBatches(cluster, topic, ranges, signal, options)
  } finally {
    cluster.close()
  }
}
