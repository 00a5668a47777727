/** Waits for new record batches in a topic, for HTTP requests that follow the topic live or long-poll it. */
import type { Cluster } from '../../../client/cluster/cluster.ts'
import { type FetchedBatches, readBatches, type ReadOptions } from '../../../client/reader/topic-reader.ts'
import type { Positions } from './cursor.ts'

/** Hundreds of requests may wait at once, and a slow client leaves its batches unread. */
const bytesMax = 256 * 1024

/** Yields each new batch. Uses its own connections, because a fetch that waits for data would block other requests. */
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
    yield* readBatches(cluster, topic, ranges, signal, { ...options, bytesMax })
  } finally {
    cluster.close()
  }
}
