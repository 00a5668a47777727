/** What brokers hold, as they answer it themselves: taken when the folders of `test/compat/0.1.0` were written, and again by the test that opens them. */
import { createHash } from 'node:crypto'
import { describeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import {
  batchBytesOf, baseOffsetOf, codecOf, isControl, nextOffsetOf, producerEpochOf, producerIdOf, recordCountOf, validateStoredBatch
} from '../../../src/protocol/record/record-batch.ts'
import { RawClient } from '../../support/raw-client.ts'
import { append, fetchFrom, offsetAt } from '../../broker/requests.ts'

const earliest = -2
const sleep = async (ms: number): Promise<void> => await new Promise(resolve => setTimeout(resolve, ms))

/** A partition's content; of its batches those of clients, as each new leader adds a mark of its own. */
export interface StoredPartition {
  readonly start: number
  /** `FIRST-LAST COUNT CODEC PRODUCER/EPOCH SHA256`, of all bytes but those that a leader writes. */
  readonly batches: readonly string[]
}

export interface StoredTopic {
  readonly id: string
  /** The settings of its own. */
  readonly settings: Readonly<Record<string, string | null>>
  readonly partitions: readonly StoredPartition[]
}

/** The clients of one broker or cluster: each partition is asked for at its leader. */
export class Clients {
  readonly #addresses: readonly string[]
  readonly #open = new Map<string, RawClient>()

  constructor (addresses: readonly string[]) {
    this.#addresses = addresses
  }

  async at (address: string): Promise<RawClient> {
    const open = this.#open.get(address)
    if (open !== undefined && !open.isClosed) return open
    const client = await RawClient.connect(address)
    this.#open.set(address, client)
    return client
  }

  async any (): Promise<RawClient> {
    return await this.at(this.#addresses[0]!)
  }

  async controller (): Promise<RawClient> {
    const { brokers, controllerId } = await (await this.any()).call(metadata, 12, { topics: [], allowAutoTopicCreation: false })
    const { host, port } = brokers.find(({ nodeId }) => nodeId === controllerId)!
    return await this.at(`${host}:${port}`)
  }

  /** Calls `use` with a client of the partition's leader until it returns something: leaders change. */
  async leader<T> (topic: string, partition: number, use: (client: RawClient) => Promise<T | undefined>): Promise<T> {
    for (let tries = 0; tries < 1000; tries++) {
      const { brokers, topics } = await (await this.any()).call(metadata, 12, { topics: [{ name: topic }], allowAutoTopicCreation: false })
      const leaderId = topics[0]!.partitions.find(({ index }) => index === partition)?.leaderId
      const leader = brokers.find(({ nodeId }) => nodeId === leaderId)
      const done = leader === undefined ? undefined : await this.at(`${leader.host}:${leader.port}`).then(use).catch(() => undefined)
      if (done !== undefined) return done
      await sleep(20)
    }
    throw new Error(`${topic}/${partition} has no leader that answers`)
  }

  /** @returns the first offset of the batch */
  async append (topic: string, partition: number, batch: Uint8Array): Promise<number> {
    return await this.leader(topic, partition, async client => {
      const { errorCode, baseOffset } = await append(client, topic, partition, batch)
      return errorCode === 0 ? baseOffset : undefined
    })
  }

  close (): void {
    for (const client of this.#open.values()) client.close()
  }
}

/** Everything that users stored: topics with their settings, and each batch of each partition. */
export async function readStored (clients: Clients, settings: readonly string[]): Promise<Record<string, StoredTopic>> {
  const client = await clients.any()
  const { topics } = await client.call(metadata, 12, { topics: null, allowAutoTopicCreation: false })
  const found: Record<string, StoredTopic> = {}
  for (const { name, topicId, partitions } of topics.filter(({ isInternal }) => !isInternal).toSorted((a, b) => a.name! < b.name! ? -1 : 1)) {
    const resources = [{ resourceType: 2, resourceName: name!, configurationKeys: [...settings] }]
    const { results } = await client.call(describeConfigs, 4, { resources })
    found[name!] = {
      id: topicId,
      settings: Object.fromEntries(results[0]!.configs.map(({ name, value }) => [name, value] as const).sort()),
      partitions: await Promise.all(partitions.toSorted((a, b) => a.index - b.index).map(async ({ index }) => await readPartition(clients, name!, index)))
    }
  }
  return found
}

async function readPartition (clients: Clients, topic: string, partition: number): Promise<StoredPartition> {
  return await clients.leader(topic, partition, async client => {
    const { errorCode, offset: start } = await offsetAt(client, topic, earliest, { partition })
    if (errorCode !== 0) return undefined
    const batches: string[] = []
    for (let offset = start; ;) {
      const { errorCode, records, highWatermark } = (await fetchFrom(client, [{ topic, partition, offset }])).topics[0]!.partitions[0]!
      if (errorCode !== 0) return undefined
      if (offset >= highWatermark) return { start, batches }
      for (let at = 0; at < records!.length; at += batchBytesOf(records!, at)) {
        if (validateStoredBatch(records!, at, records!.length) !== 0) throw new Error(`${topic}/${partition}: a damaged batch at ${offset}`)
        if (!isControl(records!, at)) batches.push(describeBatch(records!, at))
        offset = nextOffsetOf(records!, at)
      }
    }
  })
}

function describeBatch (bytes: Uint8Array, at: number): string {
  const hash = createHash('sha256').update(bytes.subarray(at + 16, at + batchBytesOf(bytes, at))).digest('hex').slice(0, 16)
  return `${baseOffsetOf(bytes, at)}-${nextOffsetOf(bytes, at) - 1} ${recordCountOf(bytes, at)} ${codecOf(bytes, at)} ${producerIdOf(bytes, at)}/${producerEpochOf(bytes, at)} ${hash}`
}
