/** Collects and explains what the cluster still knows about one message. */
import { leadingBroker } from '../../protocol/domain/thread-node.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import type { DelayedMessage } from './delayed-message.ts'
import { parseMessageId } from './message-id.ts'
import { isReached } from '../reader/find-offsets.ts'
import { messagesIn, readBatches, type ReceivedMessage } from '../reader/topic-reader.ts'
import { spanAsText } from '../../base/text/span.ts'
import { timeoutSignal } from '../../base/host/real-timers.ts'

/** A delivery counts as late only if it is more than this overdue, because batching adds some delay anyway. */
const lateMsMin = 1000
/** The header of a delivered message that holds the time at which its producer created it. */
const createdHeader = 'ringmq-created-at'

/** Returns one line for each known fact about the message, other than its state. */
export async function timelineOf (cluster: Cluster, message: DelayedMessage, nowMs: number): Promise<string[]> {
  const { id, topic: name, state, due, deliveredOffset } = message
  if (id === null && message.awaitsTransaction === true) return [awaitsTransactionText(name!)]
  if (id === null) return [missText(message)]
  const { topicPrefix, partition, offset } = parseMessageId(id)!
  if (name === null) {
    return [
      `there is no topic whose id begins with ${topicPrefix}: it was deleted, with all its messages; ` +
      'a recreated topic has a new id'
    ]
  }
  const topic = (await cluster.topics([name]))[0]!
  const info = topic.partitions[partition]
  if (info === undefined) return [`topic ${name} has partitions 0 to ${topic.partitions.length - 1}, not ${partition}`]
  const lines = [`topic ${name}, partition ${partition}, led by broker ${leadingBroker(info)}`]
  if (message.foundIn !== undefined) lines.push(`its name is in use in the partitions ${message.foundIn.join(', ')}`)
  const { start, end } = (await cluster.offsets(topic, [partition])).get(partition)!
  if (state === 'waiting' || state === 'held') {
    const lateMs = nowMs - due!.getTime()
    lines.push(...conditionsOf(message))
    if (message.awaitsTransaction === true) lines.push(awaitsTransactionText(name))
    else if (lateMs > lateMsMin) {
      lines.push(
        `it is ${spanAsText(lateMs)} late: the leader may have been elected just now, its clock may be behind, ` +
          'or its disk may be full; its log says more'
      )
    }
  } else if (state === 'delivered' && deliveredOffset !== null) {
    if (deliveredOffset < start) {
      lines.push(
        `consumers can no longer read it: retention or delete-records removed the offsets below ${start}`
      )
    } else lines.push(...await deliveryOf(cluster, topic, partition, deliveredOffset))
  } else if (state === 'expired') {
    lines.push('the metric signals_unmatched_total counts the releases that have found no message')
  } else if (state === 'replaced') lines.push('query by its name to find the message that is pending now')
  else if (state === 'unknown') {
    if (offset < end || await isReached(cluster, topic.name, { partition, offset: offset + 1 })) {
      lines.push(...await otherMessageAt(cluster, topic, partition, offset, start))
    } else lines.push(`no message has had this id yet: the partition ends at offset ${end}`)
  }
  return lines
}

/** Says why a name has found no message. */
export function missText ({ unsearched }: DelayedMessage): string {
  return unsearched === undefined
    ? 'a name finds a message only while it waits; query by message id instead'
    : `it may wait in one of the partitions that have not replied: ${unsearched.slice(0, 20).join(', ')}`
}

const awaitsTransactionText = (topic: string): string =>
  'it, or a cancel, release or replacement that names it, cannot take effect until an open transaction of ' +
  `${topic} ends; see: ringmq transactions list`

function conditionsOf ({ afterReleaseMs, priority, cancels, releases }: DelayedMessage): string[] {
  const delay = afterReleaseMs === 0 ? 'as soon as' : `${spanAsText(afterReleaseMs ?? 0)} after`
  return [
    afterReleaseMs !== undefined && `it is delivered ${delay} it is released`,
    priority !== undefined && `its priority is ${priority}; among due messages the smallest goes first`,
    cancels !== undefined && `its delivery cancels the message with the name ${cancels}`,
    releases !== undefined && `its delivery releases the message with the name ${releases}`
  ].filter(line => line !== false)
}

async function deliveryOf (cluster: Cluster, topic: TopicInfo, partition: number, offset: number): Promise<string[]> {
  const delivered = await messageAt(cluster, topic, partition, offset)
  if (delivered === undefined) return []
  const header = delivered.headers.find(({ key }) => key === createdHeader)?.value
  const createdMs = header == null ? NaN : Number(Buffer.from(header).toString())
  const at = new Date(delivered.timestamp).toISOString()
  return Number.isNaN(createdMs)
    ? [`delivered at ${at}`]
    : [
      `created at ${new Date(createdMs).toISOString()}`,
      `delivered at ${at}, ${spanAsText(delivered.timestamp - createdMs)} later`
    ]
}

async function otherMessageAt (
  cluster: Cluster,
  topic: TopicInfo,
  partition: number,
  offset: number,
  start: number
): Promise<string[]> {
  const found = offset < start ? undefined : await messageAt(cluster, topic, partition, offset)
  return [
    found === undefined
      ? 'no delayed message had this id, or it ended so long ago that nothing is left of it'
      : 'at this offset there is a message that was not delayed: consumers got it at once'
  ]
}

/** Returns the message at exactly this offset, or undefined if there is none. */
async function messageAt (
  cluster: Cluster,
  topic: TopicInfo,
  partition: number,
  offset: number
): Promise<ReceivedMessage | undefined> {
  for await (const batches of readBatches(
    cluster,
    topic.name,
    [{ partition, offset, end: offset + 1 }],
    timeoutSignal(cluster.timeoutMs)
  )) {
    const [message] = messagesIn(batches)
    if (message !== undefined) return message
  }
  return undefined
}
