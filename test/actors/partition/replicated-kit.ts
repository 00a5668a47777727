/**
 * Partitions on several brokers, as one group in virtual time; and a client and a controller on each broker that note
 * what they are told.
 */
import type { ActorId, MemberId, PartitionIndex, TopicId } from '../../../src/base/ids.ts'
import type { JobSettings } from '../../../src/actors/partition/jobs/leader-queue.ts'
import type { DedupConfig } from '../../../src/actors/partition/writing/deduplication.ts'
import type { PartitionConfig } from '../../../src/actors/partition/messages.ts'
import { PendingJobs } from '../../../src/actors/partition/jobs/pending-jobs.ts'
import { JoinCapacity } from '../../../src/actors/partition/transactions/join-capacity.ts'
import { Partition, type PartitionMessage, type PartitionOptions } from '../../../src/actors/partition/partition.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { readsOf } from '../../../src/actors/partition/pending/reads.ts'
import type { OwnerRights } from '../../../src/actors/partition/pending/schedules/dependencies.ts'
import { Schedules } from '../../../src/actors/partition/pending/schedules/schedules.ts'
import { TurnShare } from '../../../src/actors/partition/pending/turn-share.ts'
import { singleBrokerClock } from '../../broker/clock/kit.ts'
import { TimingWheelActor } from '../../../src/actors/timing-wheel/timing-wheel.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { compactionConfig, partitionConfig } from '../../../src/actors/partition/partition-config.ts'
import type { RoundOutcome } from '../../../src/storage/log/compaction/round.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import type { Traffic } from '../../../src/actors/partition/traffic.ts'
import type { LeaderElected } from '../../../src/replication/replica/placement-messages.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import type { Outbox } from '../../../src/runtime/actor.ts'
import { ActorState } from '../../../src/runtime/actors/placement.ts'
import {
  Cluster,
  clientId,
  type ClusterOptions,
  controllerId,
  directory,
  type Node
} from '../../replication/replica/kit.ts'

export type Replying = Node<PartitionState>

export const wheelId = 6 as ActorId

export interface PartitionClusterOptions extends ClusterOptions {
  readonly minInsyncReplicas?: number
  /** The topic's settings with which a replica starts. */
  readonly settings?: Readonly<Record<string, string>>
  readonly awaitsSettings?: boolean
  readonly ownerRights?: OwnerRights
  /** Whether the log is from before replicas agreed on the offsets that clients see. */
  readonly lacksAgreement?: boolean
  /** Headers of messages delay them. */
  readonly delays?: boolean
  /** Messages that come again are left out. */
  readonly dedup?: DedupConfig
  /** A date that jumps ahead is believed only after a minute, as in a broker. */
  readonly guardsClock?: boolean
  /** It is `__jobs`. */
  readonly holdsJobs?: boolean
  readonly jobs?: JobSettings
  /** These two replace what the kit would choose. */
  readonly topic?: Partial<PartitionConfig>
  readonly partition?: Partial<PartitionOptions>
}

interface Store {
  readonly kind: 'store'
  readonly batch: Uint8Array
}

/** Its leader also takes batches that no client may write. */
class StoringPartition extends Partition {
  readonly #store: (batch: Uint8Array, out: Outbox) => void
  readonly #violations: unknown[]
  /** A partition passes the requests that waited for a leader to its own `receive`. */
  #depth = 0
  #unchecked = 0
  readonly #log: PartitionOptions['replica']['log']

