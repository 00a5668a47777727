/** Ends the waits of a share group's failed and postponed messages. */
import { bytesOrNull } from '../../base/buffers.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { skipShareRecord } from '../../protocol/apis/skip-share-record.ts'
import { type Bytes, isBytes, requireKnownOptions, requirePositionFields, requireTopic } from '../arguments.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { askEach } from '../cluster/shared-lookups.ts'
import type { AssignedPartition } from '../consumer/assignment.ts'
import { requireWhole } from '../consumer/consumer-options.ts'
import { BrokerError, check, checkTopic } from '../errors/broker-error.ts'
import { invalidArgument, RingMQError, shown } from '../errors/error.ts'
import { retryNames } from '../retries/retry-names.ts'
import { GroupAdmin } from './group-admin.ts'
import type { MessagePosition } from './skip-message.ts'

/**
 * The messages for `admin.retryNow`: those of one key in an ordered group, one message, or all. A key is given as it
 * is stored, after any serializer. Without `topic`, all of the group's topics count.
 */
export type WaitingMessages =
  { readonly key: Bytes, readonly topic?: string | undefined } |
  { readonly all: true, readonly topic?: string | undefined } |
  MessagePosition

/** {@link WaitingMessages} before they are checked. */
interface Choice {
  readonly key?: Bytes | undefined
  readonly all?: boolean | undefined
  readonly topic?: string | undefined
  readonly partition?: number | undefined
  readonly offset?: number | undefined
}

const feature = 'retryNow'
const partitionsAtOnce = 20

/** Asks every partition for a key, because producers may have chosen any. */
export async function retryNow (cluster: Cluster, group: string, choice: Choice): Promise<number> {
  requireChoice(choice)
  const { topic, partition } = choice
  const places = (await new GroupAdmin(cluster).offsets(group, 'share')).filter(place =>
    partition === undefined
      ? topic === undefined || place.topic === topic || place.topic === retryNames(topic, group).retries
      : place.topic === topic && place.partition === partition
  )
  if (places.length === 0) {
    const what = partition === undefined ? topic ?? 'any topic' : `${topic}/${partition}`
    throw new BrokerError(ErrorCode.GROUP_ID_NOT_FOUND, `no share group ${shown(group)} has read ${what}`)
  }
  const counts = await askEach(places, partitionsAtOnce, async place => [await retryAt(cluster, group, place, choice)])
  return counts.reduce((sum, count) => sum + count, 0)
}

function requireChoice (choice: Choice): void {
  const { key, all, topic, partition, offset } = choice
  const isPosition = partition !== undefined || offset !== undefined
  if (isPosition) requirePositionFields(choice, ['all'])
  else requireKnownOptions(choice, ['key', 'all', 'topic', 'partition', 'offset'])
  if (isPosition || topic !== undefined) requireTopic(topic)
  if (key !== undefined && !isBytes(key)) throw invalidArgument('key', key, 'a string or bytes')
  if ([key !== undefined, all === true, isPosition].filter(Boolean).length !== 1) {
    throw new RingMQError('INVALID_ARGUMENT', 'name exactly one of these: key; topic, partition and offset; or all')
  }
  if (!isPosition) return
  requireWhole('partition', partition, 0)
  requireWhole('offset', offset, 0)
}

async function retryAt (
  cluster: Cluster,
  groupId: string,
  { topic: name, partition }: AssignedPartition,
  { key, offset = -1 }: Choice
): Promise<number> {
  const request = { groupId, name, partition, offset, key: bytesOrNull(key), step: 'retry', skipId: '' }
  return await cluster.askLeaders(name, async ({ partitions }) => {
    // The metadata may not show a new partition yet.
    if (partition >= partitions.length) check(ErrorCode.LEADER_NOT_AVAILABLE)
    const leader = await cluster.to(partitions[partition]!.leader)
    const { errorCode, errorMessage, retried } = await requestExtension(leader, skipShareRecord, request, feature)
    if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) checkTopic(name, errorCode, errorMessage, 'Read')
    check(errorCode, errorMessage, { group: ['Read', groupId] })
    return retried
  })
}
