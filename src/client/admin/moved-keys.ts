/**
 * Finds what added partitions would break, because they send most keys to another partition. It sees only the groups
 * that the client may describe, and not what producers send after the check.
 */
import { timeoutSignal } from '../../base/host/real-timers.ts'
import { isRingMQ } from '../cluster/api-version.ts'
import type { Cluster, OffsetRange, TopicInfo } from '../cluster/cluster.ts'
import { askEach } from '../cluster/shared-lookups.ts'
import { orderedTopic } from '../ordered/slot-list.ts'
import { messagesIn, readBatches } from '../reader/topic-reader.ts'
import { GroupAdmin } from './group-admin.ts'
import { positionsOf } from './group-lag.ts'

/** The most unread bytes that are searched for a key. */
const searchedBytesMax = 64 * 2 ** 20
const groupsAtOnce = 20

/** Returns the harm and its remedy, or undefined if there is none. */
export async function harmOfMovedKeys (cluster: Cluster, name: string): Promise<string | undefined> {
  const { topic, offsets } = await cluster.topicWithOffsets(name, undefined, 'read-committed')
  if (offsets.values().every(({ start, end }) => start >= end)) return undefined
  const settings = await cluster.effectiveSettings(name, ['cleanup.policy', 'ringmq.dedup'])
  const remedy = 'copy the messages to a new topic with more partitions'
  if (settings.get('cleanup.policy')?.includes('compact') === true) {
    return `it is compacted, so old values of keys would stay, and deleted keys would come back; ${remedy}`
  }
  if ((settings.get('ringmq.dedup') ?? 'off') !== 'off') {
    return `its deduplication would miss the duplicates of earlier messages; ${remedy}`
  }
  // Ordered messages keep their partitions.
  const slots = await isRingMQ(await cluster.any()) ? (await orderedTopic(cluster, topic)).slots : []
  return slots.some(count => count > 0) ? undefined : await unreadKeys(cluster, topic, offsets)
}

async function unreadKeys (
  cluster: Cluster,
  { name }: TopicInfo,
  ranges: ReadonlyMap<number, OffsetRange>
): Promise<string | undefined> {
  const readers = await readersOf(cluster, name)
  const positions = Array.from(ranges, ([partition, { start, end }]) => {
    // Without a group, the first one to come will read everything.
    const [last] = readers.map(({ id, offsets }) => ({ id, offset: offsets.get(partition) ?? 0 }))
      .sort((a, b) => a.offset - b.offset)
    return { partition, offset: Math.max(start, last?.offset ?? 0), end, group: last?.id }
  })
  const remedy = 'stop the producers until the consumers have caught up'
  const signal = timeoutSignal(cluster.timeoutMs)
  let bytes = 0
  for await (const batches of readBatches(cluster, name, positions, signal, { isolation: 'read-committed' })) {
    if (messagesIn(batches).some(({ key }) => key !== null)) {
      const { group } = positions.find(({ partition }) => partition === batches.partition)!
      const who = group === undefined ? 'no group has read its' : `group ${group} has unread`
      return `${who} messages with keys, which newer ones could overtake; ${remedy}`
    }
    if ((bytes += batches.bytes.length) > searchedBytesMax) break
  }
  if (bytes <= searchedBytesMax && !signal.aborted) return undefined
  return `it has too many unread messages to check whether any has a key; ${remedy}`
}

/** Returns the groups that have members or offsets in the topic, with their offsets by partition. */
async function readersOf (cluster: Cluster, name: string) {
  const admin = new GroupAdmin(cluster)
  return await askEach(await admin.list(), groupsAtOnce, async ({ id, type }) => {
    const positions = positionsOf({ members: (await admin.find(id))?.members }, await admin.offsets(id, type))
      .filter(({ topic }) => topic === name)
    const offsets = new Map(positions.map(({ partition, committed }) => [partition, committed]))
    return offsets.size === 0 ? [] : [{ id, offsets }]
  })
}
