/** A cluster that is far from its limit: the SDK sends 1,000 messages of 1 kB a second to 30 partitions. */
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../src/client/index.ts'
import { startSends } from '../cluster/paced-sends.ts'
import { watchUsage } from '../usage.ts'
import type { BenchCase } from './case.ts'

const partitions = 30
const value = Buffer.alloc(1000, 1)

export function pacedCase (topic: string, turnMs: number): BenchCase {
  return {
    name: topic,
    open: async ({ addresses, pids }) => {
      const client = new RingMQ({ brokers: [...addresses] })
      await client.admin().ensureTopic({ name: topic, partitions, replicas: 3 })
      const producer = client.producer()
      return {
        turn: async () => {
          const used = watchUsage(pids)
          let sent = 0
          const stop = startSends(
            1000,
            async () => await producer.send({ topic, partition: sent++ % partitions, value })
          )
          await sleep(turnMs)
          const { p50, p99, failed } = await stop()
          if (failed > 0) throw new Error(`${failed} sends failed`)
          const details = { 'median ms': p50, 'p99 ms': p99 }
          return { ...used(), count: sent * value.length / 1e6, seconds: turnMs / 1000, details }
        },
        close: async () => await client.close()
      }
    }
  }
}
