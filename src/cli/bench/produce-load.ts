/** The produce workload sends the same prebuilt batch repeatedly, so that the client uses as little CPU as possible. */
import { systemClock } from '../../base/clock.ts'
import { check } from '../../client/errors/broker-error.ts'
import type { Connection } from '../../client/cluster/connection.ts'
import { produceBatch } from '../../client/cluster/wire.ts'
import type { ThreadCounts } from './counts.ts'
import { ownConnections, shareOf, type ThreadLoad } from './load.ts'
import { openCluster } from './open-cluster.ts'
import { LoadThrottle } from './load-throttle.ts'
import { SampleBatch } from './sample-batch.ts'

export async function produce (load: ThreadLoad, counts: ThreadCounts): Promise<void> {
  const cluster = openCluster(load)
  try {
    const { partitions } = await cluster.topic(load.topic)
    const batch = new SampleBatch(load)
    await Promise.all(
      ownConnections(load).map(async index => {
        const own = shareOf(partitions, index, load)
        const connections = new Map<number, Connection>()
        for (const { leader } of own) {
          if (!connections.has(leader)) connections.set(leader, await cluster.openTo(leader))
        }
        const throttle = new LoadThrottle(load.rate / load.batch / load.connections, counts)
        let next = 0
        await Promise.all(Array.from({ length: load.inFlight }, async () => {
          const turn = throttle.sender()
          for (let sinceMs; (sinceMs = await turn()) !== undefined;) {
            const { index: partition, leader } = own[next++ % own.length]!
            const result = await produceBatch(connections.get(leader)!, {
              topic: load.topic,
              partition,
              acks: load.acks,
              timeoutMs: load.timeoutMs
            }, batch.at(systemClock.monotonicMs()))
            if (load.acks !== 0) check(result!.errorCode, result!.errorMessage)
            counts.add(load.batch, load.batch * load.valueBytes, systemClock.monotonicMs() - sinceMs)
          }
        }))
      })
    )
  } finally {
    cluster.close()
  }
}
