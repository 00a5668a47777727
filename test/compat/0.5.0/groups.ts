/** A group with members of both protocols, and one that has begun but has no offsets. */
import { assignmentBytes, subscriptionBytes } from '../../../src/client/consumer/assignment.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { until } from '../../support/until.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import { Member, sessionMs, topicIdOf } from '../0.3.0/consumer-groups.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import { isAccepted } from '../kit/offsets.ts'

interface Classic { readonly memberId: string, readonly generationId: number }
export interface MixedGroup { readonly classic: Classic, readonly modernEpoch: number }

const idsOf = (prefix: Prefix) => ({ groupId: `${prefix}-mixed-fleet`, groupInstanceId: 'classic' })

/** The member assigns both partitions to itself, which counts only while the group is classic. */
async function joinClassic ({ raw }: Clients, prefix: Prefix, knownId = ''): Promise<Classic> {
  const [ids, topic] = [idsOf(prefix), `${prefix}-trips`]
  const protocols = [{ name: 'range', metadata: subscriptionBytes([topic]) }]
  const { memberId, generationId } = await raw.ask(apis.joinGroup, 5, {
    ...ids, memberId: knownId, sessionTimeoutMs: sessionMs, rebalanceTimeoutMs: sessionMs, protocolType: 'consumer', protocols
  }, isAccepted)
  const assignments = [{ memberId, assignment: assignmentBytes([{ topic, partitions: [0, 1] }]) }]
  await raw.ask(apis.syncGroup, 3, { ...ids, memberId, generationId, assignments }, isAccepted)
  return { memberId, generationId }
}

/** The classic member rejoins whenever it is told to, which one change of the group can cause more than once. */
async function followUntil (clients: Clients, prefix: Prefix, member: Classic, holds: () => Promise<boolean>): Promise<Classic> {
  const { raw } = clients
  await until(async () => {
    const { errorCode } = await raw.call(raw.nextAddress(), apis.heartbeat, 3, { ...idsOf(prefix), ...member })
    if (errorCode === ErrorCode.REBALANCE_IN_PROGRESS) member = await joinClassic(clients, prefix, member.memberId)
    return errorCode === ErrorCode.NONE && await holds()
  }, String(holds))
  return member
}

/** A member of KIP-848 has joined a classic group, and each member has one partition. */
export async function storeMixedGroup (clients: Clients, prefix: Prefix): Promise<MixedGroup> {
  const topic = await createTopic(clients, `${prefix}-trips`, {}, 2)
  await clients.sdk.admin().alterGroup(idsOf(prefix).groupId, { 'consumer.session.timeout.ms': String(sessionMs) })
  const alone = await joinClassic(clients, prefix)
  const modern = new Member(clients, `${prefix}-mixed`, 'modern')
  await modern.heartbeat({ rebalanceTimeoutMs: sessionMs, topicPartitions: [], subscribedTopicNames: [topic] })
  const classic = await followUntil(clients, prefix, alone, async () => await modern.heartbeat() === 1)
  await modern.heartbeat({ topicPartitions: [{ topicId: await topicIdOf(clients, topic), partitions: modern.assigned }] })
  await modern.commit(topic, 0)
  return { classic, modernEpoch: modern.epoch }
}

export const mixedGroupContinues: Checks<{ readonly mixed: MixedGroup }> = {
  async 'a mixed group keeps both members, and becomes classic again' (t, copy) {
    const { sdk, raw, prefix, handles: { mixed: { classic, modernEpoch } } } = copy
    const ids = idsOf(prefix)
    await t.resolves(raw.ask(apis.heartbeat, 3, { ...ids, ...classic }, isAccepted), 'the classic member keeps its generation')
    const modern = new Member(copy, `${prefix}-mixed`, 'modern', modernEpoch)
    await modern.heartbeat()
    t.equal(modern.epoch, modernEpoch)
    // This epoch leaves the group.
    modern.epoch = -1
    await modern.heartbeat()
    const describe = async () => (await sdk.admin().getGroupInfo(ids.groupId))!
    await followUntil(copy, prefix, classic, async () => (await describe()).assignor === 'range')
    const { members } = await describe()
    t.same(members!.map(({ id, assignment }) => [id, assignment![0]!.partitions]), [[classic.memberId, [0, 1]]])
  }
}

const openBegun = ({ sdk }: Clients, prefix: Prefix) =>
  sdk.consumer({ group: `${prefix}-begun`, topics: [new RegExp(`^${prefix}-season-`)], start: 'latest' })

/** The group's offsets are deleted with its only topic. */
export async function storeBegunGroup (clients: Clients, prefix: Prefix): Promise<void> {
  const topic = await createTopic(clients, `${prefix}-season-1`)
  const consumer = openBegun(clients, prefix)
  await until(async () => {
    await clients.sdk.producer().send({ topic, value: 'spring' })
    return (await consumer.poll('1s')).length > 0
  }, 'the group has begun')
  await consumer.close()
  await clients.sdk.admin().deleteTopic(topic)
}

export const begunGroupContinues: Checks<unknown> = {
  async 'a group that has begun reads a new topic from its start' (t, copy) {
    await copy.sdk.producer().send({ topic: await createTopic(copy, `${copy.prefix}-season-2`), value: 'summer' })
    await using consumer = openBegun(copy, copy.prefix)
    t.same((await consumer.poll('2m')).map(({ value }) => String(value)), ['summer'])
  }
}
