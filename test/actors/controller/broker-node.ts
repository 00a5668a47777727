/** One broker in a test: a real controller, with fakes for the components around it. */
import { othersRetention } from '../../../src/actors/controller/metadata/others-retention.ts'
import { agreedGrace } from '../../../src/config/agreed-retention.ts'
import { singleBrokerClock } from '../../broker/clock/kit.ts'
import { Controller } from '../../../src/actors/controller/controller.ts'
import type {
  ClusterImage,
  MetadataChanged,
  MetadataReplaced,
  TopicImage
} from '../../../src/actors/controller/messages.ts'
import type { PartitionSpec } from '../../../src/actors/controller/partition-spec.ts'
import { Metadata } from '../../../src/actors/controller/metadata/metadata.ts'
import type { MetadataRecord } from '../../../src/actors/controller/metadata/record.ts'
import type { ControllerOptions, ControllerTiming } from '../../../src/actors/controller/options.ts'
import type { Message } from '../../../src/base/effect.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { ActorId, MemberId, NodeId, PartitionIndex, TopicId } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import type { ShutOut } from '../../../src/replication/replica/link-messages.ts'
import { LogEntries } from '../../../src/replication/replica/log-entries.ts'
import type { Replica } from '../../../src/replication/replica/replica.ts'
import { ActorKit, type KitOutbox } from '../../runtime/kit.ts'
import type { Cluster } from './cluster-kit.ts'
import type { FakeGroup, FakePartition } from './fake-groups.ts'
import { FakeReplica } from './fake-replica.ts'
import { registration } from './records.ts'
import { MemoryKit } from '../../runtime/memory-kit.ts'

export type AnyMessage = Message & Record<string, any>

const gatewayId = 1 as ActorId
const linksId = 2 as ActorId
export const groupsId = 3 as ActorId
export const clientId = 4 as ActorId
const controllerId = 5 as ActorId
const partitionsFrom = 100

const timing: ControllerTiming = { beatMs: 1000, sessionMs: 6000, balanceMs: 10_000, controllerWaitMs: 10_000 }

export class BrokerNode {
  readonly cluster: Cluster
  readonly nodeId: NodeId
  readonly member: MemberId
  readonly id: number
  kit!: ActorKit
  replica: FakeReplica
  entries!: LogEntries<MetadataRecord, Metadata>
  up = true
  /** The partitions that run on this broker, by actor. */
  readonly partitions = new Map<ActorId, FakePartition>()
  readonly files = new Set<string>()
  /** Where there is one, the controller hears later that partitions run. */
  unheard: Array<() => void> | undefined
  readonly groups = new Map<string, ActorId>()
  readonly replies: AnyMessage[] = []
  readonly draining: Array<{ readonly topicId: string, readonly partition: number }> = []
  readonly forgotten: string[] = []
  peers: ReadonlyArray<{ member: MemberId, host: string, port: number }> = []
  shutOut: ShutOut | undefined
  /** The image of its network actor. */
  readonly topics = new Map<TopicId, TopicImage>()
  image: ClusterImage | undefined
  notes: string[] = []
  /** The jobs on the archive that the controller waits for. */
  readonly removals: Array<{ job: string, request: any, folder: string, end: (outcome: object) => void }> = []
  readonly memory = new MemoryKit()
  readonly disk = {
    isFull: false,
    slowestMs: 0,
    isQuick: true,
    neededBytes: 0,
    freeBytes: 0,
    measureSpace: () => {},
    probe: () => {}
  }
  /** The size of the broker's partitions. */
  usedBytes = 0
  change: Parameters<typeof registration>[1]
  lacksRetention: NonNullable<ControllerOptions['lacksRetention']> = []
  endsOffsetsRetention = false
  /** Whether its data folder was created at this start. */
  isFresh = false
  /** Those that it knows of when it looks for the others, besides its peers: `discovery.endpoints`. */
  endpoints: string[] = []
  readonly #waiting = new Map<number, (reply: AnyMessage) => void>()
  #correlation = 1
  #actorNext = partitionsFrom

  constructor (
    cluster: Cluster,
    id: number,
    nodeId: number,
    member: number,
    change: Parameters<typeof registration>[1] = {}
  ) {
    this.cluster = cluster
    this.id = id
    this.nodeId = nodeId as NodeId
    this.member = member as MemberId
    this.change = change
    this.replica = new FakeReplica(this)
  }

