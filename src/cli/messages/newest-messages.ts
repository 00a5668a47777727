/**
 * Finds the offsets at which a topic's last N messages start. Subtracting N from the end offset is not enough, because
 * control records, gaps and messages that are filtered out also take up offsets.
 */
import type { Cluster, OffsetRange } from '../../client/cluster/cluster.ts'
import { messagesIn, readBatches, type ReadOptions, type ReceivedMessage } from '../../client/reader/topic-reader.ts'

interface Found {
  readonly offset: number
  readonly timestamp: number
}

export interface NewestOptions extends ReadOptions {
  readonly count: number
  readonly isWanted: (message: ReceivedMessage) => boolean | Promise<boolean>
  readonly signal: AbortSignal
}

/** Each pass of the backward search covers this many times as many offsets as the previous pass. */
const growth = 8

/**
 * Returns, for each partition, the offset at which its part of the topic's `count` newest messages starts, or its end
 * offset if it has none of them. The search reads backwards from the end, reads each offset once, and keeps the offsets
 * of at most `count` messages per partition.
 */
export async function newestStarts (
  cluster: Cluster,
  topic: string,
  ranges: ReadonlyMap<number, OffsetRange>,
  { count, isWanted, signal, isolation }: NewestOptions
): Promise<Map<number, number>> {
  const found = new Map<number, Found[]>(Array.from(ranges.keys(), partition => [partition, []]))
  const unread = new Map(ranges)
  for (let span = Math.max(count, 1);; span *= growth) {
    const pieces = [...unread].filter(([partition, { start, end }]) =>
      start < end && found.get(partition)!.length < count
    )
      .map(([partition, { start, end }]) => ({ partition, offset: Math.max(start, end - span), end }))
    if (pieces.length === 0) break
    const older = new Map<number, Found[]>(pieces.map(({ partition }) => [partition, []]))
    for await (const fetched of readBatches(cluster, topic, pieces, signal, { isolation })) {
      const messages = older.get(fetched.partition)!
      // Damage is ignored here, and reported when the batch is read again for printing.
      for (const message of messagesIn(fetched, () => {})) {
        const wanted = isWanted(message)
        if (wanted === true || (wanted !== false && await wanted)) {
          messages.push({ offset: message.offset, timestamp: message.timestamp })
        }
      }
      messages.splice(0, messages.length - count)
    }
    for (const { partition, offset } of pieces) {
      found.set(partition, [...older.get(partition)!, ...found.get(partition)!].slice(-count))
      unread.set(partition, { start: unread.get(partition)!.start, end: offset })
    }
  }

  const starts = new Map(Array.from(ranges, ([partition, { end }]) => [partition, end]))
  for (let taken = 0; taken < count; taken++) {
    let newest: readonly [partition: number, timestamp: number] | undefined
    for (const [partition, messages] of found) {
      const timestamp = messages.at(-1)?.timestamp
      if (timestamp !== undefined && (newest === undefined || timestamp > newest[1])) {
        newest = [partition, timestamp]
      }
    }
    if (newest === undefined) break
    starts.set(newest[0], found.get(newest[0])!.pop()!.offset)
  }
  return starts
}