  constructor (violations: unknown[], options: PartitionOptions) {
    super(options)
    const { replica, state } = options
    this.#violations = violations
    this.#log = replica.log
    this.#store = (batch, out) => {
      stamp(batch, 0, replica.log.logEndOffset, replica.term)
      replica.append(batch, out)
      state.apply(batch)
    }
  }

  override receive (message: PartitionMessage | Store, out: Outbox, now: number): void {
    this.#depth++
    if (message.kind === 'store') this.#store((message as Store).batch, out)
    else super.receive(message as PartitionMessage, out, now)
    this.#depth--
  }

  override checkInvariants (): void {
    if (this.#depth > 0 || this.#violations.length > 0) return
    // A check visits every job or pending message, so a large partition is checked only after some of its messages.
    if (++this.#unchecked < Math.max((this.measures.jobCounts?.ready ?? 0) / 100, this.#log.bytes >> 17)) return
    this.#unchecked = 0
    try {
      super.checkInvariants()
    } catch (error) {
      // Thrown here, it would only restart the actor, which some tests expect for other reasons.
      this.#violations.push(error)
    }
  }
}

export class PartitionCluster extends Cluster<PartitionState> {
  #correlation = 0
  readonly #violations: unknown[] = []
  leads = new Set<number>()
  /** The clients of all partitions sit on another thread; and how often one was to follow them. */
  wantsMove = false
  moves = 0
  /** The producers whose transactions were aborted because no coordinator knew their outcome. */
  lost: number[] = []
  /** Messages that were left out. */
  repeated = 0
  /** The number of times that a leader began to reject new transactions. */
  rejections = 0
  /** The compaction rounds that have ended. */
  readonly rounds: Array<{ readonly member: number, readonly outcome: RoundOutcome }> = []
  /** What the leaders appended in each turn. */
  readonly appended: Array<[batches: number, records: number, bytes: number]> = []
  /** Why logs began to reject writes, and when they accepted them again. */
  readonly logStates: string[] = []
  readonly scheduleWarnings: string[] = []
  readonly ticks: Array<[runs: number, dropped: number]> = []
  /** How late each pending message was delivered. */
  readonly lateness: number[] = []
  /** Whether each condition has found its message. */
  readonly conditionTargets: boolean[] = []
  /** How many attempts it takes to load the code of schedules. */
  loadsNeeded = 0
  readonly partitions = new Map<MemberId, Partition>()
  readonly wheels = new Map<MemberId, TimingWheelActor>()
  joinCapacity = new JoinCapacity(1 << 20)
  /** The date of all brokers is so much ahead. */
  aheadMs = 0

  constructor (options: PartitionClusterOptions = {}) {
    super(
      {
        state: () => {
          const state = new PartitionState(options.dedup)
          if (options.lacksAgreement === true) state.starts.agreement = undefined
          return state
        },
        actor: ({ replica, state, node, config, handover }) => {
          const settings = (more: Readonly<Record<string, string>>): PartitionConfig => ({
            ...config,
            batchBytesMax: 1 << 20,
            minInsyncReplicas: Number(more['min.insync.replicas'] ?? options.minInsyncReplicas ?? 1),
            timestampAfterMaxMs: Infinity,
            timestampBeforeMaxMs: Infinity,
            checkRecords: true,
            compaction: compactionConfig(brokerConfig(), more),
            halfTimeoutMs: 1000,
            halfCheckMs: 1000,
            halfChecksMax: 2,
            transactionTimeoutMsMax: 900_000,
            delaysByHeaders: options.delays === true,
            forwardsConditions: false,
            hasNewLevel: options.holdsJobs === true,
            dedup: options.dedup,
            waitingCodec: partitionConfig(brokerConfig(), more).waitingCodec,
            delayMsMax: Infinity,
            pendingMax: Number(more['ringmq.pending.max'] ?? 100_000),
            retentionBytes: Number(more['retention.bytes'] ?? config.retentionBytes),
            ...options.topic
          })
          const wallMs = (): number => this.scheduler.clock.wallMs() + this.aheadMs
          const { clock, tick } = singleBrokerClock({ wallMs, monotonicMs: () => this.scheduler.clock.monotonicMs() })
          const guarded = <T>(read: () => T, unguarded: () => T) =>
            options.guardsClock !== true ? unguarded : (): T => {
              tick()
              return read()
            }
          const makeWheel = async (): Promise<TimingWheelActor> => {
            const wheel = new TimingWheelActor(
              guarded(clock.dueMs, () => Math.floor(wallMs())),
              this.scheduler.clock.monotonicMs()
            )
            this.wheels.set(node.member, wheel)
            return wheel
          }
          if (node.system.stateOf(wheelId) === ActorState.free) {
            node.system.start(wheelId, makeWheel).catch(error => {
              node.crashes.push(error)
            })
          }
          const partition = new StoringPartition(this.#violations, {
            topicId: '000102030405060708090a0b0c0d0e0f' as TopicId,
            partition: 0 as PartitionIndex,
            replica,
            state,
            config: settings(options.settings ?? {}),
            awaitsSettings: options.awaitsSettings === true,
            configOf: settings,
            handover: handover as PartitionOptions['handover'],
            loadShareGroups: async () => undefined,
            controller: controllerId,
            metrics: {
              appended: (batches, records, bytes) => {
                this.appended.push([batches, records, bytes])
              },
              replicated: () => {},
              leading: leads => {
                if (leads) this.leads.add(node.member)
                else this.leads.delete(node.member)
              },
              duplicate: () => {},
              repeated: count => {
                this.repeated += count
              },
              delivered: lateMs => this.lateness.push(lateMs),
              compacted: outcome => {
                this.rounds.push({ member: node.member, outcome })
              },
              cancelled: () => {},
              undelivered: () => {},
              carriedOut: (_action, hasTarget) => this.conditionTargets.push(hasTarget),
              abortedLost: producerId => {
                this.lost.push(producerId)
              },
              rejectingTransactions: () => {
                this.rejections++
              },
              rejecting: reason => {
                this.logStates.push(reason)
              },
              accepting: () => {
                this.logStates.push('accepting')
              }
            },
            pendingBytesMax: 64 << 20,
            Jobs: options.holdsJobs === true ? PendingJobs : undefined,
            ...options.jobs,
            traffic: { count: () => this.wantsMove ? 1 : undefined, countReplicated: () => {} } as unknown as Traffic,
            move: () => {
              this.moves++
              return { run: () => {} }
            },
            wheel: wheelId,
            clockJump: guarded(clock.unconfirmedJump, () => undefined),
            expiryMs: guarded(clock.expiryMs, wallMs),
            schedules: {
              loaded: () => this.loadsNeeded > 0 ? undefined : Schedules,
              load: async () => {
                this.loadsNeeded--
              },
              ownerRights: options.ownerRights,
              events: {
                ticked: (runs, dropped) => this.ticks.push([runs, dropped]),
                missed: () => {},
                warn: (_, problem) => this.scheduleWarnings.push(problem)
              }
            },
            reads: readsOf(new SegmentReader({ disk: node.disk, clock: this.scheduler.clock }), directory),
            share: new TurnShare(() => node.system.turn),
            leaders: controllerId,
            joinCapacity: this.joinCapacity,
            wallMs,
            ...options.partition
          })
          this.partitions.set(node.member, partition)
          return partition
        }
      },
      { seals: options.holdsJobs !== true, ...options }
    )
  }

  /** @throws if a partition has broken an invariant */
  override async run (ms: number): Promise<void> {
    await super.run(ms)
    if (this.#violations.length > 0) throw this.#violations[0]
  }

  /** @returns the request's correlation */
  ask (node: Replying, message: object): number {
    const correlation = ++this.#correlation
    node.tell({ replyTo: clientId, correlation, ...message })
    return correlation
  }

  /** Returns the reply to a request, or undefined if there is none yet. */
  respond (node: Replying, correlation: number): any {
    const replies = node.replies.filter(reply => reply.correlation === correlation)
    if (replies.length > 1) throw new Error('answered twice')
    return replies[0]
  }

  /** Asks and waits. */
  async call (node: Replying, message: object): Promise<any> {
    const correlation = this.ask(node, message)
    await this.until(() => this.respond(node, correlation) !== undefined, `an answer to ${JSON.stringify(message)}`)
    return this.respond(node, correlation)
  }

  /** @returns the correlation of an append */
  produce (
    node: Replying,
    values: readonly string[],
    { acks = -1, ...more }: {
      readonly acks?: number
      readonly producerId?: number
      readonly producerEpoch?: number
      readonly baseSequence?: number
    } = {}
  ): number {
    return this.ask(node, {
      kind: 'append',
      acks,
      records: buildBatch({ records: values.map(value => ({ value })), timestamp: 1_700_000_000_000, ...more })
    })
  }

  /** Puts a batch into the leader's log, whatever a client may write. */
  store (node: Replying, batch: Uint8Array): void {
    node.tell({ kind: 'store', batch })
  }

  /** Appends at the leader, and waits until the batches are acknowledged and on all replicas. */
  async fill (batches: number, records = 1, bytes = 20): Promise<void> {
    const leader = await this.elected()
    for (let i = 0; i < batches; i++) {
      const correlation = this.produce(
        leader,
        Array.from({ length: records }, (_, r) => `${i}.${r}`.padEnd(bytes, '.'))
      )
      await this.until(() => this.respond(leader, correlation) !== undefined, 'an answer')
      if (this.respond(leader, correlation).errorCode !== 0) {
        throw new Error(`error ${this.respond(leader, correlation).errorCode}`)
      }
    }
    await this.even()
  }

  fetch (node: Replying, offset: number, more: object = {}): any {
    const correlation = this.ask(node, {
      kind: 'fetch',
      offset,
      bytesMax: 1 << 20,
      leaderEpoch: -1,
      beyond: -1,
      ...more
    })
    return this.respond(node, correlation)
  }

  /** @param settled  the group is known to have come there */
  assign (voters: readonly number[], generation: number, settled = false): void {
    for (const node of this.live) {
      node.tell({ kind: 'partition-assigned', voters: voters as MemberId[], generation, settled, certain: true })
    }
  }

  announcements (node: Replying): LeaderElected[] {
    return node.told.filter((message): message is LeaderElected => message.kind === 'leader-elected')
  }
}
