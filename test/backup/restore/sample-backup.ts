/** Builds a small backup with the disagreements that a salvage can leave between partitions and their coordinators. */
import { Metadata } from '../../../src/actors/controller/metadata/metadata.ts'
import { GroupTable } from '../../../src/actors/coordinator/groups/group-table.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { TransactionTable } from '../../../src/actors/coordinator/transactions/transaction-table.ts'
import { writeManifest } from '../../../src/backup/catalog.ts'
import type { Manifest, PartitionCopy } from '../../../src/backup/manifest.ts'
import { dataFolder } from '../../../src/backup/names.ts'
import { putObject } from '../../../src/storage/objects/objects.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import type { MemberId, Offset, PartitionIndex, Term, TopicId } from '../../../src/base/ids.ts'
import { groupPartition } from '../../../src/protocol/domain/group-partition.ts'
import {
  groupsTopic,
  internalConfig,
  internalTopics,
  transactionsTopic
} from '../../../src/protocol/domain/internal-topics.ts'
import { votersOnly } from '../../../src/replication/raft/configuration.ts'
import { configurationBatch } from '../../../src/protocol/record/control-record.ts'
import { gapBatch } from '../../../src/protocol/record/gap-batch.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { LogEntries } from '../../../src/replication/replica/log-entries.ts'
import { type DerivedState, ReplicaState } from '../../../src/replication/replica/replica-state.ts'

export const sampleId = '20200101-000000-aaaa'
const at = Date.UTC(2020, 0, 1)
const term = 7 as Term
const oldMembers = [7, 8, 9] as MemberId[]
const idOf = (name: string): TopicId => Buffer.from(name.padEnd(16)).toString('hex', 0, 16) as TopicId
export const ordersId = idOf('orders')
export const jobsId = idOf('__jobs')
/** What the coordinator knows of each transaction that is open in `orders-0`. The producer ids are 1 to 6. */
const openTransactions = ['committing', 'open', 'unknown', 'finished', 'committing elsewhere', 'committing a later one']

/** The topic `orders` has three partitions, of which the backup lacks the last. The job queue is lost too. */
export async function writeSample (store: Store, fields: Partial<Manifest> = {}): Promise<Manifest> {
  const { id = sampleId } = fields
  let count = 0
  const put = async (...parts: Uint8Array[]) => await putObject(store, `${dataFolder('old')}${id}-${count++}`, parts)
  // Each log begins at offset 5, inside a gap that reaches to offset 10.
  const copyOf = async (
    topic: string,
    partition: number,
    state: DerivedState,
    batches: Uint8Array[] = []
  ): Promise<PartitionCopy> => {
    const [zero, first, ten] = [0, 5, 10] as [Offset, Offset, Offset]
    const end = batches.length === 0 ? first : ten + batches.length as Offset
    batches.forEach((batch, index) => stamp(batch, 0, ten + index, term))
    const gap = gapBatch({ offset: 0, endOffset: ten, term, forgottenMax: -1 })
    return {
      topic,
      topicId: idOf(topic),
      partition,
      firstOffset: first,
      previousTerm: term,
      logStart: first,
      visibleStart: first,
      visibleEnd: end,
      end,
      lastTerm: term,
      cleanEnd: 0,
      state: await put(new ReplicaState(votersOnly(oldMembers), state).snapshot()),
      chunks: batches.length === 0
        ? []
        : [{ ...await put(gap), start: zero, end: ten }, { ...await put(...batches), start: ten, end }]
    }
  }
  const manifest: Manifest = {
    id,
    clusterId: 'old',
    origin: 'salvage',
    createdMs: at,
    version: '1.0.0',
    featureLevel: 14,
    securityMode: 'off',
    metadata: { ...await put(new LogEntries(metadata()).snapshot()), end: 40 as Offset, lastTerm: term },
    partitions: [
      await copyOf('orders', 0, new PartitionState(), [
        configurationBatch(votersOnly(oldMembers)),
        ...openTransactions.map((value, index) =>
          buildBatch({
            records: [{ value }],
            timestamp: at,
            attributes: 0x10,
            producerId: index + 1,
            producerEpoch: 0,
            baseSequence: 0
          })
        ),
        message('last')
      ]),
      await copyOf('orders', 1, new PartitionState(), [1, 2, 3, 4, 5].map(second => message(id.padEnd(300), second))),
      await copyOf(groupsTopic.name, groupPartition('billing', groupsTopic.partitions), new LogEntries(groups())),
      await copyOf(transactionsTopic.name, 0, new LogEntries(transactions()))
    ],
    excluded: [],
    ...fields
  }
  await writeManifest(store, manifest)
  return manifest
}

const message = (value: string, second = 0): Uint8Array =>
  buildBatch({ records: [{ value }], timestamp: at + 1000 * second })

function metadata (): Metadata {
  const machine = new Metadata([])
  const create = (name: string, partitions: number, config: Record<string, string>): void => {
    const assignments = Array.from({ length: partitions }, () => oldMembers)
    machine.apply({ kind: 'topic-created', name, id: idOf(name), partitions, replicas: 3, config, assignments })
  }
  machine.apply({ kind: 'feature-finalized', level: 14 })
  create('orders', 3, {
    'segment.bytes': '1200',
    'index.interval.bytes': '64',
    'min.insync.replicas': '3',
    'leader.replication.throttled.replicas': '0:1'
  })
  for (const topic of internalTopics) create(topic.name, topic.partitions, internalConfig(topic))
  const [adding, removing] = [[10], [9]] as [MemberId[], MemberId[]]
  const move = { replicas: [...adding, ...oldMembers], adding, removing, origin: oldMembers }
  machine.apply({ kind: 'partition-reassigned', id: ordersId, partition: 0 as PartitionIndex, ...move })
  return machine
}

function groups (): GroupTable {
  const table = new GroupTable()
  const offsets = (offset: number, ...partitions: number[]) =>
    ({
      id: 'billing',
      at,
      topics: [[ordersId, partitions.map(partition => [partition, offset, term, ''] as const)]]
    }) as const
  table.apply({ kind: 'offsets', ...offsets(99, 0, 1, 2) })
  table.apply({ kind: 'offsets-pending', producerId: 1, epoch: 0, number: 1, ...offsets(12, 0) })
  table.apply({ kind: 'offsets-pending', producerId: 3, epoch: 0, number: 1, ...offsets(11, 1) })
  return table
}

function transactions (): TransactionTable {
  const table = new TransactionTable()
  for (const [index, id] of openTransactions.entries()) {
    if (id === 'unknown') continue
    const next = { producerId: index + 1, epoch: 0 }
    const step = { id, number: id.endsWith('later one') ? 3 : 1, at }
    table.apply({ kind: 'producer', id, ...next, previous: null, timeoutMs: 60_000, at })
    table.apply({ kind: 'joined', ...step, topics: [[ordersId, [id.endsWith('elsewhere') ? 2 : 0]]] })
    if (id === 'open') continue
    table.apply({ kind: 'ending', ...step, isCommit: true, cause: 'asked', markerEpoch: 0, next, previous: null })
    if (id === 'finished') table.apply({ kind: 'ended', ...step })
  }
  return table
}