  start (): void {
    const { cluster, nodeId, member } = this
    const { snapshots } = this.replica.log
    const entries = this.entries = new LogEntries(new Metadata(cluster.founders))
    entries.restore(snapshots.at(-1)!.bytes)
    for (const { batch } of this.replica.entries) entries.apply(batch)
    const options: ControllerOptions = {
      replica: this.replica as unknown as Replica,
      entries,
      compaction: cluster.compaction,
      placer: {
        place: (topicId, specs) => ({
          run: post => {
            const placed = {
              kind: 'partitions-placed',
              topicId,
              partitions: specs.map(({ partition }) => partition),
              actors: specs.map(spec => this.#place(spec))
            } as Message
            if (this.unheard === undefined) post(placed)
            else this.unheard.push(() => post(placed))
          }
        }),
        stop: (topicId, partitions) => ({
          run: post => {
            for (const partition of partitions) this.#stop(topicId, partition)
            post({ kind: 'partitions-stopped', topicId, partitions, stopped: true } as Message)
          }
        }),
        remove: (topicId, partitions) => ({
          run: post => {
            for (const partition of partitions) this.#remove(topicId, partition)
            post({ kind: 'partitions-removed', topicId, partitions, removed: true } as Message)
          }
        })
      },
      gateways: [gatewayId],
      peers: cluster.alone ? [] : [linksId],
      clusterId: 'cluster',
      nodeId,
      member,
      registration: registration(this.id, this.change),
      lacksRetention: this.lacksRetention,
      endsOffsetsRetention: this.endsOffsetsRetention,
      founders: cluster.founders,
      knownPeers: cluster.founders,
      isFresh: this.isFresh,
      incarnation: this.id,
      onDuplicate: reason => ({ run: () => this.notes.push(`twin: ${reason}`) }),
      onRemoved: (reason, isServing) => ({ run: () => this.notes.push(`${isServing ? 'stops' : 'waits'}: ${reason}`) }),
      onBlocked: advice => ({ run: () => this.notes.push(`blocked: ${advice}`) }),
      comeBack: (peers, yields) => ({
        run: post => this.#askToJoin(peers.map(({ host }) => host), yields, reply => post(reply))
      }),
      random: seededRandom(cluster.seed * 10_000 + cluster.incarnations++),
      defaultPartitions: 1,
      defaultReplicas: cluster.choosesReplicas ? undefined : 1,
      controllerVoters: 3,
      partitionsMax: 1000,
      timing,
      archive: {
        lacks: undefined,
        defaults: { 'retention.ms': -1, 'retention.bytes': -1 },
        grace: state => agreedGrace({ archiveGraceMs: 0 }, othersRetention(state, 0 as MemberId)),
        run: async (job, request) =>
          await new Promise(resolve =>
            this.removals.push({ job, request, folder: request!.folder, end: resolve as never })
          )
      },
      disk: this.disk,
      clock: singleBrokerClock({ wallMs: () => cluster.now, monotonicMs: () => cluster.now }).keeper,
      warn: () => {},
      usedBytes: () => this.usedBytes,
      info: (_fields, text) => {
        this.notes.push(text)
      }
    }
    const controller = new Controller({ ...options, memory: this.memory.memory })
    this.kit = new ActorKit(controller as never, { self: controllerId, now: cluster.now })
    this.#take(this.kit.start())
    // Links that begin: everything they are told has to come again.
    this.groups.clear()
    this.feed({ kind: 'subscribe-peers', actor: linksId })
  }

  get controller (): Controller {
    return this.kit.actor as unknown as Controller
  }

  feed (message: AnyMessage): void {
    if (!this.up) return
    this.kit.now = this.cluster.now
    this.#take(this.kit.feed(message as never))
  }

  /** @returns the correlation id of the reply */
  ask (request: Record<string, unknown>): number {
    const correlation = this.#correlation++
    this.feed({ ...request, replyTo: clientId, correlation } as unknown as AnyMessage)
    return correlation
  }

  /** Sends join requests to these hosts on separate connections, so they need not know this broker's address. */
  #askToJoin (hosts: readonly string[], yields: boolean, done: (reply: AnyMessage) => void): void {
    const requested = this.cluster.nodes.filter(node =>
      node !== this && node.up && [...this.endpoints, ...hosts].includes(node.raftHost)
    )
    const replies: AnyMessage[] = []
    const hear = (reply: AnyMessage): void => {
      replies.push(reply)
      if (replies.length < requested.length) return
      const joined = replies.find(({ errorCode, member }) => errorCode === ErrorCode.NONE && member === this.member)
      const removed = replies.find(({ errorCode }) => errorCode === ErrorCode.BROKER_ID_NOT_REGISTERED)
      const rejected = removed ?? replies.find(({ errorCode }) => errorCode === ErrorCode.DUPLICATE_RESOURCE)
      this.cluster.later(() =>
        done({
          kind: 'join-attempted',
          peers: joined?.peers ?? [],
          isRemoved: removed !== undefined,
          rejection: joined === undefined ? rejected?.errorMessage : undefined
        })
      )
    }
    if (requested.length === 0) {
      this.cluster.later(() => done({ kind: 'join-attempted', peers: [], rejection: undefined }))
    }
    for (const node of requested) {
      this.cluster.later(() => {
        if (!node.up) return hear({ kind: 'joined', errorCode: ErrorCode.NOT_CONTROLLER })
        node.#waiting.set(node.#correlation, hear)
        node.ask({ kind: 'join', body: { ...registration(this.id, this.change), yields } })
      })
    }
  }

