/**
 * Finds the keys that hold up messages in a share group. A leader identifies a key only by the offset of its first
 * unfinished message, so that the key itself stays hidden from clients that may not read the topic.
 */
import { askEach, topicsAtOnce } from '../cluster/shared-lookups.ts'
import { spanAsText } from '../../base/text/span.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { isSkipHolder } from '../../protocol/domain/share-skip.ts'
import { describeShareKeys } from '../../protocol/apis/describe-share-keys.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { topicsOf } from '../cluster/topic-ids.ts'
import { fetchBatches } from '../cluster/wire.ts'
import { check, checkTopic } from '../errors/broker-error.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { messagesIn, type ReceivedMessage } from '../reader/topic-reader.ts'
import { requireIntact } from '../reader/intact-batches.ts'
import { byPartition, GroupAdmin } from './group-admin.ts'

/** A key whose first unfinished message has failed, or has others waiting for it. See `admin.listBlockedKeys`. */
export interface BlockedKey {
  readonly topic: string
  readonly partition: number
  /** The offset of the key's first unfinished message. Read that message to learn the key. */
  readonly offset: number
  /** The number of later messages that wait for it, as far as the leader has looked ahead. */
  readonly waiting: number
  /** How often the message has been delivered. */
  readonly attempts: number
  /** The id of the member that is working on the message, if any. */
  readonly member: string | null
  /** How long ago the message first failed, or null if it has not. */
  readonly failingMs: number | null
  /** For at least how long a member has been working on the message, or null if none is. */
  readonly runningMs: number | null
  /** The last error of the SDK's handler. It is null without Read on the topic, and for other clients. */
  readonly lastError: string | null
  /** Whether so many messages wait behind blocked keys that the partition's other keys have stopped too. */
  readonly isWindowFull: boolean
  /** Why the message is not finished, in words. */
  readonly reason: string
}

const feature = 'order by key'
const keysPerPartition = 10

/** What holds up a share group. */
export interface Holdups {
  readonly keys: BlockedKey[]
  /** The number of further keys. */
  readonly omitted: number
  /** The partitions in which the later messages of some keys wait outside the window. */
  readonly parked: Array<Pick<BlockedKey, 'topic' | 'partition'> & { keys: number, messages: number }>
  /** The partitions whose leaders hold back the messages of all keys, each with the reason in words. */
  readonly waits: Array<Pick<BlockedKey, 'topic' | 'partition' | 'reason'>>
}

const waitReasons = new Map(Object.entries({
  'window-full': 'the messages of blocked or busy keys fill the window',
  'lock-limit': 'the members hold as many messages as share.partition.max.record.locks allows',
  'inherited-lock': "a lock from the partition's previous leader must end first",
  unreadable: "the leader cannot read the next messages; see the broker's log",
  coordinator: "the group's coordinator is not storing its progress",
  memory: 'the memory for share groups is used up'
}))

/** A shorter time says only that two requests came close together. */
const slowMs = 1000
const rankOf = (key: BlockedKey): number => key.failingMs === null ? Number((key.runningMs ?? 0) >= slowMs) : 2

/** Joins the responses of several leaders, with the worst keys first. */
export const joinHoldups = (parts: readonly Holdups[]): Holdups => ({
  keys: parts.flatMap(({ keys }) => keys).sort((a, b) =>
    rankOf(b) - rankOf(a) || b.waiting - a.waiting || a.offset - b.offset
  ),
  omitted: parts.reduce((sum, { omitted }) => sum + omitted, 0),
  parked: parts.flatMap(({ parked }) => parked).sort(byPartition),
  waits: parts.flatMap(({ waits }) => waits).sort(byPartition)
})

/** Asks the leaders of all the group's topics. After a leader change it retries until the timeout. */
export async function findHoldups (cluster: Cluster, group: string, keysMax = keysPerPartition): Promise<Holdups> {
  const offsets = await new GroupAdmin(cluster).offsets(group, 'share')
  const ask = async (topic: TopicInfo): Promise<Holdups[]> =>
    await Promise.all(leadersOf(topic).map(async leader => await holdupsAt(cluster, group, topic, leader, keysMax)))
  return joinHoldups(await askEach(topicsOf(offsets), topicsAtOnce, async name => await cluster.askLeaders(name, ask)))
}

