/** A network actor with real sockets and real clients, in front of partitions that do what the test says. */
import type { Test } from 'tap'
import { plainListener } from '../support/listeners.ts'
import { partitionCodecs } from '../../src/actors/partition/codec.ts'
import type { ListenerConfig } from '../../src/config/listeners.ts'
import type { ReactorSecurity } from '../../src/broker/security/reactor-security.ts'
import { weightLimits } from '../../src/broker/reactor/thread-budgets.ts'
import type { Message } from '../../src/base/effect.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { groupsTopic, internalConfig } from '../../src/protocol/domain/internal-topics.ts'
import { featureRange } from '../../src/protocol/domain/versions.ts'
import {
  type BrokerImage,
  type ClusterImage,
  noActor,
  type PartitionImage,
  type TopicImage
} from '../../src/actors/controller/messages.ts'
import type { ActorId, NodeId, Term, ThreadIndex } from '../../src/base/ids.ts'
import { createMetrics, ThreadCounters } from '../../src/runtime/metrics/metrics.ts'
import { type Logger, silentLogger } from '../../src/base/logging/logger.ts'
import type { FetchReader } from '../../src/net/kafka/fetch-reader.ts'
import { Listener } from '../../src/net/listener.ts'
import { Gateway } from '../../src/net/gateway/gateway.ts'
import { KafkaServer, type KafkaServerOptions } from '../../src/net/kafka/kafka-server.ts'
import type { Actor, Outbox } from '../../src/runtime/actor.ts'
import { ActorSystem } from '../../src/runtime/actors/actor-system.ts'
import { Codecs } from '../../src/runtime/codec.ts'
import { Credits } from '../../src/runtime/credit.ts'
import type { MemoryBudget } from '../../src/runtime/memory-budget.ts'
import { createPlacement, Placement } from '../../src/runtime/actors/placement.ts'
import type { RuntimeEvent } from '../../src/runtime/runtime-event.ts'
import { RawClient } from '../support/raw-client.ts'
import { until } from '../support/until.ts'

export const networkId = 0 as ActorId
export const partitionId = 5 as ActorId
/** Actors for the topic's partitions, from {@link partitionId} on; all do the same. */
const partitionActors = 3
export const topic = 't'
export const topicId = '0123456789abcdef0123456789abcdef'
export const controllerId = 3 as ActorId
export const groupsId = 4 as ActorId
/** Nobody, unless a test starts it. */
export const linksId = 10 as ActorId
/** The broker that the network actor belongs to. */
export const ownNode = 1 as NodeId

/** What the partition is told, without types: tests look at what they need. */
export type AnyMessage = Message & Record<string, any>
export type React = (message: AnyMessage, out: Outbox) => void

/** A broker that lives, on `host-<id>`. */
export function brokerImage (nodeId: number, fields: Partial<BrokerImage> = {}): BrokerImage {
  return {
    nodeId: nodeId as NodeId,
    member: nodeId + 100 as never,
    name: `broker-${nodeId}`,
    host: `host-${nodeId}`,
    port: 9000 + nodeId,
    raftHost: `raft-${nodeId}`,
    raftPort: 8000 + nodeId,
    rack: null,
    fenced: false,
    ...fields
  }
}

export function clusterImage (brokers: readonly BrokerImage[], fields: Partial<ClusterImage> = {}): ClusterImage {
  return { brokers, controller: ownNode, self: ownNode, featureLevel: featureRange.max, ...fields }
}

type PartitionFields = {
  readonly [K in keyof PartitionImage]?: PartitionImage[K] extends readonly NodeId[] ? readonly number[]
    : number
}

/** Led by this broker in term 1, its only replica, unless the fields say otherwise. */
export function partitionImage (fields: PartitionFields = {}): PartitionImage {
  return {
    actor: noActor,
    term: 1 as Term,
    leader: ownNode,
    replicas: [ownNode],
    isr: [ownNode],
    adding: [],
    removing: [],
    offline: [],
    ...fields as Partial<PartitionImage>
  }
}

const noReader: Omit<FetchReader, 'readOrLend'> = {
  read: (_directory, _plan, _bytesMax, _minOneBatch, done) => done(undefined, undefined),
  copy: bytes => ({ bytes: new Uint8Array(bytes), release: () => {} }),
  forget: () => {},
  findTimestamp: () => {}
}

export class NetworkKit {
  readonly placement = new Placement(createPlacement(64))
  readonly events: RuntimeEvent[] = []
  readonly metrics = new ThreadCounters(createMetrics(2), 1)
  readonly system = new ActorSystem({
    placement: this.placement,
    codecs: new Codecs(partitionCodecs),
    onEvent: event => this.events.push(event)
  })
  /** One per life of the actor. */
  readonly #servers: KafkaServer[] = []
  #listener!: Listener

  /** The topic's partitions share a few actors. */
  static async open (t: Test, options: {
    react?: React
    idle?: () => boolean
    partitions?: number
    reader?: Partial<FetchReader>
    /** In place of what `partitions` makes. */
    images?: readonly PartitionImage[]
    /** Besides the one that is always there. */
    topics?: readonly TopicImage[]
    cluster?: ClusterImage
    /**
     * What the controller and the groups do; subscriptions are answered already. Left out: no active controller is
     * known.
     */
    controller?: React
    groups?: React
    /** The leader of the one partition that holds these groups. */
    coordinator?: number
    /** In place of {@link linksId}. */
    links?: ActorId
    network?: Partial<KafkaServerOptions>
    security?: Pick<ReactorSecurity, 'openRights' | 'secure'>
    listener?: ListenerConfig
    memory?: MemoryBudget
    logger?: Logger
  }): Promise<NetworkKit> {
    const kit = new NetworkKit()
    await kit.#open(options)
    t.teardown(async () => {
      kit.#listener.close()
      await kit.system.close()
    })
    return kit
  }

