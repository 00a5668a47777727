/**
 * The latency workload measures the time from producer to consumer, which both run on this thread. Each message is sent
 * on schedule in its own request, and contains the time from which it counts.
 */
import { systemClock } from '../../base/clock.ts'
import { BatchBuilder } from '../../client/producer/batch-builder.ts'
import { check } from '../../client/errors/broker-error.ts'
import type { Cluster, PartitionInfo } from '../../client/cluster/cluster.ts'
import { fetchPartition, produceBatch } from '../../client/cluster/wire.ts'
import { Codec } from '../../protocol/record/compression.ts'
import { baseOffsetOf, batchBytesOf, batchHeaderBytes, recordCountOf } from '../../protocol/record/record-batch.ts'
import { readRecords } from '../../protocol/record/records.ts'
import type { ThreadCounts } from './counts.ts'
import { ownConnections, shareOf, type ThreadLoad } from './load.ts'
import { openCluster } from './open-cluster.ts'
import { LoadThrottle } from './load-throttle.ts'
import { sampleKey } from './sample-batch.ts'

const limits = { maxWaitMs: 100, maxBytes: 2 ** 20, partitionMaxBytes: 2 ** 20 }

export async function measureLatency (load: ThreadLoad, counts: ThreadCounts): Promise<void> {
  const cluster = openCluster(load)
  try {
    const { partitions } = await cluster.topic(load.topic)
    // Each partition gets only one reader, because two would count each message twice.
    const own = ownConnections(load).filter(index => index < partitions.length)
    await Promise.all(own.flatMap(index => shareOf(partitions, index, load).map(async partition => {
      await Promise.all([
        send(cluster, partition, load, partitions.length, counts),
        receive(cluster, partition, load, counts)
      ])
    })))
  } finally {
    cluster.close()
  }
}

async function send (
  cluster: Cluster,
  { index: partition, leader }: PartitionInfo,
  load: ThreadLoad,
  partitions: number,
  counts: ThreadCounts
): Promise<void> {
  const { topic, acks, timeoutMs, valueBytes, rate, inFlight } = load
  const connection = await cluster.openTo(leader)
  const key = sampleKey(load, 0)
  const throttle = new LoadThrottle(rate / partitions, counts)
  await Promise.all(Array.from({ length: inFlight }, async () => {
    const value = Buffer.alloc(valueBytes, '.')
    const builder = new BatchBuilder(Infinity)
    const turn = throttle.sender()
    for (let sinceMs; (sinceMs = await turn()) !== undefined;) {
      value.writeDoubleBE(sinceMs)
      builder.reset()
      builder.append(key, value, systemClock.wallMs())
      const result = await produceBatch(
        connection,
        { topic, partition, acks, timeoutMs },
        builder.finish(Codec.none, undefined, 0)
      )
      if (acks !== 0) check(result!.errorCode, result!.errorMessage)
    }
  }))
}

async function receive (
  cluster: Cluster,
  { index: partition, leader }: PartitionInfo,
  { topic, valueBytes }: ThreadLoad,
  counts: ThreadCounts
): Promise<void> {
  const connection = await cluster.openTo(leader)
  for (let offset = 0; !counts.isStopped;) {
    const { errorCode, records } = await fetchPartition(connection, topic, { partition, offset }, limits)
    check(errorCode)
    const nowMs = systemClock.monotonicMs()
    for (
      let at = 0;
      at + batchHeaderBytes <= records.length && at + batchBytesOf(records, at) <= records.length;
      at += batchBytesOf(records, at)
    ) {
      for (const { value, offsetDelta } of readRecords(
        records.subarray(at + batchHeaderBytes, at + batchBytesOf(records, at)),
        recordCountOf(records, at)
      )) {
        counts.add(1, valueBytes, nowMs - new DataView(value!.buffer, value!.byteOffset).getFloat64(0))
        offset = baseOffsetOf(records, at) + offsetDelta + 1
      }
    }
  }
}
