/**
 * The state of the metadata log: brokers, topics, partition assignments, users, ACLs and quotas. It is deterministic
 * and has no side effects, so the same records give the same state on every broker. The active controller has a second
 * instance, which also includes its uncommitted decisions.
 *
 * The default of three replicas applies if the log's first record comes from a broker that supports feature level 15,
 * and no older broker has registered since.
 */
import { safeReplicas } from '../../../protocol/domain/placement/risks.ts'
import { Loads } from '../../../protocol/domain/placement/loads.ts'
import { assert } from '../../../base/assert.ts'
import type { Founder } from '../../../base/address.ts'
import type { Retaining } from '../../../config/agreed-retention.ts'
import type { BrokerConfigs } from '../../../config/replication-rates.ts'
import { generationOf, isTiered } from '../../../config/tiering.ts'
import { generationFolder } from '../../../protocol/domain/archive.ts'
import type { Silence } from '../../../protocol/domain/alert.ts'
import type { QuotaSet } from '../../../protocol/domain/prefix-quota.ts'
import type { BackupNote, StoreNote } from '../../../protocol/domain/backup-note.ts'
import type { MemberId, NodeId, PartitionIndex, TopicId } from '../../../base/ids.ts'
import { type SlotRelease, type SlotTable, withSlots } from '../../../protocol/domain/message-slots.ts'
import { newLevel } from '../../../protocol/domain/versions.ts'
import type { SecurityRecord } from '../../../security/records.ts'
import { type PackedSecurity, SecurityTables } from '../../../security/tables.ts'
import type { BrokerRegistration } from '../messages.ts'
import { MovePlan, type PackedMovePlan } from './move-plan.ts'
import {
  registrationFields,
  type BrokerRegistered,
  type Members,
  type MetadataRecord,
  type PartitionReassigned,
  type SlotReleaseChanged,
  type SlotsTaken,
  type TopicCreated
} from './record.ts'

/** The feature levels by which the logs of old clusters are replayed, which must give the state that they gave then. */
const replayLevels = {
  /** The level of a log that records none. */
  first: 1,
  /** A removed broker cannot rejoin with its data folders until an operator admits it. */
  admission: 14,
  /** A cluster whose founders all support this level has three replicas by default. */
  threeReplicas: 15,
  /** A cluster whose founders all support this level has one replica by default until it gets a third broker. */
  twoBrokers: 16
} as const

/**
 * The replicas of one partition. An assignment is replaced and never modified, because the committed state shares it
 * with the active controller's copy.
 */
export interface Assignment {
  /** The replicas at the partition's creation, which were the first voters of its Raft group. */
  readonly initial: Members
  /** The replicas in `initial` that were removed later. If one is added again, it starts with an empty log. */
  readonly departed: Members
  /**
   * The replicas that the partition has once any reassignment is complete, preferred leader first, followed by those
   * being removed.
   */
  readonly replicas: Members
  readonly adding: Members
  readonly removing: Members
  /** The replicas before the current reassignment, or null if none is in progress. */
  readonly origin: Members | null
  /** The version of this assignment, which rises with every change to the partition's replicas. */
  readonly generation: number
}

export interface TopicState {
  readonly id: TopicId
  name: string
  config: Readonly<Record<string, string>>
  /** Whether the settings changed after the topic was created. Older RingMQ versions need this flag in snapshots. */
  configured: boolean
  readonly partitions: Assignment[]
  /** The partition of each slot (a hash bucket of message groups). Undefined until the first slot is assigned. */
  slots?: SlotTable | undefined
  slotRelease?: SlotRelease | undefined
  /** Whether somebody chose the number of replicas. If not, they grow to three. Undefined if that is unknown. */
  hasChosenReplicas?: boolean | undefined
}

export interface BrokerState extends BrokerRegistration {
  readonly nodeId: NodeId
  readonly member: MemberId
  /** Starts at 1, and increases each time a registration of this broker is written to the metadata log. */
  readonly epoch: number
  readonly fenced: boolean
  readonly draining: boolean
}

