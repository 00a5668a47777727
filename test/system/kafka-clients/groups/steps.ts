/** The steps that the trials of consumer groups and share groups have in common. */
import assert from 'node:assert/strict'
import type { RingMQ } from '../../../../src/client/index.ts'
import { groupsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { groupPartition } from '../../../../src/protocol/domain/group-partition.ts'
import { type Rig, waitMsMax } from '../../stream-processors/rig.ts'
import { feed } from '../../stream-processors/traffic.ts'
import type { HistoryFile } from './history-file.ts'

type Partition = readonly [topic: string, index: number]

const batchRecords = 5

/** Sends numbered records to the partitions in turn, and counts them in `sent`. Returns the function that stops it. */
export function feedNumbers (rig: Rig, client: RingMQ, topic: string, sent: number[]): () => Promise<void> {
  const producer = client.producer()
  return feed(rig, async index => {
    const partition = index % sent.length
    const values = Array.from({ length: batchRecords }, () => String(sent[partition]!++))
    await producer.sendBatch(values.map(value => ({ topic, partition, value })))
  })
}

/** Returns the partition whose leader is the group's coordinator. */
export const coordinatingPartition = (group: string): Partition => [
  groupsTopic.name,
  groupPartition(group, groupsTopic.partitions)
]

/** Kills the leader of a partition, and starts it again once the other brokers have made progress without it. */
export async function killLeader (
  rig: Rig,
  partition: Partition,
  files: readonly HistoryFile[],
  progress: () => Promise<unknown>
): Promise<void> {
  const { cluster } = rig
  const broker = await rig.eventually(async () => await cluster.leaderOf(...partition) ?? assert.fail('no leader'))
  await cluster.kill(broker)
  for (const file of files) file.append(cluster.nodes[broker]!.name, 'killed')
  await progress()
  await cluster.start(broker)
  await cluster.isWhole(waitMsMax)
}

/** Waits until the brokers list the group with this type. A client may silently fall back to the classic protocol. */
export async function hasType (rig: Rig, group: string, type: string): Promise<void> {
  await rig.eventually(async () => {
    assert.equal((await rig.client.admin().listGroups()).find(({ id }) => id === group)?.type, type)
  })
}

export function listCounts (counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts).map(([what, count]) => `${count} ${what}`).join(', ')
}

/** Parses the value of a command-line option. */
export function wholeNumber (text: string): number {
  assert.match(text, /^\d{1,6}$/)
  return Number(text)
}

/** Parses a command-line option that lists some of the known names. */
export function choices<Name extends string> (text: string, known: readonly Name[]): Name[] {
  return text.split(',').map(word =>
    known.find(name => name === word) ?? assert.fail(`${word} is not in ${known.join()}`)
  )
}
