/** The rows of the comparison, and the size of a turn in each. */
import { franzConsumer, franzProducer, javaConsumer, javaProducer } from '../peers/clients.ts'
import { appendRow } from './append-turns.ts'
import { batchesRow, fetchesRow, shareRow } from './bulk-turns.ts'
import { creationRow } from './creation-turns.ts'
import { everydayGroup } from './everyday-rows.ts'
import { fetchTurn } from './fetch-turns.ts'
import { delayedTurn, jobBatchesTurn, jobsTurn } from './pending-turns.ts'
import { replicaGroups } from './replica-rows.ts'
import type { Group, Row, Target, Turn } from './row.ts'
import { burstRow, partitionsRow } from './saturated-turns.ts'

const row = (name: string, turn: (target: Target) => Promise<Turn>): Row => ({
  name,
  open: target => ({ turn: async () => await turn(target) })
})

export function allGroups (smoke: boolean, share: number): Group[] {
  const size = (messages: number): number => smoke ? messages / 100 : messages
  const pipelined = { connections: 8, inFlight: 5 }
  const small = { connections: 64, inFlight: 1, recordsPerBatch: 1, requests: 3000 }
  const short = [
    appendRow('one-record', { ...pipelined, recordsPerBatch: 1, requests: 4000 }),
    appendRow('small', small),
    appendRow('batches', { ...pipelined, recordsPerBatch: 15, requests: 1000 }),
    appendRow('lz4-batches', { ...pipelined, recordsPerBatch: 15, requests: 1000, compressed: true }),
    ...[
      { name: 'small-fetches', recordsPerBatch: 1, batches: 200, maxBytes: 1500 },
      { name: 'large-fetches', recordsPerBatch: 15, batches: 600, maxBytes: 1 << 20 }
    ].map(turn => row(turn.name, async target => await fetchTurn(target, turn))),
    row('jobs', async target => await jobsTurn(target, 'cycle', 1000)),
    row('job-batches', jobBatchesTurn),
    row('delayed', delayedTurn),
    // This row comes last, because its jobs stay in the queue.
    row('job-puts', async target => await jobsTurn(target, 'put', 3000))
  ]
  const bulk = [
    batchesRow('java-batches', javaProducer, size(250_000)),
    batchesRow('franz-batches', franzProducer, size(500_000)),
    fetchesRow('java-fetches', javaConsumer, size(1_000_000)),
    fetchesRow('franz-fetches', franzConsumer, size(1_000_000)),
    shareRow('share-reads', size(400_000))
  ]
  const synced = [appendRow('one-synced', small), appendRow('small-synced', { ...small, partitions: 64 })]
  const partitions = [creationRow('creation', size(100), size(1200)), partitionsRow('64-synced', smoke)]
  return [
    { kind: 'plain', flush: 'os', isBulk: false, rows: short },
    { kind: 'tls', flush: 'os', isBulk: false, rows: [appendRow('small-tls', small)] },
    { kind: 'plain', flush: 'always', isBulk: false, rows: synced },
    { kind: 'plain', flush: 'always', isBulk: true, rows: partitions },
    { kind: 'plain', flush: 'os', isBulk: true, rows: bulk },
    everydayGroup(smoke, share),
    ...replicaGroups(smoke),
    // These rows come last, so that their brokers idle while the others run.
    { kind: 'plain', flush: 'os', isBulk: true, rows: [burstRow('burst', smoke)] },
    { kind: 'tls', flush: 'os', isBulk: true, rows: [burstRow('burst-tls', smoke)] }
  ]
}
