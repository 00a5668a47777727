/** Topics with messages in known places, and clients that end with the test. */
import type { Test } from 'tap'
import { type Broker, type BrokerOptions, type ConsumedMessage, type GroupOptions, RingMQ } from '../../src/index.ts'
import { offsetFetch } from '../../src/protocol/apis/offset-fetch.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { openBroker, openClient } from '../broker/kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { append, batchTimestampMs, createTopic } from '../broker/requests.ts'
import { fromCoordinator } from '../broker/retries.ts'

export const numbers = (count: number, from = 0): string[] => Array.from({ length: count }, (_, i) => String(from + i))
export const valuesOf = (messages: readonly ConsumedMessage[]): string[] => messages.map(({ value }) => String(value))
export const group = { group: 'readers', topics: ['numbers'], onError: () => {} } satisfies GroupOptions

export function connect (t: Test, { address }: Broker): RingMQ {
  const client = new RingMQ({ brokers: [address] })
  t.teardown(async () => await client.close())
  return client
}

/** A broker with the topic `numbers`. */
export async function openNumbers (
  t: Test,
  partitions = 1,
  options: BrokerOptions = {}
): Promise<{ broker: Broker, client: RingMQ, raw: RawClient }> {
  const broker = await openBroker(t, options)
  const raw = await openClient(t, broker)
  await createTopic(raw, 'numbers', partitions)
  return { broker, client: connect(t, broker), raw }
}

/** One batch; a value such as `a:1` has the key `a`. */
export async function put (raw: RawClient, values: readonly string[], partition = 0, topic = 'numbers'): Promise<void> {
  const records = values.map(value => ({ value, key: value.includes(':') ? value.split(':')[0]! : null }))
  const { errorCode } = await append(raw, topic, partition, buildBatch({ records, timestamp: batchTimestampMs }))
  if (errorCode !== 0) throw new Error(`the batch was refused with ${errorCode}`)
}

/** Where the group goes on with the first partitions of `numbers`; -1: it has committed nothing. */
export async function committedBy (raw: RawClient, partitions = 1): Promise<number[]> {
  const partitionIndexes = Array.from({ length: partitions }, (_, i) => i)
  const { topics } = await fromCoordinator(async () =>
    await raw.call(offsetFetch, 7, {
      groupId: group.group,
      topics: [{ name: 'numbers', partitionIndexes }],
      requireStable: true
    })
  )
  return topics[0]!.partitions.map(({ committedOffset }) => committedOffset)
}