export const leadersOf = ({ partitions }: TopicInfo): number[] => [...new Set(partitions.map(({ leader }) => leader))]

/** Asks one leader about its partitions of a topic, without retries. */
export async function holdupsAt (
  cluster: Cluster,
  groupId: string,
  { name, partitions }: TopicInfo,
  leader: number,
  keysMax = keysPerPartition
): Promise<Holdups> {
  const led = partitions.filter(one => one.leader === leader).map(({ index }) => index)
  const request = { groupId, topics: [{ name, partitions: led }], chainsMax: keysMax }
  const response = await requestExtension(await cluster.to(leader), describeShareKeys, request, feature)
  check(response.errorCode, response.errorMessage, { group: ['Describe', groupId] })
  return joinHoldups(
    response.topics.flatMap(({ partitions }) => partitions).map(one => {
      checkTopic(name, one.errorCode, one.errorMessage, 'Describe')
      const place = { topic: name, partition: one.index }
      const keys = one.chains.map(key => ({
        ...place,
        offset: key.headOffset,
        waiting: key.length - 1,
        attempts: key.attempts,
        member: key.holder,
        failingMs: key.failingMs < 0 ? null : key.failingMs,
        runningMs: key.holder === null ? null : key.runningMs,
        lastError: key.lastError,
        isWindowFull: one.waitReason === 'window-full',
        reason: reasonOf(key)
      }))
      const reason = one.waitReason && (waitReasons.get(one.waitReason) ?? one.waitReason)
      const parked = one.parkedKeys === 0 ? [] : [{ ...place, keys: one.parkedKeys, messages: one.parkedRecords }]
      return { keys, omitted: one.omittedChains, parked, waits: reason === null ? [] : [{ ...place, reason }] }
    })
  )
}

function reasonOf (
  key: Readonly<{ holder: string | null, failingMs: number, runningMs: number, remainingMs: number }>
): string {
  const failing = key.failingMs < 0 ? '' : `failing for ${spanAsText(key.failingMs)}; `
  if (isSkipHolder(key.holder)) return `${failing}an operator has begun to skip it`
  if (failing === '' && key.runningMs >= slowMs) {
    return `a member is working on it, for ${spanAsText(key.runningMs)} so far`
  }
  if (key.holder !== null) return `${failing}a member is working on it`
  return failing + (key.remainingMs > 0 ? `next attempt in ${spanAsText(key.remainingMs)}` : 'waiting for a member')
}

/** The broker returns the first batch whatever its size. */
const oneBatch = { maxWaitMs: 0, maxBytes: 1, partitionMaxBytes: 1 }

/** Reads the key with the client's own rights. Returns undefined if the message is denied, deleted or unreadable. */
export async function readKey (
  cluster: Cluster,
  topic: TopicInfo,
  blocked: BlockedKey
): Promise<Uint8Array | null | undefined> {
  const message = await readMessage(cluster, topic, blocked).catch((error: unknown) => {
    if (error instanceof ConnectionError) throw error
    return undefined
  })
  // The copy lets the rest of the batch be collected.
  return message?.key && Uint8Array.from(message.key)
}

/** Returns undefined if the message has been deleted. */
export async function readMessage (
  cluster: Cluster,
  topic: TopicInfo,
  { partition, offset }: Pick<BlockedKey, 'partition' | 'offset'>
): Promise<ReceivedMessage | undefined> {
  const leader = await cluster.to(topic.partitions[partition]!.leader)
  const { partitions: [fetched] } = await fetchBatches(leader, topic.name, [{ partition, offset }], oneBatch)
  if (fetched?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return undefined
  // An empty response proves no deletion: the client may be throttled, or the leader may be new.
  const errorCode = fetched?.errorCode || (fetched?.records.length ? ErrorCode.NONE : ErrorCode.OFFSET_NOT_AVAILABLE)
  checkTopic(topic.name, errorCode, null, 'Read')
  const { bytes } = requireIntact({ topic: topic.name, partition }, fetched!.records, offset)
  const [message] = messagesIn({ partition, offset, end: offset + 1, bytes })
  return message
}
