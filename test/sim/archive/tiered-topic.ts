/** What clients and operators do to the tiered topic. The invariants judge each response. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { deleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { incrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { type BatchInput, buildBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import { splitBatches } from '../../storage/log/kit.ts'
import type { Caller } from '../clients/caller.ts'
import type { PartitionResponse } from '../clients/fetched.ts'
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Stage } from '../groups/stage.ts'
import { visibleEndOf, visibleIn } from '../offset-view.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { ArchiveJudge } from './archive-judge.ts'
import type { History } from './history.ts'

export type Settings = Readonly<Record<string, string | number | boolean>>

const timeoutMs = 1000
const topicResource = 2
const stepMsMax = 30_000

const configsOf = (settings: Settings) =>
  Object.entries(settings).map(([name, value]) => ({ name, value: String(value), configOperation: 0 }))

/** Returns the offset after a response's batches, or undefined if it has none. */
export const nextOf = ({ records }: PartitionResponse): number | undefined =>
  splitBatches(records ?? new Uint8Array(0)).at(-1)?.next

export const runningReplicas = ({ replicas }: GroupView): ReplicaView[] =>
  [...replicas.values()].filter(({ incarnation }) => incarnation!.alive)

export class TieredTopic {
  readonly stage: Stage
  readonly judge: ArchiveJudge
  readonly name: string
  readonly admin: Caller
  /** The values of the acknowledged messages that are soon due. */
  readonly delayed: string[] = []
  /** Chooses the Raft messages that are lost, while the brokers' links stay up. */
  losesRaft: ((message: { from: number, to: number, isMetadata: boolean }) => boolean) | undefined
  readonly #settings: Settings

  constructor (stage: Stage, judge: ArchiveJudge, name: string) {
    this.stage = stage
    this.judge = judge
    this.name = name
    this.admin = this.connect('operator')
    this.#settings = stage.shape.archive!.settings
  }

  /** Undefined while the topic is deleted. */
  get id (): string | undefined {
    return [...this.judge.topics].find(([, { name, generation }]) => name === this.name && generation < Infinity)?.[0]
  }

  historyOf (partition: number): History {
    return this.judge.histories.get(`${this.id}-${partition}`)!
  }

  get history (): History {
    return this.historyOf(0)
  }

  get end (): number {
    return visibleEndOf(this.history.group, Infinity)
  }

  connect (role: string): Caller {
    return this.stage.connect(role, role, this.name)
  }

  async until (what: string, holds: () => boolean, withinMs = stepMsMax): Promise<void> {
    const { world } = this.stage
    const untilMs = world.nowMs + withinMs
    await this.stage.until(() => holds() || world.nowMs > untilMs)
    if (!holds()) world.violate('Liveness', `the run waited ${withinMs} ms in vain until ${what}`)
  }

  /** Waits until no running replica of the partition has a message in its log. */
  async untilCold (partition = 0): Promise<void> {
    const { group } = this.historyOf(partition)
    const isCold = ({ log }: ReplicaView): boolean => visibleIn(group, log.logStartOffset, Infinity).length === 0
    await this.until('all messages have left the logs', () => runningReplicas(group).every(isCold))
  }

