/**
 * The consume workload reads partitions from start to end, repeatedly. It counts records from the batch headers without
 * parsing them, so that it measures the broker rather than the client.
 */
import { systemClock } from '../../base/clock.ts'
import { check } from '../../client/errors/broker-error.ts'
import { fetchBatches } from '../../client/cluster/wire.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  lastOffsetDeltaOf,
  recordCountOf
} from '../../protocol/record/record-batch.ts'
import type { ThreadCounts } from './counts.ts'
import { ownConnections, shareOf, type ThreadLoad } from './load.ts'
import { openCluster } from './open-cluster.ts'

const limits = { maxWaitMs: 500, maxBytes: 8 * 2 ** 20, partitionMaxBytes: 2 ** 20 }

export async function consume (load: ThreadLoad, counts: ThreadCounts): Promise<void> {
  const cluster = openCluster(load)
  try {
    const topic = await cluster.topic(load.topic)
    const ranges = await cluster.offsets(topic, topic.partitions.map(({ index }) => index))
    const filled = topic.partitions.filter(({ index }) => ranges.get(index)!.end > ranges.get(index)!.start)
    await Promise.all(
      ownConnections(load).map(async index => {
        await Promise.all(
          [...Map.groupBy(shareOf(filled, index, load), ({ leader }) => leader)].map(async ([leader, partitions]) => {
            const connection = await cluster.openTo(leader)
            const next = new Map(partitions.map(({ index }) => [index, ranges.get(index)!.start]))
            while (!counts.isStopped) {
              const startedMs = systemClock.monotonicMs()
              const response = await fetchBatches(
                connection,
                load.topic,
                Array.from(next, ([partition, offset]) => ({ partition, offset })),
                limits
              )
              check(response.errorCode)
              let messages = 0
              for (const { partition, errorCode, records } of response.partitions) {
                check(errorCode)
                const read = walk(records)
                messages += read.messages
                const { start, end } = ranges.get(partition)!
                if (read.next > 0) next.set(partition, read.next >= end ? start : read.next)
              }
              counts.add(messages, messages * load.valueBytes, systemClock.monotonicMs() - startedMs)
            }
          })
        )
      })
    )
  } finally {
    cluster.close()
  }
}

/** Returns the number of messages in the complete batches, and the offset after them (0 if there is no batch). */
function walk (records: Uint8Array): { messages: number, next: number } {
  let messages = 0
  let next = 0
  for (
    let at = 0;
    at + batchHeaderBytes <= records.length && at + batchBytesOf(records, at) <= records.length;
    at += batchBytesOf(records, at)
  ) {
    messages += recordCountOf(records, at)
    next = baseOffsetOf(records, at) + lastOffsetDeltaOf(records, at) + 1
  }
  return { messages, next }
}
