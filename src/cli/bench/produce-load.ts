/** The produce workload sends the same prebuilt batch repeatedly, so that the client uses as little CPU as possible. */
import { systemClock } from '../../base/clock.ts'
import { BatchBuilder } from '../../client/producer/batch-builder.ts'
import { check } from '../../client/errors/broker-error.ts'
import type { Connection } from '../../client/cluster/connection.ts'
import { produceBatch } from '../../client/cluster/wire.ts'
import { Codec } from '../../record/compression.ts'
import type { ThreadCounts } from './counts.ts'
import { type Load, ownConnections, shareOf, type ThreadLoad } from './load.ts'
import { openCluster } from './open-cluster.ts'
import { Pace } from './pace.ts'
import { sampleText } from './sample-text.ts'

export async function produce (load: ThreadLoad, counts: ThreadCounts): Promise<void> {
  const cluster = openCluster(load)
  try {
    const { partitions } = await cluster.topic(load.topic)
    const batch = batchOf(load)
    await Promise.all(
      ownConnections(load).map(async index => {
        const own = shareOf(partitions, index, load)
        const connections = new Map<number, Connection>()
        for (const { leader } of own) {
          if (!connections.has(leader)) connections.set(leader, await cluster.openTo(leader))
        }
        const pace = new Pace(load.rate / load.batch / load.connections, counts)
        let next = 0
        await Promise.all(Array.from({ length: load.inFlight }, async () => {
          for (let dueMs; (dueMs = await pace.turn()) !== undefined;) {
            const { index: partition, leader } = own[next++ % own.length]!
            const result = await produceBatch(connections.get(leader)!, {
              topic: load.topic,
              partition,
              acks: load.acks,
              timeoutMs: load.timeoutMs
            }, batch)
            if (load.acks !== 0) check(result!.errorCode, result!.errorMessage)
            counts.add(load.batch, load.batch * load.valueBytes, systemClock.monotonicMs() - dueMs)
          }
        }))
      })
    )
  } finally {
    cluster.close()
  }
}

/** Builds a batch in which each value is different, because repeated values would compress unrealistically well. */
export function batchOf (
  { batch, valueBytes, compression }: Pick<Load, 'batch' | 'valueBytes' | 'compression'>
): Uint8Array {
  const builder = new BatchBuilder(Infinity)
  const nowMs = systemClock.wallMs()
  for (let i = 0; i < batch; i++) builder.append(null, sampleText(valueBytes), nowMs)
  return builder.finish(Codec[compression], undefined, 0)
}
