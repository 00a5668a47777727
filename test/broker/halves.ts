/** Helpers for tests of half messages at the protocol level. */
import type { ResponseToRead } from '../../src/protocol/api.ts'
import { halfCheck } from '../../src/protocol/apis/half-check.ts'
import { halfCommit } from '../../src/protocol/apis/half-commit.ts'
import { halfPrepare } from '../../src/protocol/apis/half-prepare.ts'
import { halfRollback } from '../../src/protocol/apis/half-rollback.ts'
import { halfState } from '../../src/protocol/apis/half-state.ts'
import { buildBatch, type BatchInput, type RecordInput } from '../../src/protocol/record/records.ts'
import type { RawClient } from '../support/raw-client.ts'
import { batchTimestampMs, recordsIn } from './requests.ts'

const topic = 'orders'

type Partition<A extends typeof halfCommit | typeof halfPrepare | typeof halfState> = ResponseToRead<
  A
>['topics'][number]['partitions'][number]
export type Decided = Partition<typeof halfCommit>['messages'][number]

/** @param transaction  `GROUP/TRANSACTION` */
export const half = (
  transaction: string,
  value = transaction,
  headers: Readonly<Record<string, string>> = {}
): RecordInput => ({
  value,
  headers: Object.entries({ 'ringmq-transaction': transaction, ...headers }).map(([key, value]) => ({ key, value }))
})

export async function prepare (
  client: RawClient,
  records: readonly RecordInput[],
  input: Partial<BatchInput> = {}
): Promise<Partition<typeof halfPrepare>> {
  const batch = buildBatch({ records, timestamp: batchTimestampMs, ...input })
  return (await client.call(halfPrepare, 0, {
    timeoutMs: 30_000,
    topics: [{ name: topic, partitions: [{ index: 0, records: batch }] }]
  })).topics[0]!.partitions[0]!
}

async function decide (
  client: RawClient,
  api: typeof halfCommit | typeof halfRollback,
  names: ReadonlyArray<number | string>
): Promise<Decided[]> {
  const messages = names.map(name => typeof name === 'number' ? { offset: name } : { ownId: name })
  const { errorCode, messages: decided } =
    (await client.call(api, 0, { topics: [{ name: topic, partitions: [{ index: 0, messages }] }] })).topics[0]!
      .partitions[0]!
  if (errorCode !== 0) throw new Error(`error ${errorCode}`)
  return decided
}

/** @param names  offsets, or `GROUP/TRANSACTION` */
export const commit = (client: RawClient, ...names: ReadonlyArray<number | string>): Promise<Decided[]> =>
  decide(client, halfCommit, names)
export const rollBack = (client: RawClient, ...names: ReadonlyArray<number | string>): Promise<Decided[]> =>
  decide(client, halfRollback, names)

export async function states (
  client: RawClient,
  options: { readonly inDoubtOnly?: boolean, readonly limit?: number, readonly afterOffset?: number } = {}
): Promise<Partition<typeof halfState>> {
  const { afterOffset = -1, ...more } = options
  return (await client.call(halfState, 0, {
    ...more,
    topics: [{ name: topic, partitions: [{ index: 0, afterOffset }] }]
  })).topics[0]!.partitions[0]!
}

/**
 * Waits as a producer of the group. @returns the messages that it is asked about: transaction, value, and which check
 * it is
 */
export async function check (
  client: RawClient,
  groupId: string,
  maxWaitMs = 60_000
): Promise<Array<[string | null, string, number]>> {
  const { errorCode, messages, records } =
    (await client.call(halfCheck, 0, { groupId, maxWaitMs, topics: [{ name: topic, partitions: [{ index: 0 }] }] }))
      .topics[0]!.partitions[0]!
  if (errorCode !== 0) throw new Error(`error ${errorCode}`)
  const values = recordsIn(records).map(({ value }) => value)
  return messages.map(({ ownId, attempts }, i) => [ownId, values[i]!, attempts])
}