/** A Raft member, which is one data folder of a broker. A broker that gets a new data folder becomes a new member. */
export interface MemberState {
  readonly nodeId: NodeId
  readonly directoryId: string
  /** False for an initial voter of the metadata Raft group that has no registration in the log yet. */
  readonly registered: boolean
  /** Whether the broker was removed, which bans this data folder. */
  readonly isRemoved?: boolean
}

/** The parts of the metadata that a snapshot stores. Indexes and counts are rebuilt from them. */
export interface MetadataTables {
  readonly topics: readonly TopicState[]
  readonly brokers: readonly BrokerState[]
  readonly members: ReadonlyArray<readonly [MemberId, MemberState]>
  readonly names: ReadonlyArray<readonly [string, NodeId]>
  readonly producerIdEnd: number
  readonly featureLevel: number
  /** The stored broker settings. Omitted if there are none, as in the snapshots of earlier versions. */
  readonly brokerConfigs?: BrokerConfigs
  /** Omitted until these tables first change. */
  readonly security?: PackedSecurity
  /** The silences that mute alerts. Omitted if there are none. */
  readonly silences?: readonly Silence[]
  /** Omitted until the first quota for names is stored. */
  readonly prefixQuotas?: QuotaSet
  /** Omitted until the first backup has finished. */
  readonly lastBackup?: BackupNote
  /** Omitted until a backup has named its store. */
  readonly storeNotes?: readonly StoreNote[] | undefined
  /** The retention of the backup, if the cluster was restored from one that has it. */
  readonly restoredRetention?: Retaining | undefined
  /** The id of the first cluster from which restores have led to this one. Omitted if it was not restored. */
  readonly originId?: string | undefined
  /** Omitted unless moves are planned or throttled. */
  readonly movePlan?: PackedMovePlan | undefined
  /** Omitted if there are none. */
  readonly endedArchives?: ReadonlyArray<readonly [folder: string, firstMs: number | null]>
  /** These three are omitted if false, as in the snapshots of earlier versions. */
  readonly replicatesByDefault?: true
  readonly avoidsTwoReplicas?: true
  readonly wereVotersLimited?: true
}

/** How many replicas and preferred leaderships a member will have once all reassignments are complete. */
export interface Load {
  readonly replicas: number
  /** The number of partitions whose preferred leader is this member. */
  readonly leaders: number
}

/** The changes that applying a record has made. */
export interface Change {
  readonly topic?: TopicState
  /** The changed partitions of `topic`. Omitted if all have changed. */
  readonly partitions?: readonly number[]
  readonly deleted?: TopicState
  readonly config?: true
  readonly brokers?: true
  readonly security?: SecurityRecord
  /** Set if the ACLs have changed in a way that no security record describes. */
  readonly securityReplaced?: true
}

const none: Members = []
/** The replicas of a topic that was created by a version without clustering. */
const alone: Members = [1 as MemberId]

export class MetadataState {
  readonly topics = new Map<TopicId, TopicState>()
  readonly brokers = new Map<NodeId, BrokerState>()
  /** Every Raft member that the cluster ever had. Replaced and removed ones stay, so that no id is reused. */
  readonly members = new Map<MemberId, MemberState>()
  partitionCount = 0
  producerIdEnd = 0
  /**
   * Only producers with ids below this value can have written to a topic that was deleted. Snapshots do not store the
   * value, so loading one uses the snapshot's `producerIdEnd` as a safe upper bound.
   */
  producerIdEndAtDeletion = 0
  featureLevel: number = replayLevels.first
  /** The stored broker settings. The object is replaced and never modified, because clones of this state share it. */
  brokerConfigs: BrokerConfigs = {}
  /** The silences that mute alerts. The list is replaced, never modified, because clones of this state share it. */
  silences: readonly Silence[] = []
  prefixQuotas: QuotaSet | undefined
  lastBackup: BackupNote | undefined
  storeNotes: readonly StoreNote[] | undefined
  restoredRetention: Retaining | undefined
  originId: string | undefined
  /** The folders of deleted topics and ended generations, with the date of their first clearing once it is done. */
  endedArchives = new Map<string, number | null>()
  security = new SecurityTables()
  movePlan = new MovePlan()
  /** What each member will hold once all reassignments are complete. */
  loads = new Loads()
  /** Whether the cluster has never had a broker below `replayLevels.threeReplicas`. Otherwise its defaults stay. */
  replicatesByDefault = false
  /**
   * Whether the cluster has never had a broker below `replayLevels.twoBrokers`, nor three brokers at once. One that
   * has had three keeps two replicas, so that a drain does not leave new topics without a copy.
   */
  avoidsTwoReplicas = false
  #wereVotersLimited = false
  readonly #idByName = new Map<string, TopicId>()
  readonly #nodeByName = new Map<string, NodeId>()
  readonly #moving = new Map<TopicId, Set<number>>()

