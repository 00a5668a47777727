/**
 * Writes the folders of `test/compat/0.1.0` anew, with brokers of the release that the checkout holds which is named as argument:
 *
 *     git worktree add /tmp/ringmq-0.1.0 05fa0a4 && (cd /tmp/ringmq-0.1.0 && npm ci)
 *     npx node test/compat/0.1.0/write-folders.ts /tmp/ringmq-0.1.0
 */
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { createPartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { deleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { compress, type Codec } from '../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { Clients, readStored } from './stored.ts'

const root = resolve(process.argv[2] ?? '.')
const target = import.meta.dirname
/** Old enough for any retention: what is kept, is kept because its topic says so. */
const timestamp = 1_700_000_000_000
const forever = { 'retention.ms': '-1' }

/** Ten records with keys, headers, an empty and a missing value, each a second after the one before. */
function tenRecords (name: string): RecordInput[] {
  return Array.from({ length: 10 }, (_, i) => ({
    key: i % 3 === 0 ? null : `key-${i}`,
    value: i === 4 ? null : i === 5 ? '' : `${name} ${i} `.repeat(20),
    timestampDelta: i * 1000,
    headers: i % 2 === 0 ? [] : [{ key: 'trace', value: `${name}-${i}` }, { key: 'empty', value: null }]
  }))
}

interface BatchOptions { readonly codec?: Codec, readonly producerId?: number, readonly baseSequence?: number, readonly number?: number }

function batch (name: string, { codec = 0, producerId, baseSequence, number = 0 }: BatchOptions = {}): Uint8Array {
  const records = tenRecords(`${name}-${number}`)
  const producer = producerId === undefined ? {} : { producerId, producerEpoch: 0, baseSequence: baseSequence! }
  return frameBatch({ records, attributes: codec, timestamp: timestamp + number * 10_000, ...producer }, compress(codec, encodeRecords(records)))
}

async function create (clients: Clients, name: string, partitions: number, replicas: number, config: Readonly<Record<string, string>>): Promise<void> {
  const configs = Object.entries({ ...forever, ...config }).map(([name, value]) => ({ name, value }))
  const { topics } = await (await clients.controller()).call(createTopics, 7, { topics: [{ name, numPartitions: partitions, replicationFactor: replicas, configs }], timeoutMs: 30_000 })
  if (topics[0]!.errorCode !== 0) throw new Error(`${name}: error ${topics[0]!.errorCode} ${topics[0]!.errorMessage}`)
}

/** Everything a topic can have, and what happens to topics: as much of it as fits into a small folder. */
async function fill (clients: Clients, replicas: number): Promise<void> {
  await create(clients, 'codecs', 1, replicas, {})
  for (const codec of [0, 1, 2, 3, 4] as const) await clients.append('codecs', 0, batch('codecs', { codec, number: codec }))
  await create(clients, 'segments', 2, replicas, {})
  for (let number = 0; number < 8; number++) for (const partition of [0, 1]) await clients.append('segments', partition, batch('segments', { number }))
  await clients.leader('segments', 1, async client => {
    const { topics } = await client.call(deleteRecords, 2, { topics: [{ name: 'segments', partitions: [{ index: 1, offset: 43 }] }], timeoutMs: 30_000 })
    return topics[0]!.partitions[0]!.errorCode === 0 ? true : undefined
  })
  await create(clients, 'settings', 1, replicas, {
    'retention.ms': '86400000', 'retention.bytes': '123456789', 'segment.bytes': '65536', 'max.message.bytes': '4096', 'ringmq.flush': 'os', 'min.insync.replicas': '1'
  })
  await create(clients, 'grown', 1, replicas, {})
  await clients.append('grown', 0, batch('grown'))
  await (await clients.controller()).call(createPartitions, 3, { topics: [{ name: 'grown', count: 3, assignments: null }], timeoutMs: 30_000, validateOnly: false })
  await clients.append('grown', 2, batch('grown'))
  await create(clients, 'gone', 1, replicas, {})
  await clients.append('gone', 0, batch('gone'))
  await (await clients.controller()).call(deleteTopics, 6, { topics: [{ name: 'gone' }], timeoutMs: 30_000 })
  await create(clients, 'idempotent', 1, replicas, {})
}

/** An idempotent producer; the test goes on where it ended. */
async function produceInOrder (clients: Clients, between: () => Promise<void>): Promise<{ id: number, nextSequence: number }> {
  const { producerId: id } = await (await clients.any()).call(initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 0 })
  await clients.append('idempotent', 0, batch('idempotent', { producerId: id, baseSequence: 0 }))
  await between()
  await clients.append('idempotent', 0, batch('idempotent', { producerId: id, baseSequence: 10, number: 1 }))
  return { id, nextSequence: 20 }
}

async function write (name: string, brokers: number): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'ringmq-compat-'))
  const cluster = await Cluster.start({ root, network: await openNetwork('plain', brokers), folder, flags: ['--threads', '1', '--log-segment-bytes', '16384'] })
  const clients = new Clients(cluster.addresses)
  try {
    await fill(clients, brokers)
    const producer = await produceInOrder(clients, async () => {
      if (brokers === 1) return
      // New terms, and a replica that falls behind and catches up.
      await cluster.stop(1)
      await clients.append('codecs', 0, batch('codecs', { number: 5 }))
      await cluster.start(1)
      await cluster.isHealthy('codecs', 60_000)
    })
    const topics = await readStored(clients, ['retention.ms', 'retention.bytes', 'segment.bytes', 'max.message.bytes', 'ringmq.flush', 'min.insync.replicas'])
    clients.close()
    // The last of several is killed: its folder is one that a crash leaves.
    for (const { index } of cluster.nodes) await (brokers > 1 && index === brokers - 1 ? cluster.kill(index) : cluster.stop(index))
    rmSync(join(target, name), { recursive: true, force: true })
    for (const { dataDir } of cluster.nodes) {
      // The lock is a socket, the reserve 16 MiB of nothing: a start makes both.
      cpSync(dataDir, join(target, name, basename(dataDir)), { recursive: true, filter: path => !/\/(lock|reserve)$/.test(path) })
    }
    writeFileSync(join(target, name, 'holds.json'), JSON.stringify({ producer, topics }, undefined, 2) + '\n')
  } finally {
    clients.close()
    await cluster.close()
    rmSync(folder, { recursive: true, force: true })
  }
}

await write('one', 1)
await write('three', 3)
