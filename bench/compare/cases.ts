/** The cases of the comparison, and the size of a turn in each. */
import { franzConsumer, franzProducer, javaConsumer, javaProducer } from '../peers/clients.ts'
import { appendCase } from './append-turns.ts'
import { batchesCase, fetchesCase, shareCase } from './bulk-turns.ts'
import { creationCase } from './creation-turns.ts'
import { everydayGroup } from './everyday-cases.ts'
import { fetchTurn } from './fetch-turns.ts'
import { delayedTurn, jobBatchesTurn, jobsTurn } from './pending-turns.ts'
import { replicaGroups } from './replica-cases.ts'
import type { Group, BenchCase, Target, Turn } from './case.ts'
import { burstCase, partitionsCase } from './saturated-turns.ts'

const benchCase = (name: string, turn: (target: Target) => Promise<Turn>): BenchCase => ({
  name,
  open: target => ({ turn: async () => await turn(target) })
})

export function allGroups (smoke: boolean, share: number): Group[] {
  const size = (messages: number): number => smoke ? messages / 100 : messages
  const pipelined = { connections: 8, inFlight: 5 }
  const small = { connections: 64, inFlight: 1, recordsPerBatch: 1, requests: 3000 }
  const short = [
    appendCase('one-record', { ...pipelined, recordsPerBatch: 1, requests: 4000 }),
    appendCase('small', small),
    appendCase('batches', { ...pipelined, recordsPerBatch: 15, requests: 1000 }),
    appendCase('lz4-batches', { ...pipelined, recordsPerBatch: 15, requests: 1000, compressed: true }),
    ...[
      { name: 'small-fetches', recordsPerBatch: 1, batches: 200, maxBytes: 1500 },
      { name: 'large-fetches', recordsPerBatch: 15, batches: 600, maxBytes: 1 << 20 }
    ].map(turn => benchCase(turn.name, async target => await fetchTurn(target, turn))),
    benchCase('jobs', async target => await jobsTurn(target, 'cycle', 1000)),
    benchCase('job-batches', jobBatchesTurn),
    benchCase('delayed', delayedTurn),
    // This case comes last, because its jobs stay in the queue.
    benchCase('job-puts', async target => await jobsTurn(target, 'put', 3000))
  ]
  const bulk = [
    batchesCase('java-batches', javaProducer, size(250_000)),
    batchesCase('franz-batches', franzProducer, size(500_000)),
    fetchesCase('java-fetches', javaConsumer, size(1_000_000)),
    fetchesCase('franz-fetches', franzConsumer, size(1_000_000)),
    shareCase('share-reads', size(400_000))
  ]
  const synced = [appendCase('one-synced', small), appendCase('small-synced', { ...small, partitions: 64 })]
  const partitions = [creationCase('creation', size(100), size(1200)), partitionsCase('64-synced', smoke)]
  return [
    { kind: 'plain', flush: 'os', isBulk: false, cases: short },
    { kind: 'tls', flush: 'os', isBulk: false, cases: [appendCase('small-tls', small)] },
    { kind: 'plain', flush: 'always', isBulk: false, cases: synced },
    { kind: 'plain', flush: 'always', isBulk: true, cases: partitions },
    { kind: 'plain', flush: 'os', isBulk: true, cases: bulk },
    everydayGroup(smoke, share),
    ...replicaGroups(smoke),
    // These cases come last, so that their brokers idle while the others run.
    { kind: 'plain', flush: 'os', isBulk: true, cases: [burstCase('burst', smoke)] },
    { kind: 'tls', flush: 'os', isBulk: true, cases: [burstCase('burst-tls', smoke)] }
  ]
}