  /** @param founders  the first voters of the metadata group, whose ids are fixed before the log exists */
  constructor (founders: readonly Founder[]) {
    for (const { member, nodeId, nodeName, directoryId } of founders) {
      this.members.set(member, { nodeId, directoryId, registered: false })
      this.#nodeByName.set(nodeName, nodeId)
    }
  }

  /** Returns the data for a snapshot. It is not a deep copy, so applying later records changes it. */
  tables (): MetadataTables {
    const { topics, brokers, members, producerIdEnd, featureLevel, brokerConfigs } = this
    return {
      topics: [...topics.values()],
      brokers: [...brokers.values()],
      members: [...members],
      names: [...this.#nodeByName],
      producerIdEnd,
      featureLevel,
      ...Object.keys(brokerConfigs).length === 0 ? {} : { brokerConfigs },
      ...this.silences.length === 0 ? {} : { silences: this.silences },
      ...this.prefixQuotas && { prefixQuotas: this.prefixQuotas },
      ...this.lastBackup && { lastBackup: this.lastBackup },
      ...this.storeNotes && { storeNotes: this.storeNotes },
      ...this.restoredRetention && { restoredRetention: this.restoredRetention },
      ...this.originId !== undefined && { originId: this.originId },
      ...(this.movePlan.hasMoves || this.movePlan.bytesPerSecond > 0) && { movePlan: this.movePlan.pack() },
      ...this.endedArchives.size > 0 && { endedArchives: [...this.endedArchives] },
      ...this.replicatesByDefault && { replicatesByDefault: true },
      ...this.avoidsTwoReplicas && { avoidsTwoReplicas: true },
      ...this.#wereVotersLimited && { wereVotersLimited: true },
      ...this.security.version === 0 ? {} : { security: this.security.pack() }
    }
  }

  /** Replaces this state with that of a snapshot. */
  load (tables: MetadataTables): void {
    const { topics, brokers, members, names, producerIdEnd, featureLevel, brokerConfigs = {}, security } = tables
    for (const map of [
      this.topics,
      this.brokers,
      this.members,
      this.#idByName,
      this.#nodeByName,
      this.#moving
    ]) map.clear()
    this.partitionCount = 0
    this.loads = new Loads()
    for (const topic of topics) {
      this.topics.set(topic.id, topic)
      this.#idByName.set(topic.name, topic.id)
      for (const [partition, assignment] of topic.partitions.entries()) {
        this.#count(assignment, 1)
        if (assignment.origin !== null) this.#noteMoving(topic.id, partition, true)
      }
      this.partitionCount += topic.partitions.length
    }
    for (const broker of brokers) this.brokers.set(broker.nodeId, broker)
    for (const [member, known] of members) this.members.set(member, known)
    for (const [name, nodeId] of names) this.#nodeByName.set(name, nodeId)
    this.producerIdEnd = this.producerIdEndAtDeletion = producerIdEnd
    this.featureLevel = featureLevel
    this.brokerConfigs = brokerConfigs
    this.silences = tables.silences ?? []
    this.prefixQuotas = tables.prefixQuotas
    this.lastBackup = tables.lastBackup
    this.storeNotes = tables.storeNotes
    this.restoredRetention = tables.restoredRetention
    this.originId = tables.originId
    this.endedArchives = new Map(tables.endedArchives)
    this.movePlan = new MovePlan(tables.movePlan)
    this.replicatesByDefault = tables.replicatesByDefault ?? false
    this.avoidsTwoReplicas = tables.avoidsTwoReplicas ?? false
    this.#wereVotersLimited = tables.wereVotersLimited ?? false
    this.security = security === undefined ? new SecurityTables() : SecurityTables.unpack(security)
  }

  clone (): MetadataState {
    const copy = new MetadataState([])
    for (const [id, topic] of this.topics) copy.topics.set(id, { ...topic, partitions: [...topic.partitions] })
    copyInto(copy.brokers, this.brokers)
    copyInto(copy.members, this.members)
    copyInto(copy.#idByName, this.#idByName)
    copyInto(copy.#nodeByName, this.#nodeByName)
    copyInto(copy.endedArchives, this.endedArchives)
    copy.loads = this.loads.clone()
    copy.movePlan = new MovePlan(this.movePlan.pack())
    copy.replicatesByDefault = this.replicatesByDefault
    copy.avoidsTwoReplicas = this.avoidsTwoReplicas
    copy.#wereVotersLimited = this.#wereVotersLimited
    for (const [id, partitions] of this.#moving) copy.#moving.set(id, new Set(partitions))
    copy.partitionCount = this.partitionCount
    copy.producerIdEnd = this.producerIdEnd
    copy.producerIdEndAtDeletion = this.producerIdEndAtDeletion
    copy.featureLevel = this.featureLevel
    copy.brokerConfigs = this.brokerConfigs
    copy.silences = this.silences
    copy.prefixQuotas = this.prefixQuotas
    copy.lastBackup = this.lastBackup
    copy.storeNotes = this.storeNotes
    copy.restoredRetention = this.restoredRetention
    copy.originId = this.originId
    copy.security = new SecurityTables(this.security)
    return copy
  }

  topicByName (name: string): TopicState | undefined {
    const id = this.#idByName.get(name)
    return id === undefined ? undefined : this.topics.get(id)
  }

  /** Returns the node id for a broker name. A name keeps its id even after the broker is unregistered. */
  nodeByName (name: string): NodeId | undefined {
    return this.#nodeByName.get(name)
  }

  /** Also knows the name of a founder that has not registered yet. */
  nameOf (member: MemberId): string | undefined {
    return this.#nodeByName.entries().find(([, nodeId]) => nodeId === this.nodeOf(member))?.[0]
  }

  nodeOf (member: MemberId): NodeId | undefined {
    return this.members.get(member)?.nodeId
  }

  /** Returns the Raft member id of a broker's current data folder, or undefined if the broker is not registered. */
  memberOf (nodeId: NodeId): MemberId | undefined {
    return this.brokers.get(nodeId)?.member
  }

  /** Whether this Raft member is obsolete, because its broker now has another data folder or was unregistered. */
  isRetired (member: MemberId): boolean {
    const known = this.members.get(member)
    if (known === undefined) return false
    const broker = this.brokers.get(known.nodeId)
    return broker === undefined ? known.registered : broker.member !== member
  }

  loadOf (member: MemberId): Load {
    return { replicas: this.loads.replicas(member), leaders: this.loads.leaders(member) }
  }

  /** Returns the members that will hold at least one replica once all reassignments are complete. */
  loadedMembers (): IterableIterator<MemberId> {
    return this.loads.holders() as IterableIterator<MemberId>
  }

  /** Returns the founders that have not registered yet. */
  awaitedFounders (): Array<{ readonly member: MemberId, readonly nodeId: NodeId }> {
    return [...this.members].filter(([, { nodeId, registered }]) => !registered && !this.brokers.has(nodeId))
      .map(([member, { nodeId }]) => ({ member, nodeId }))
  }

  /** The replicas of a new topic where `default_replication_factor` is not set. */
  get defaultReplicas (): number {
    if (!this.replicatesByDefault) return 1
    const brokers = [...this.brokers.values().filter(({ draining }) => !draining), ...this.awaitedFounders()]
    // A majority of two replicas is both, so they stop twice as often as one.
    if (brokers.length < safeReplicas && this.avoidsTwoReplicas) return 1
    return Math.min(safeReplicas, brokers.length || 1)
  }

  /** Whether the metadata group gives up the voters beyond `controller_voters`. */
  get limitsVoters (): boolean {
    return this.#wereVotersLimited || (this.replicatesByDefault && this.awaitedFounders().length === 0)
  }

  /** Yields the partitions that are being reassigned. */
  *moving (): Generator<
    { readonly topic: TopicState, readonly partition: PartitionIndex, readonly assignment: Assignment }
  > {
    for (const [id, partitions] of this.#moving) {
      const topic = this.topics.get(id)!
      for (const partition of partitions) {
        yield { topic, partition: partition as PartitionIndex, assignment: topic.partitions[partition]! }
      }
    }
  }

  get movingCount (): number {
    let count = 0
    for (const partitions of this.#moving.values()) count += partitions.size
    return count
  }

  get memberNext (): MemberId {
    return Math.max(0, ...this.members.keys()) + 1 as MemberId
  }

  get nodeNext (): NodeId {
    let last = 0
    for (const { nodeId } of this.members.values()) last = Math.max(last, nodeId)
    return last + 1 as NodeId
  }

  /** Applies a record and returns what changed. Throws if it contradicts the state, or if its kind is unknown. */
  apply (record: MetadataRecord): Change {
    switch (record.kind) {
      case 'topic-created':
        return this.#create(record)
      case 'topic-deleted':
        return this.#delete(record.id)
      case 'topic-renamed':
        return this.#rename(record.id, record.name)
      case 'partitions-added':
        return this.#addPartitions(record.id, record.assignments)
      case 'topic-config-changed':
        return this.#configure(record.id, record.config)
      case 'partition-reassigned':
        return this.#reassign(record)
      case 'move-plan-changed': {
        const { bytesPerSecond } = this.movePlan
        this.movePlan.apply(record)
        return bytesPerSecond === this.movePlan.bytesPerSecond ? {} : { brokers: true }
      }
      case 'move-plan-cancelled':
        this.movePlan.cancel()
        return { brokers: true }
      case 'voters-limited':
        this.#wereVotersLimited = true
        return {}
      case 'slots-taken':
        return this.#takeSlots(record)
      case 'slot-release-changed':
        return this.#changeSlotRelease(record)
      case 'broker-registered':
        return this.#register(record)
      case 'broker-fenced':
        return this.#changeBroker(record.nodeId, { fenced: true })
      case 'broker-unfenced':
        return this.#changeBroker(record.nodeId, { fenced: false })
      case 'broker-draining':
        return this.#changeBroker(record.nodeId, { draining: record.draining })
      case 'broker-struck-off':
        this.brokers.delete(record.nodeId)
        this.#markRemoved(record.nodeId, true)
        return this.#configureBroker(String(record.nodeId), {})
      case 'broker-admitted':
        this.#markRemoved(record.nodeId, false)
        return {}
      case 'broker-config-changed':
        return this.#configureBroker(record.broker, record.config)
      case 'prefix-quota-set': {
        const [{ name, limits }, { version = 0, quotas = [] } = {}] = [record, this.prefixQuotas]
        const own = Object.keys(limits).length === 0 ? [] : [{ name, limits }]
        this.prefixQuotas = { version: version + 1, quotas: [...quotas.filter(one => one.name !== name), ...own] }
        return { brokers: true }
      }
      case 'silences-changed':
        this.silences = [...this.silences.filter(({ id }) => !record.removed.includes(id)), ...record.added]
        return { brokers: true }
      case 'backup-noted':
        this.lastBackup = record.backup
        this.storeNotes = record.storeNotes ?? this.storeNotes
        return { brokers: true }
      case 'archive-cleared':
        if (record.firstMs === undefined) this.endedArchives.delete(record.folder)
        else this.endedArchives.set(record.folder, record.firstMs)
        return {}
      case 'feature-finalized':
        return this.#raiseLevel(record.level)
      case 'producer-ids-reserved':
        this.producerIdEnd = record.end
        return {}
      case 'credential-set':
      case 'credential-removed':
      case 'acl-created':
      case 'acl-removed':
      case 'quota-set':
        this.security.apply(record)
        return { security: record }
      default:
        // A new record kind is written only once all brokers support it, so an unknown kind is an error.
        return assertKnown(record)
    }
  }

  #create ({ name, id, config, partitions, assignments, hasChosenReplicas }: TopicCreated): Change {
    assert(!this.#idByName.has(name), 'a topic is created once')
    const topic: TopicState = { id, name, config, configured: false, partitions: [] }
    if (hasChosenReplicas !== undefined) topic.hasChosenReplicas = hasChosenReplicas
    this.topics.set(id, topic)
    this.#idByName.set(name, id)
    for (let partition = 0; partition < partitions; partition++) {
      this.#addPartition(topic, assignments?.[partition] ?? alone)
    }
    return { topic }
  }

  #delete (id: TopicId): Change {
    const topic = this.topics.get(id)
    if (topic === undefined) return {}
    this.topics.delete(id)
    this.#endArchive(topic)
    this.producerIdEndAtDeletion = this.producerIdEnd
    this.#idByName.delete(topic.name)
    this.#moving.delete(id)
    for (const assignment of topic.partitions) this.#count(assignment, -1)
    this.partitionCount -= topic.partitions.length
    if (!this.movePlan.hasMoves) return { deleted: topic }
    this.movePlan.apply({ ended: topic.partitions.map((_, partition) => [id, partition]) })
    return { deleted: topic, brokers: true }
  }

  #rename (id: TopicId, name: string): Change {
    const topic = this.topics.get(id)
    if (topic === undefined) return {}
    assert(!this.#idByName.has(name), 'two topics never have one name')
    this.#idByName.delete(topic.name)
    this.#idByName.set(name, id)
    topic.name = name
    return { topic, partitions: [] }
  }

  #addPartitions (id: TopicId, assignments: readonly Members[]): Change {
    const topic = this.topics.get(id)
    if (topic === undefined) return {}
    const start = topic.partitions.length
    for (const replicas of assignments) this.#addPartition(topic, replicas)
    return { topic, partitions: assignments.map((_, index) => start + index) }
  }

  #addPartition (topic: TopicState, replicas: Members): void {
    const assignment: Assignment = {
      initial: replicas,
      departed: none,
      replicas,
      adding: none,
      removing: none,
      origin: null,
      generation: 0
    }
    topic.partitions.push(assignment)
    this.#count(assignment, 1)
    this.partitionCount++
  }

  #configure (id: TopicId, config: Readonly<Record<string, string>>): Change {
    const topic = this.topics.get(id)
    if (topic === undefined) return {}
    if (!isTiered(config)) this.#endArchive(topic)
    topic.config = config
    topic.configured = true
    return { topic, config: true }
  }

  #endArchive (topic: TopicState): void {
    if (isTiered(topic.config)) this.endedArchives.set(archiveFolderOf(topic), null)
  }