  async create (numPartitions: number, more: Settings = {}): Promise<void> {
    const { shape, load } = this.stage
    const plain = { 'min.insync.replicas': 1, 'ringmq.delay': load.delayedShare > 0 }
    const configs = configsOf({ ...plain, ...this.#settings, ...more })
    const topics = [{ name: this.name, numPartitions, replicationFactor: shape.replicas, configs }]
    while (this.id === undefined) await this.admin.attempt('any', createTopics, 7, { topics, timeoutMs })
    for (let index = 0; index < numPartitions; index++) await this.stage.until(() => !!this.historyOf(index))
  }

  async delete (): Promise<void> {
    const topics = [{ name: null, topicId: this.id! }]
    while (this.id === topics[0]!.topicId) await this.admin.attempt('any', deleteTopics, 6, { topics, timeoutMs })
    this.judge.count('deleted-topics')
  }

  async configure (settings: Settings): Promise<void> {
    const resources = [{ resourceType: topicResource, resourceName: this.name, configs: configsOf(settings) }]
    await this.admin.insist('any', incrementalAlterConfigs, 1, { resources, validateOnly: false })
  }

  /** Also ends a pause. */
  async enable (): Promise<void> {
    await this.configure({ ...this.#settings, 'remote.storage.enable': true, 'remote.log.copy.disable': false })
  }

  async disable (): Promise<void> {
    await this.configure({ 'remote.storage.enable': false, 'remote.log.delete.on.disable': true })
    this.judge.count('disablings')
  }

  async pause (): Promise<void> {
    await this.configure({ 'remote.log.copy.disable': true, 'local.retention.ms': -2, 'local.retention.bytes': -2 })
    this.judge.count('pauses')
  }

  /** Returns a record with a unique value. The records of a batch differ in their times, and are not in their order. */
  record (headers: RecordInput['headers'] = []): RecordInput {
    const { client } = this.admin
    const value = `v${this.stage.unique()}`.padEnd(client.below(100), '.')
    return { key: `k${client.below(3)}`, value, headers, timestampDelta: client.below(20) }
  }

  produceRequest (index: number, batch: Partial<BatchInput> = {}) {
    const timestamp = Math.floor(this.judge.wallMs) - 20
    const records = buildBatch({ timestamp, records: [this.record(), this.record(), this.record()], ...batch })
    return { acks: -1, timeoutMs, topics: [{ name: this.name, partitions: [{ index, records }] }] }
  }

  /** Writes batches of three records. */
  async write (batches: number, index = 0): Promise<void> {
    for (let left = batches; left > 0; left--) await this.admin.insist(index, produce, 12, this.produceRequest(index))
  }

  /** Returns whether the deletion was acknowledged. */
  async deleteBefore (offset: number, index = 0): Promise<boolean> {
    const history = this.historyOf(index)
    history.deletionEnd = Math.max(history.deletionEnd, offset)
    const topics = [{ name: this.name, partitions: [{ index, offset }] }]
    const response = await this.admin.attempt(index, deleteRecords, 2, { timeoutMs, topics })
    const lowWatermark = response?.topics[0]!.partitions[0]!.lowWatermark ?? 0
    history.deletedEnd = Math.max(history.deletedEnd, Math.min(offset, lowWatermark))
    return response !== undefined
  }

  /** Returns the response to ListOffsets. */
  async offsetAt (timestamp: number, index = 0, isolationLevel = 0, caller = this.admin): Promise<number> {
    const topics = [{ name: this.name, partitions: [{ index, timestamp }] }]
    return (await caller.insist(index, listOffsets, 11, { isolationLevel, topics, timeoutMs })).topics[0]!
      .partitions[0]!.offset
  }

  /** Sends one fetch to the leader. */
  async fetch (fetchOffset: number, index = 0, isolationLevel = 0, caller = this.admin) {
    const maxBytes = 1 << 20
    const topics = [{ name: this.name, partitions: [{ index, fetchOffset, partitionMaxBytes: maxBytes }] }]
    while (caller.client.topicId !== this.id) await caller.refresh()
    const response = await caller.send(index, fetch, 12, {
      maxWaitMs: 20,
      minBytes: 1,
      maxBytes,
      isolationLevel,
      topics
    })
    const reply = response?.topics[0]?.partitions[0]
    if (reply?.errorCode !== ErrorCode.NONE) await caller.refresh()
    return reply
  }

  /** Reads a partition to its end at both isolation levels. */
  async readAll (index = 0, from = 0): Promise<void> {
    await Promise.all([0, 1].map(async isolationLevel => {
      const caller = this.connect('last-reader')
      for (let position = from; position < visibleEndOf(this.historyOf(index).group, Infinity);) {
        const reply = await this.fetch(position, index, isolationLevel, caller)
        if (reply?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) position = reply.logStartOffset
        else position = (reply && nextOf(reply)) ?? position
      }
    }))
  }

  /**
   * Replaces a founder by the last broker, which gets its name and has an empty disk, and lets that one lead. The
   * invariants know a member by its broker's number, so the founder cannot return itself.
   */
  async replace (lost: SimBroker): Promise<void> {
    const { stage } = this
    const successor = stage.brokers.at(-1)!
    await this.until('no replica has log loss', () => stage.brokers.every(broker => stage.watch.isWhole(broker)))
    stage.strike('kill', lost)
    successor.configure({ nodeId: `b${lost.number}` })
    successor.start()
    await this.until('the new broker votes', () =>
      stage.partitions.every(index => {
        const { voters, outgoing } = this.historyOf(index).group.newestConfiguration()!.configuration
        return outgoing.length === 0 && voters.some(voter => voter === successor.number)
      }))
    await stage.handOver(successor, lost.number)
    this.judge.count('replaced-brokers')
  }
}
