/** The KIP-848 groups and share groups of the ageing test. Every member has a new id, and some never leave. */
import { groupsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { consumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { deleteGroups } from '../../../src/protocol/apis/delete-groups.ts'
import { incrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { shareAcknowledge } from '../../../src/protocol/apis/share-acknowledge.ts'
import { shareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import { shareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import { AcknowledgeType, ShareSessionEpoch } from '../../../src/protocol/group-fields.ts'
import { recordsIn } from '../../broker/requests.ts'
import { CoordinatorKey } from '../../sim/clients/coordinator.ts'
import { override } from '../../sim/mutations/mutation.ts'
import type { BlockingClient, Route } from './client.ts'
import type { Machines } from './machines.ts'

/** These groups last all year. Each has the name of its order. */
const standingGroups = ['key', 'none']
const groupResource = 32
/** Longer than a session, a lock, and the coordinator's checks of expiry. */
const idleMs = 150_000

interface Member {
  readonly type: 'consumer' | 'share'
  readonly groupId: string
  readonly memberId: string
  readonly topic: string
  readonly topicId: string
  memberEpoch: number
  partitions: readonly number[]
}

export class Groups {
  /** The messages that a share group should have got, and has not. */
  missing = 0
  readonly #machines: Machines
  readonly #client: BlockingClient
  #serial = 0

  constructor (machines: Machines, client: BlockingClient) {
    this.#machines = machines
    this.#client = client
    const resources = standingGroups.map(order => ({
      resourceType: groupResource,
      resourceName: order,
      configs: Object.entries({ 'ringmq.share.order': order, 'share.auto.offset.reset': 'earliest' })
        .map(([name, value]) => ({ name, configOperation: 0, value }))
    }))
    client.call(client.anyBroker, incrementalAlterConfigs, 1, { resources, validateOnly: false })
  }

  /** Has both standing share groups work through a topic, which has these new values. */
  share (topic: string, values: readonly string[]): void {
    for (const groupId of standingGroups) {
      const member = this.#join('share', groupId, topic)
      const unread = new Set(values)
      for (let got; unread.size > 0 && (got = this.#work(member)).length > 0;) for (const one of got) unread.delete(one)
      this.missing += unread.size
      if (this.#serial % 3 === 0) this.#leave(member)
    }
  }

  /** Uses a new group of each type. The consumer group expires, but a share group must be deleted. */
  visit (name: string, topic: string): void {
    const client = this.#client
    const reader = this.#join('consumer', `${name}-readers`, topic)
    const topics = [{ name: topic, partitions: [{ index: 0, committedOffset: 0 }] }]
    client.call(this.#route(reader), offsetCommit, 9, {
      ...reader,
      generationIdOrMemberEpoch: reader.memberEpoch,
      topics
    })
    const worker = this.#join('share', `${name}-workers`, topic)
    this.#work(worker)
    this.#leave(worker)
    client.call(this.#route(worker), deleteGroups, 2, { groupNames: [worker.groupId] })
  }

  /** Lets members of both types poll a topic without new messages. Returns how many batches coordinators append. */
  idle (topic: string): number {
    const { world } = this.#machines
    const workers = standingGroups.map(groupId => this.#join('share', groupId, topic))
    const members = [...workers, this.#join('consumer', 'idle-readers', topic)]
    const poll = (): void => {
      for (const member of members) this.#heartbeat(member)
      for (const worker of workers) this.#work(worker)
    }
    // The first fetch opens the group's state, which is a write.
    poll()
    const folder = this.#idOf(groupsTopic.name)
    let appends = 0
    const undo = override(Log.prototype, 'append', append =>
      function (this: Log, ...batch) {
        if (this.directory.includes(folder)) appends++
        return append.apply(this, batch)
      })
    for (const endMs = world.nowMs + idleMs; world.nowMs < endMs;) poll()
    undo()
    return appends
  }

  #join (type: Member['type'], groupId: string, topic: string): Member {
    const memberId = `m${this.#serial++}`
    const member = { type, groupId, memberId, topic, topicId: this.#idOf(topic), memberEpoch: 0, partitions: [] }
    for (let attempt = 0; attempt < 100; attempt++, this.#machines.run(200)) {
      this.#heartbeat(member)
      if (member.partitions.length > 0) return member
    }
    throw new Error(`a member of ${groupId} gets no partition of ${topic}`)
  }

  #leave (member: Member): void {
    this.#heartbeat({ ...member, memberEpoch: -1 })
  }

  #heartbeat (member: Member): void {
    const request = { ...member, subscribedTopicNames: [member.topic] }
    const owned = { rebalanceTimeoutMs: 60_000, topicPartitions: member.partitions.length === 0 ? [] : [member] }
    const { memberEpoch, assignment } = member.type === 'share'
      ? this.#client.call(this.#route(member), shareGroupHeartbeat, 1, request)
      : this.#client.call(this.#route(member), consumerGroupHeartbeat, 1, { ...request, ...owned })
    member.memberEpoch = memberEpoch
    member.partitions = assignment?.topicPartitions[0]?.partitions ?? member.partitions
  }

  /** Fetches once, and accepts what it gets. Returns the values. */
  #work (member: Member): string[] {
    const { topic, topicId } = member
    const leader = this.#client.leader(topic)
    const reply = this.#client.call(leader, shareFetch, 2, {
      ...member,
      shareSessionEpoch: ShareSessionEpoch.open,
      maxWaitMs: 2000,
      maxRecords: 500,
      topics: [{ topicId, partitions: [{ index: 0 }] }]
    }).topics[0]?.partitions[0]
    if (reply === undefined || reply.acquiredRecords.length === 0) return []
    const acknowledgementBatches = reply.acquiredRecords.map(range => ({
      ...range,
      acknowledgeTypes: [AcknowledgeType.accept]
    }))
    const topics = [{ topicId, partitions: [{ index: 0, acknowledgementBatches }] }]
    const values = recordsIn(reply.records).map(({ value }) => value)
    this.#client.call(leader, shareAcknowledge, 2, { ...member, shareSessionEpoch: 1, topics })
    return values
  }

  #route ({ groupId }: Member): Route {
    return this.#client.coordinator(CoordinatorKey.group, groupId)
  }

  #idOf (name: string): string {
    const request = { topics: [{ name }], allowAutoTopicCreation: false }
    return this.#client.call(this.#client.anyBroker, metadata, 12, request).topics[0]!.topicId
  }
}
