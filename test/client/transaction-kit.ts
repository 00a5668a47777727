/** Shared by the transaction tests: read-committed views of topics, and clusters with the older protocol version. */
import type { Test } from 'tap'
import { parseAddress } from '../../src/base/address.ts'
import { Cluster } from '../../src/client/cluster/cluster.ts'
import { Connection } from '../../src/client/cluster/connection.ts'
import type { Isolation } from '../../src/client/cluster/isolation.ts'
import { type FetchedBatches, messagesIn, readBatches } from '../../src/client/reader/topic-reader.ts'
import { batchBytesOf, codecOf, isControl } from '../../src/protocol/record/record-batch.ts'

export interface FoundRecord {
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: string | undefined
  readonly value: string | undefined
  readonly headers: Readonly<Record<string, string | undefined>>
}

/** Returns the current batches of a topic, ordered by partition and offset. */
async function batchesIn (address: string, topic: string, isolation: Isolation): Promise<FetchedBatches[]> {
  const cluster = new Cluster({ brokers: [parseAddress(address)!], timeoutMs: 30_000 })
  try {
    const { offsets } = await cluster.topicWithOffsets(
      topic,
      ({ partitions }) => partitions.map(({ index }) => index),
      isolation
    )
    const positions = Array.from(offsets, ([partition, { start, end }]) => ({ partition, offset: start, end }))
    const found = await Array.fromAsync(
      readBatches(cluster, topic, positions, AbortSignal.timeout(60_000), { isolation })
    )
    return found.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
  } finally {
    cluster.close()
  }
}

const text = (bytes: Uint8Array | null): string | undefined =>
  bytes === null ? undefined : Buffer.from(bytes).toString()

export async function recordsIn (
  address: string,
  topic: string,
  isolation: Isolation = 'read-committed'
): Promise<FoundRecord[]> {
  return (await batchesIn(address, topic, isolation)).flatMap(batches =>
    Array.from(messagesIn(batches), ({ key, value, headers, ...place }) => ({
      ...place,
      partition: batches.partition,
      key: text(key),
      value: text(value),
      headers: Object.fromEntries(headers.map(({ key, value }) => [key, text(value)]))
    }))
  )
}

export async function valuesIn (address: string, topic: string, isolation?: Isolation): Promise<string[]> {
  return (await recordsIn(address, topic, isolation)).map(({ value }) => value!)
}

/** The codec of each batch. */
export async function codecsIn (address: string, topic: string): Promise<number[]> {
  return (await batchesIn(address, topic, 'read-uncommitted')).flatMap(({ bytes }) => {
    const codecs: number[] = []
    for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at)) {
      if (!isControl(bytes, at)) codecs.push(codecOf(bytes, at))
    }
    return codecs
  })
}

/** Until the test ends, clients of this process find clusters whose transactions have version 1: brokers serve both. */
export function offerVersion1 (t: Test): void {
  const { request: original } = Connection.prototype
  Connection.prototype.request = async function (api, version, request) {
    const response = await original.call(this, api, version, request)
    return (api.name === 'apiVersions' ? { ...response, finalizedFeatures: [] } : response) as never
  }
  t.teardown(() => {
    Connection.prototype.request = original
  })
}
