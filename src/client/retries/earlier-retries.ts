/**
 * Moves a group that is new to a topic to the end of its retry topic. The messages there belong to an earlier group of
 * the same name, and are copies of those in the topic itself.
 */
import { readMessage } from '../admin/blocked-keys.ts'
import { GroupAdmin } from '../admin/group-admin.ts'
import type { Cluster, OffsetRange } from '../cluster/cluster.ts'
import { retrying } from '../deadlines.ts'
import { BrokerError } from '../errors/broker-error.ts'
import { messageOf } from '../reader/message-feed.ts'
import { messagesIn, readBatches } from '../reader/topic-reader.ts'
import { originalOf } from './failed-message.ts'
import type { RetryNames } from './retry-names.ts'

type Range = OffsetRange & { readonly partition: number }

/** Call it before joining. A consumer group must read the topics from their start. */
export async function skipEarlierRetries (
  cluster: Cluster,
  group: string,
  all: readonly RetryNames[],
  type: 'classic' | 'share'
): Promise<void> {
  const admin = new GroupAdmin(cluster)
  const unreadOf = async <Names extends RetryNames>(some: readonly Names[]): Promise<Names[]> => {
    if (some.length === 0) return []
    const known = Map.groupBy(await admin.offsets(group, type), ({ topic }) => topic)
    return some.filter(({ topic, retries }) =>
      !known.has(retries) && (known.get(topic) ?? []).every(({ offset }) => type === 'share' && offset <= 0)
    )
  }
  const found = await Promise.all((await unreadOf(all)).map(async names => {
    const ranges = await rangesOf(cluster, names.retries)
    // A repeat is better than skipping a message's last copy.
    const skipped = ranges.length === 0 || await hasOriginals(cluster, names, ranges) ? ranges : []
    return { ...names, ends: skipped.map(({ partition, end }) => ({ topic: names.retries, partition, offset: end })) }
  }))
  // Another consumer may have come, added retries and gone while the ends were read.
  const offsets = (await unreadOf(found.filter(({ ends }) => ends.length > 0))).flatMap(({ ends }) => ends)
  if (offsets.length === 0) return
  await admin.commit(group, offsets, type).catch(error => {
    // Another consumer has joined first, and has done the same before.
    if (!(error instanceof BrokerError && ['NON_EMPTY_GROUP', 'UNKNOWN_MEMBER_ID'].includes(error.code))) throw error
  })
}

/** Whether the topic has all its messages, and has not been deleted and created again since the oldest retries. */
async function hasOriginals (cluster: Cluster, names: RetryNames, retries: readonly Range[]): Promise<boolean> {
  const ranges = await rangesOf(cluster, names.topic)
  if (ranges.some(({ start }) => start > 0)) return false
  for (const { partition, start, end } of retries) {
    const positions = [{ partition, offset: start, end }]
    for await (const batches of readBatches(cluster, names.retries, positions, cluster.closed)) {
      const [first] = messagesIn(batches)
      if (first === undefined) continue
      const copy = originalOf(messageOf({ topic: names.retries, partition }, first), names)
      if (!ranges.some(range => range.partition === copy.partition && copy.offset < range.end)) return false
      const original = await cluster.askLeaders(names.topic, topic => readMessage(cluster, topic, copy))
      if (original?.timestamp !== copy.timestamp) return false
      break
    }
  }
  return true
}

/** Leaves out the partitions that never had a message. */
async function rangesOf (cluster: Cluster, name: string): Promise<Range[]> {
  return await retrying(cluster.timeoutMs, async () => {
    const [topic] = await cluster.existingTopics([name])
    if (topic === undefined) return []
    const ranges = await cluster.offsets(topic, topic.partitions.map(({ index }) => index))
    return Array.from(ranges, ([partition, range]) => ({ partition, ...range })).filter(({ end }) => end > 0)
  })
}
