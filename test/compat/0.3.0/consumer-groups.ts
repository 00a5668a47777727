/** A KIP-848 group in the middle of a rebalance: how the release stored it, and how it continues. */
import type { RequestToWrite } from '../../../src/protocol/api.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { until } from '../../support/until.ts'
import { readOffsets } from '../0.1.0-second/contents.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import { firstPartition, isAccepted } from '../kit/offsets.ts'

export interface Rebalance {
  readonly topicId: string
  readonly epochs: Readonly<Record<'first' | 'second', number>>
  /** The partition that the first member keeps. It has not yet given up the other one. */
  readonly kept: number
}

/** The longest that a broker allows. A session must last for the rest of the writing, and for the test. */
export const sessionMs = 30 * 60_000

export class Member {
  epoch: number
  assigned: readonly number[] = []
  readonly #clients: Clients
  readonly #ids: { readonly groupId: string, readonly memberId: string }

  constructor (clients: Clients, prefix: string, memberId: string, epoch = 0) {
    this.#clients = clients
    this.#ids = { groupId: `${prefix}-fleet`, memberId }
    this.epoch = epoch
  }

  /** Returns how many partitions the member is assigned. */
  async heartbeat (changes: Partial<RequestToWrite<typeof apis.consumerGroupHeartbeat>> = {}): Promise<number> {
    const request = { ...changes, ...this.#ids, memberEpoch: this.epoch }
    const { memberEpoch, assignment } = await this.#clients.raw.ask(apis.consumerGroupHeartbeat, 1, request, isAccepted)
    this.epoch = memberEpoch
    this.assigned = assignment?.topicPartitions.flatMap(({ partitions }) => partitions) ?? this.assigned
    return this.assigned.length
  }

  async commit (name: string, committedOffset: number): Promise<void> {
    const topics = [{ name, partitions: [0, 1].map(index => ({ index, committedOffset })) }]
    const request = { ...this.#ids, generationIdOrMemberEpoch: this.epoch, topics }
    await this.#clients.raw.ask(apis.offsetCommit, 9, request, firstPartition)
  }
}

export const topicIdOf = async ({ sdk }: Clients, topic: string): Promise<string> =>
  (await sdk.admin().getTopicInfo(topic)).id.replaceAll('-', '')

/** The first member is static and names its topic. The second subscribes by a pattern. */
export async function storeRebalance (clients: Clients, prefix: Prefix): Promise<Rebalance> {
  const topic = await createTopic(clients, `${prefix}-rides`, {}, 2)
  const topicId = await topicIdOf(clients, topic)
  await clients.sdk.producer().sendBatch([0, 0, 1, 1].map(partition => ({ topic, partition, value: 'ride' })))
  await clients.sdk.admin().alterGroup(`${prefix}-fleet`, { 'consumer.session.timeout.ms': String(sessionMs) })
  const [first, second] = [new Member(clients, prefix, 'first'), new Member(clients, prefix, 'second')]
  const joining = { rebalanceTimeoutMs: sessionMs, topicPartitions: [] }
  await first.heartbeat({ ...joining, instanceId: 'instance-1', rackId: 'west', subscribedTopicNames: [topic] })
  await until(async () => await first.heartbeat() === 2, 'the first member has both partitions')
  const owningBoth = { topicPartitions: [{ topicId, partitions: [0, 1] }] }
  await first.heartbeat(owningBoth)
  await first.commit(topic, 1)
  await second.heartbeat({ ...joining, subscribedTopicRegex: `${prefix}-ride.` })
  await until(async () => await first.heartbeat(owningBoth) === 1, 'the first member must give up a partition')
  await second.heartbeat()
  return { topicId, epochs: { first: first.epoch, second: second.epoch }, kept: first.assigned[0]! }
}

export const rebalanceAtOnce: Checks<{ readonly rebalance: Rebalance }> = {
  async 'a KIP-848 group finishes its rebalance' (t, copy) {
    const { raw, prefix, handles: { rebalance: { topicId, epochs, kept } } } = copy
    const [groupId, topic] = [`${prefix}-fleet`, `${prefix}-rides`]
    const { members } =
      await raw.ask(apis.consumerGroupDescribe, 1, { groupIds: [groupId] }, ({ groups }) => isAccepted(groups[0]!))
    t.hasStrict(Object.fromEntries(members.map(member => [member.memberId, member])), {
      first: { memberEpoch: epochs.first, instanceId: 'instance-1', rackId: 'west', subscribedTopicNames: [topic] },
      second: { memberEpoch: epochs.second, subscribedTopicRegex: `${prefix}-ride.` }
    })
    const first = new Member(copy, prefix, 'first', epochs.first)
    const second = new Member(copy, prefix, 'second', epochs.second)
    t.equal(await second.heartbeat(), 0, 'the second member waits for the first')
    await first.commit(topic, 2)
    t.same(await readOffsets(raw, groupId), [`${topic}/0 2`, `${topic}/1 2`])
    await first.heartbeat({ topicPartitions: [{ topicId, partitions: [kept] }] })
    await until(async () => await second.heartbeat() > 0, 'the second member has a partition')
    t.same(second.assigned, [1 - kept])
  }
}
