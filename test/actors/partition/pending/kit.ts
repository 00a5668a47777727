/** Delayed messages of a partition with replicas on three brokers. */
import type { PendingCommand } from '../../../../src/actors/partition/messages.ts'
import { buildBatch, type RecordInput } from '../../../../src/protocol/record/records.ts'
import { isControl } from '../../../../src/protocol/record/record-batch.ts'
import { recordsIn } from '../../../broker/requests.ts'
import { PartitionCluster, type PartitionClusterOptions, type Replying } from '../replicated-kit.ts'

export const later = (value: string, delayMs: number, ownId?: string): RecordInput => ({
  value,
  headers: [
    { key: 'ringmq-delay-ms', value: String(delayMs) },
    ...ownId === undefined ? [] : [{ key: 'ringmq-delay-id', value: ownId }]
  ]
})

/** A record with headers whose names follow `ringmq-delay-`. */
export const record = (value: string | null, headers: Readonly<Record<string, string | number>>): RecordInput => ({
  value,
  headers: Object.entries(headers).map(([name, value]) => ({ key: `ringmq-delay-${name}`, value: String(value) }))
})

export async function setUp (
  options: PartitionClusterOptions = {}
): Promise<{ cluster: PartitionCluster, leader: Replying }> {
  const cluster = new PartitionCluster({ delays: true, ...options })
  return { cluster, leader: await cluster.elected() }
}

export const append = (...records: RecordInput[]): object => ({
  kind: 'append',
  acks: -1,
  records: buildBatch({ records, timestamp: 1_700_000_000_000 })
})

/** @returns the offsets in their ids */
export async function put (cluster: PartitionCluster, node: Replying, ...records: RecordInput[]): Promise<number[]> {
  const { errorCode, baseOffset } = await cluster.call(node, append(...records))
  if (errorCode !== 0) throw new Error(`error ${errorCode}`)
  return records.map((_, i) => baseOffset + i)
}

export const ask = (action: PendingCommand['action'], offset: number, dueMs?: number): object => ({
  kind: 'pending-command',
  action,
  messages: [{ offset, ownId: null, dueMs }]
})

/** The values of all messages in its log that consumers get, in their order. */
export const values = (node: Replying): string[] =>
  node.batches().filter(({ bytes }) => !isControl(bytes, 0)).flatMap(({ bytes }) =>
    recordsIn(bytes).map(({ value }) => value)
  )

export async function done (cluster: PartitionCluster): Promise<void> {
  if (cluster.crashes.length > 0) throw new Error(cluster.crashes.join('\n'))
  await cluster.close()
}