  async #open (options: Parameters<typeof NetworkKit.open>[1]): Promise<void> {
    const {
      react = () => {},
      idle = () => true,
      partitions = 1,
      reader = {},
      cluster = clusterImage([brokerImage(ownNode)]),
      groups,
      coordinator = ownNode
    } = options
    const images = options.images ??
      Array.from({ length: partitions }, (_, i) => partitionImage({ actor: partitionId + i % partitionActors }))
    const topics = [{ name: topic, id: topicId, config: {}, partitions: images }, ...options.topics ?? []]
    if (groups !== undefined) {
      const [id, config] = ['9'.repeat(32) as TopicImage['id'], internalConfig(groupsTopic)]
      const partition = partitionImage(coordinator === ownNode ? { actor: groupsId } : { leader: coordinator })
      topics.push({ name: groupsTopic.name, id, config, partitions: [partition] })
    }
    const controller: Actor = {
      receive: (message, out) => {
        const { kind, replyTo, correlation } = message as AnyMessage
        if (kind === 'subscribe-metadata') {
          out.tell(replyTo, { kind: 'metadata-image', correlation, topics, cluster } as Message)
        } else if (options.controller !== undefined) options.controller(message, out)
        else if (kind === 'read-metadata') {
          out.tell(
            replyTo,
            { kind: 'metadata-read', correlation, errorCode: ErrorCode.NOT_CONTROLLER, errorMessage: null } as Message
          )
        }
      }
    }
    await this.system.start(controllerId, async () => controller)
    if (groups !== undefined) await this.system.start(groupsId, async () => ({ receive: groups }))
    for (let i = 0; i < partitionActors; i++) {
      await this.system.start(partitionId + i as ActorId, async () => ({ receive: react, idle }))
    }
    await this.system.start(networkId, async ({ self, incarnation }) => {
      const gateway = new Gateway({
        self,
        incarnation,
        controller: controllerId,
        links: options.links ?? linksId,
        runtime: this.system,
        openRights: options.security?.openRights,
        memory: options.memory,
        credits: new Credits({ countMax: 8192, bytesMax: 8 << 20 })
      })
      const kafka = new KafkaServer({
        broker: { nodeId: ownNode, clusterId: 'c', host: '127.0.0.1', port: 1 },
        limits: { requestBytesMax: 32 << 20, unsentBytesMax: 16 << 20 },
        connectionsMax: 1000,
        elsewhere: () => 0,
        surplusMax: 2,
        idleMs: 600_000,
        requestMemoryBytes: 32 << 20,
        weights: weightLimits({ threads: 1 }),
        autoCreateTopics: false,
        brokerSettings: new Map(),
        partitionDirectory: () => '/x',
        ...options.network
      }, {
        gateway,
        ...options.security?.secure(gateway, this.metrics, 32 << 20),
        reader: { ...noReader, readOrLend: reader?.read ?? noReader.read, ...reader },
        http: { serve: connection => connection.destroy('http') },
        metrics: this.metrics,
        logger: options.logger ?? silentLogger
      })
      gateway.attach(kafka)
      this.#servers.push(kafka)
      return gateway
    })
    this.#listener = await Listener.listen({
      host: '127.0.0.1',
      port: 0,
      reusePort: false,
      onError: () => {},
      accept: (handle, remote) => this.kafka.accept(handle, remote, options.listener ?? plainListener)
    })
  }

  /** Of the present life. */
  get kafka (): KafkaServer {
    return this.#servers.at(-1)!
  }

  get address (): string {
    return `127.0.0.1:${this.#listener.port}`
  }

  async connect (t: Test): Promise<RawClient> {
    const client = await RawClient.connect(this.address)
    t.teardown(() => client.close())
    return client
  }

  /** Ends the present life of the network actor; resolves when the next one serves. */
  async crash (): Promise<void> {
    const incarnations = this.#servers.length
    this.system.tell(networkId, {
      kind: 'network-timer',
      waiter: {
        timeUp: () => {
          throw new Error('a defect')
        }
      }
    } as Message)
    await until(() => this.#servers.length > incarnations && this.kafka.metadata.ready)
  }

  /** As the supervisor moves an actor away; its thread never has it again. */
  async leavePartition (moving: number): Promise<void> {
    this.placement.set(partitionId, 1 as ThreadIndex, moving as never)
    await this.system.leave(partitionId)
  }
}

export function appended (to: AnyMessage, out: Outbox, fields: { errorCode?: number, baseOffset?: number } = {}): void {
  out.tell(
    to.replyTo,
    {
      kind: 'appended',
      correlation: to.correlation,
      errorCode: 0,
      baseOffset: 0,
      logAppendTimeMs: -1,
      logStartOffset: 0,
      ...fields
    } as Message
  )
}

export function fetched (to: AnyMessage, out: Outbox, fields: object = {}): void {
  out.tell(
    to.replyTo,
    {
      kind: 'fetched',
      correlation: to.correlation,
      errorCode: 0,
      highWatermark: 0,
      lastStableOffset: 0,
      logStartOffset: 0,
      plan: null,
      ...fields
    } as Message
  )
}