  #takeSlots ({ id, slots, partitions }: SlotsTaken): Change {
    const topic = this.topics.get(id)
    if (topic === undefined) return {}
    topic.slots = withSlots(topic.slots, slots, partitions)
    const { slotRelease: release } = topic
    if (release?.kept !== undefined) {
      topic.slotRelease = { ...release, kept: withSlots(release.kept, slots, partitions) }
    }
    return { topic, partitions: [] }
  }

  #changeSlotRelease ({ id, generation, finished, isPinned }: SlotReleaseChanged): Change {
    const topic = this.topics.get(id)
    if (topic === undefined) return {}
    const before = topic.slotRelease
    const kept = generation > (before?.generation ?? 0) ? withSlots(undefined, [], []) : before?.kept
    if (finished === generation) topic.slots = kept ?? topic.slots
    topic.slotRelease = { generation, finished, isPinned, ...finished < generation && { kept } }
    return { topic, partitions: [] }
  }

  #reassign ({ id, partition, replicas, adding, removing, origin }: PartitionReassigned): Change {
    const topic = this.topics.get(id)
    const before = topic?.partitions[partition]
    if (topic === undefined || before === undefined) return {}
    const left = before.initial.filter(member => !replicas.includes(member) && !before.departed.includes(member))
    const assignment: Assignment = {
      initial: before.initial,
      departed: left.length > 0 ? [...before.departed, ...left] : before.departed,
      replicas,
      adding,
      removing,
      origin: origin ?? null,
      generation: before.generation + 1
    }
    this.#count(before, -1)
    this.#count(assignment, 1)
    topic.partitions[partition] = assignment
    this.#noteMoving(id, partition, origin !== undefined)
    this.#noteChoice(topic, before, targetOf(assignment).length)
    return { topic, partitions: [partition] }
  }

  /**
   * Only an operator changes a partition to fewer than three replicas, and that must last. A growth that is taken back
   * does not start again either, but it is no choice, so the alert remains.
   */
  #noteChoice (topic: TopicState, before: Assignment, replicas: number): void {
    if (this.featureLevel < newLevel || replicas >= safeReplicas || replicas === targetOf(before).length) return
    if (replicas !== before.origin?.length) topic.hasChosenReplicas = true
    else if (topic.hasChosenReplicas === false) topic.hasChosenReplicas = undefined
  }

  #noteMoving (id: TopicId, partition: number, moves: boolean): void {
    let partitions = this.#moving.get(id)
    if (moves) {
      if (partitions === undefined) this.#moving.set(id, partitions = new Set())
      partitions.add(partition)
    } else if (partitions?.delete(partition) === true && partitions.size === 0) {
      this.#moving.delete(id)
    }
  }

  #register (record: BrokerRegistered): Change {
    const { nodeId, member, name, directoryId, features, fenced } = record
    const before = this.brokers.get(nodeId)
    this.#noteVersion(features.max)
    this.brokers.set(nodeId, {
      nodeId,
      member,
      ...registrationFields(record),
      fenced,
      epoch: (before?.epoch ?? 0) + 1,
      // A draining broker keeps draining when it returns with a new data folder.
      draining: before?.draining ?? false
    })
    this.members.set(member, { nodeId, directoryId, registered: true })
    if (before !== undefined && before.name !== name) this.#nodeByName.delete(before.name)
    this.#nodeByName.set(name, nodeId)
    if (this.brokers.size + this.awaitedFounders().length >= safeReplicas) this.avoidsTwoReplicas = false
    return { brokers: true }
  }

  #markRemoved (nodeId: NodeId, isRemoved: boolean): void {
    // All brokers must compute the same state, so set `isRemoved` only at a feature level where all support it.
    if (this.featureLevel < replayLevels.admission) return
    for (const [member, known] of this.members) {
      if (known.nodeId === nodeId) this.members.set(member, { ...known, isRemoved })
    }
  }

  /** The log's first record shows which version founded the cluster: a feature level, or a registration. */
  #noteVersion (level: number): void {
    const isFirst = this.featureLevel === replayLevels.first && this.brokers.size + this.topics.size === 0
    this.replicatesByDefault = level >= replayLevels.threeReplicas && (isFirst || this.replicatesByDefault)
    this.avoidsTwoReplicas = level >= replayLevels.twoBrokers && (isFirst || this.avoidsTwoReplicas)
  }

  #raiseLevel (level: number): Change {
    this.#noteVersion(level)
    this.featureLevel = Math.max(this.featureLevel, level)
    // Older feature levels had no `isRemoved` flag. Set it for brokers removed back then, so that they cannot rejoin.
    for (const { nodeId, registered, isRemoved } of this.members.values()) {
      if (registered && isRemoved === undefined && !this.brokers.has(nodeId)) this.#markRemoved(nodeId, true)
    }
    if (level < newLevel || this.security.separatesTubes) return { brokers: true }
    this.security.separateTubes()
    return { brokers: true, securityReplaced: true }
  }

  #changeBroker (nodeId: NodeId, change: Partial<BrokerState>): Change {
    const broker = this.brokers.get(nodeId)
    if (broker === undefined) return {}
    this.brokers.set(nodeId, { ...broker, ...change })
    return { brokers: true }
  }

  #configureBroker (broker: string, config: BrokerConfigs[string]): Change {
    const configs = Object.entries({ ...this.brokerConfigs, [broker]: config })
    this.brokerConfigs = Object.fromEntries(configs.filter(([, config]) => Object.keys(config).length > 0))
    return { brokers: true }
  }

  #count (assignment: Assignment, change: 1 | -1): void {
    this.loads.count(targetOf(assignment), change)
  }

  checkInvariants (): void {
    const loads = new Loads()
    let partitionCount = 0
    let movingCount = 0
    for (const [id, topic] of this.topics) {
      assert(topic.id === id && this.#idByName.get(topic.name) === id, 'a topic is found by its id and by its name')
      assert(!this.endedArchives.has(archiveFolderOf(topic)), 'no archive is cleared while a topic uses it')
      for (const [partition, assignment] of topic.partitions.entries()) {
        checkAssignment(assignment)
        loads.count(targetOf(assignment), 1)
        partitionCount++
        if (assignment.origin === null) continue
        assert(this.#moving.get(id)?.has(partition) === true, 'every reassignment in progress is listed')
        movingCount++
      }
    }
    assert(this.#idByName.size === this.topics.size, 'only the names of existing topics are taken')
    assert(this.movingCount === movingCount, 'only reassignments in progress are listed')
    assert(this.partitionCount === partitionCount && this.loads.equals(loads), 'the counts match the assignments')
    assert(this.producerIdEndAtDeletion <= this.producerIdEnd, 'the reserved producer ids never decrease')
    for (const [nodeId, broker] of this.brokers) {
      const member = this.members.get(broker.member)
      assert(broker.nodeId === nodeId && this.nodeByName(broker.name) === nodeId, 'a broker is found by its name')
      assert(
        member?.nodeId === nodeId && member.directoryId === broker.directoryId && member.registered,
        'the data folder of a broker is a registered member'
      )
    }
  }
}

/** Returns the replicas that the partition has once any reassignment is complete, preferred leader first. */
export function targetOf ({ replicas, removing }: Assignment): Members {
  return removing.length === 0 ? replicas : replicas.filter(member => !removing.includes(member))
}

export const archiveFolderOf = ({ id, config }: TopicState): string => generationFolder(id, generationOf(config))

function checkAssignment ({ initial, departed, replicas, adding, removing, origin }: Assignment): void {
  assert(new Set(replicas).size === replicas.length, 'a member holds at most one replica of a partition')
  assert(adding.length + removing.length === 0 || origin !== null, 'only a reassignment adds or removes replicas')
  assert(
    removing.length < replicas.length && removing.every(member => replicas.includes(member, -removing.length)),
    'the replicas that are removed follow those that stay'
  )
  assert(adding.every(member => replicas.includes(member) && !removing.includes(member)), 'an added replica stays')
  assert(
    initial.every(member => replicas.includes(member) || departed.includes(member)),
    'a first replica that was removed has departed'
  )
}

function copyInto<K, V> (to: Map<K, V>, from: ReadonlyMap<K, V>): void {
  for (const [key, value] of from) to.set(key, value)
}

function assertKnown (record: never): never {
  throw new Error(
    `the metadata log holds a record that this version of the program does not know: ${
      String((record as { kind?: unknown }).kind)
    }`
  )
}