  /** Its links lead to where that one is. */
  reaches ({ member, raftHost }: BrokerNode): boolean {
    return this.peers.some(peer => peer.member === member && peer.host === raftHost)
  }

  get raftHost (): string {
    return registration(this.id, this.change).raftHost
  }

  respond (correlation: number): AnyMessage | undefined {
    return this.replies.find(reply => reply.correlation === correlation)
  }

  tickTo (now: number): void {
    if (!this.up) return
    for (const out of this.kit.advance(now - this.kit.now)) this.#take(out)
  }

  /** Does what a turn of the event loop leaves. */
  #take (out: KitOutbox): void {
    for (const { to, message } of out.told) this.#deliver(to, message as AnyMessage)
    const { kit } = this
    // The effects of an earlier incarnation do not complete in this one.
    for (const effect of out.effects) {
      effect.run(message =>
        this.cluster.later(() => {
          if (kit === this.kit) this.feed(message as AnyMessage)
        })
      )
    }
    if (out.turnEndRequested) this.cluster.turnEnd(this)
  }

  #deliver (to: ActorId, message: AnyMessage): void {
    switch (to) {
      case gatewayId:
        this.#show(message)
        break
      case linksId:
        this.#link(message)
        break
      case groupsId:
        this.forgotten.push(message.id)
        break
      case clientId:
        this.replies.push(message)
        this.#waiting.get(message.correlation)?.(message)
        break
      default:
        this.#tellPartition(to, message)
    }
  }

  #show (message: AnyMessage): void {
    const { kind } = message
    if (kind === 'metadata-replaced') this.topics.clear()
    const change = message as unknown as MetadataReplaced | MetadataChanged
    for (const topic of change.topics) this.topics.set(topic.id, topic)
    if (change.kind === 'metadata-changed') { for (const id of change.deleted) this.topics.delete(id) }
    if (change.cluster !== null) this.image = change.cluster
  }

  #link (message: AnyMessage): void {
    switch (message.kind) {
      case 'peers-changed':
        this.peers = message.peers
        this.shutOut = message.shutOut
        break
      case 'raft-groups-changed':
        for (const group of message.removed) this.groups.delete(group)
        for (const { group, actor } of message.placed) this.groups.set(group, actor)
        break
      case 'controller-out':
        this.cluster.carry(this, message.to, message.body)
        break
      default:
        throw new Error(`links do not know ${message.kind}`)
    }
  }

  #place (spec: PartitionSpec): ActorId {
    const group = this.cluster.groups.of(spec)
    for (const [actor, partition] of this.partitions) if (partition.group === group) return actor
    const actor = this.#actorNext++ as ActorId
    this.partitions.set(actor, { group, spec, generation: -1, voters: [], config: spec.config })
    this.files.add(`${spec.topicId}-${spec.partition}`)
    return actor
  }

  #stop (topicId: TopicId, partition: PartitionIndex): void {
    for (const [actor, { group }] of this.partitions) {
      if (group.topicId === topicId && group.partition === partition) this.partitions.delete(actor)
    }
  }

  #remove (topicId: TopicId, partition: PartitionIndex): void {
    this.#stop(topicId, partition)
    this.files.delete(`${topicId}-${partition}`)
  }

  runs (group: FakeGroup): FakePartition | undefined {
    return this.up ? [...this.partitions.values()].find(partition => partition.group === group) : undefined
  }

  #tellPartition (actor: ActorId, message: AnyMessage): void {
    const partition = this.partitions.get(actor)
    if (partition === undefined) return
    switch (message.kind) {
      case 'announce-leader':
        this.cluster.later(() => this.cluster.groups.announce(partition.group))
        break
      case 'partition-assigned':
        if (message.generation <= partition.generation) break
        partition.generation = message.generation
        partition.voters = message.voters
        if (partition.group.leader === this.member) {
          this.cluster.later(() => this.cluster.groups.announce(partition.group))
        }
        break
      case 'forget-topic':
        this.forgotten.push(`${message.id} in ${partition.group.partition}`)
        break
      case 'partition-configured':
        partition.config = message.config
        break
      case 'transfer-leader':
        if (partition.group.leader === this.member) partition.group.transferTo = message.to
        break
      case 'cancel-transfer':
        if (partition.group.transferTo === message.to) partition.group.transferTo = 0 as MemberId
        break
      case 'drain-partition':
        this.draining.push(partition.group)
        break
      case 'in-sync-announced':
        break
      case 'take-lead':
        if (partition.group.term === message.term) partition.group.transferTo = this.member
        break
      default:
        throw new Error(`a partition does not know ${message.kind}`)
    }
  }
}
