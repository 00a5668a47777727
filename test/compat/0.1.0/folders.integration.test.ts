/** Folders that brokers of 0.1.0 wrote, opened by today's: every record, setting, offset and producer's place is there. `write-folders.ts` made them. */
import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { startBroker } from '../../../src/index.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { append, batchOf } from '../../broker/requests.ts'
import { freePort } from '../../support/ports.ts'
import { Clients, readStored, type StoredTopic } from './stored.ts'

interface Holds {
  readonly producer: { readonly id: number, readonly nextSequence: number }
  readonly topics: Readonly<Record<string, StoredTopic>>
}

/** Starts a broker on a copy of each folder. */
async function open (t: Test, name: string, brokers: number): Promise<{ clients: Clients, holds: Holds }> {
  const folder = await temporaryFolder(t)
  const written = join(import.meta.dirname, name)
  cpSync(written, folder, { recursive: true })
  const raft = await Promise.all(Array.from({ length: brokers }, async () => `127.0.0.1:${await freePort()}`))
  const running = await Promise.all(raft.map(async (raftAddr, index) => await startBroker({
    ...brokers === 1 ? {} : { raftAddr, discoveryEndpoints: raft },
    nodeId: `broker-${index + 1}`,
    dataDir: join(folder, `broker-${index + 1}`),
    port: 0,
    threads: 1,
    logSegmentBytes: 16384,
    loggingLevel: 'fatal'
  })))
  const clients = new Clients(running.map(({ address }) => address))
  t.teardown(async () => {
    clients.close()
    await Promise.all(running.map(async broker => await broker.close()))
  })
  return { clients, holds: JSON.parse(readFileSync(join(written, 'holds.json'), 'utf8')) as Holds }
}

for (const [name, brokers] of [['one', 1], ['three', 3]] as const) {
  t.test(`what ${name} of 0.1.0 stored`, async t => {
    const { clients, holds } = await open(t, name, brokers)
    const settings = Object.keys(Object.values(holds.topics)[0]!.settings)
    t.strictSame(await readStored(clients, settings), holds.topics)

    const { id, nextSequence } = holds.producer
    const from = (baseSequence: number): Uint8Array => batchOf(Array<string>(10).fill('again'), { producerId: id, producerEpoch: 0, baseSequence })
    const last = holds.topics['idempotent']!.partitions[0]!.batches.at(-1)!
    t.equal(`${await clients.append('idempotent', 0, from(nextSequence - 10))}`, last.split('-')[0], 'a batch that is sent again is answered with its place')
    const gap = await clients.leader('idempotent', 0, async client => (await append(client, 'idempotent', 0, from(nextSequence + 10))).errorCode)
    t.equal(gap, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    await clients.append('idempotent', 0, from(nextSequence))
    t.strictSame((await readStored(clients, settings))['idempotent']!.partitions[0]!.batches.slice(0, -1), holds.topics['idempotent']!.partitions[0]!.batches, 'the producer goes on')
    const { producerId } = await (await clients.any()).call(initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 0 })
    t.ok(producerId > id, 'no producer gets an id twice')
  })
}
