/**
 * Manages the partition replicas of this broker. It starts a replica when the metadata log assigns it to this member,
 * and stops it and removes its files when the assignment ends. Removals found in the log at startup are repeated,
 * because the broker may have stopped before they completed.
 *
 * ```
 *          place           placed       unassigned           stopped          confirmed            removed
 *   absent ------> placing -------> here ----------> stopping -------> stopped ----------> removing -------> absent
 *                     ^                                                   |
 *                     +---------- assigned again, with its log -----------+
 * ```
 * A failed step is retried after a delay. Assignments may change at any time, and are checked when the current step has
 * ended.
 *
 * The replayed metadata may be stale: a replica that seems unassigned may have been assigned again, and its Raft group
 * may rely on the log here. So the replica is stopped first, and acknowledges nothing more. Then the active controller
 * confirms how far the metadata is committed. The files are removed only if the replica is still unassigned at that
 * point.
 */
import type { Message } from '../../base/effect.ts'
import {
  type ActorId,
  groupOf,
  type RaftGroupKey,
  type MemberId,
  type PartitionIndex,
  type TopicId
} from '../../base/ids.ts'
import { groupsTopic, isInternal } from '../../protocol/domain/internal-topics.ts'
import type { Outbox } from '../../runtime/actor.ts'
import {
  announceLeader,
  type InSyncAnnounced,
  type PartitionAssigned
} from '../../replication/replica/placement-messages.ts'
import type { RaftGroupsChanged } from '../../replication/replica/link-messages.ts'
import type { LeadersTable } from './leaders-table.ts'
import { noActor } from './messages.ts'
import type { PartitionsPlaced, PartitionsRemoved, PartitionsStopped, PlacementFailed } from './placement-messages.ts'
import type { PartitionSpec } from './partition-spec.ts'
import { othersRetention } from './metadata/others-retention.ts'
import type { Held } from './metadata/snapshot.ts'
import { targetOf, type Assignment, type MetadataState, type TopicState } from './metadata/state.ts'
import type { Placer } from './options.ts'
import type { PartitionConfigured } from '../partition/messages.ts'
import { withLevel } from '../../config/delay-default.ts'
import { withOthersRetention } from '../../config/agreed-retention.ts'
import { type WithDefaults, withInherited } from '../../config/cluster-defaults.ts'

const placementRetryMs = 1000
const removalRetryMs = 10_000
/**
 * The maximum number of partitions that one request to the supervisor starts, so that the first partitions of a large
 * topic need not wait for the last.
 */
const placedAtOnce = 50

/** The timer message that retries a failed attempt to start, stop or delete replicas. */
export interface RetryPlacement extends Message {
  readonly kind: 'retry-placement'
  readonly topicId: TopicId
  readonly partitions: readonly PartitionIndex[]
}

interface Local {
  stage: 'placing' | 'here' | 'stopping' | 'stopped' | 'removing'
  actor: ActorId
  /** Whether starting, stopping or deleting the replica (see `stage`) has failed and is waiting for a retry. */
  failed: boolean
}

export interface LocalReplicasOptions {
  readonly placer: Placer
  readonly self: MemberId
  /** The actors that manage the connections to other brokers, one per thread. */
  readonly peers: readonly ActorId[]
  /** The committed metadata. */
  readonly state: MetadataState
  /** The cluster's defaults, if they differ from those in `state`. */
  readonly defaults?: WithDefaults
  readonly leaders?: LeadersTable
  /** Calls `done(true)` once this broker has caught up with the committed metadata, or `done(false)` if unsure. */
  readonly readMetadata: (done: (known: boolean, out: Outbox) => void) => void
}

export class LocalReplicas {
  readonly #options: LocalReplicasOptions
  /** The partitions that are assigned to this member. */
  readonly #wanted = new Map<TopicId, Set<number>>()
  readonly #local = new Map<TopicId, Map<number, Local>>()
  /** The partitions that may still have files on this broker, but were no longer assigned to it at startup. */
  readonly #obsolete = new Map<TopicId, Set<number>>()
  #running = false
  /**
   * Whether this broker has caught up with the committed metadata since startup. Until then, no log is removed or
   * created. Stale metadata could make the broker recreate a log that it has deleted, and then vote in that partition's
   * elections as if it had never stored anything.
   */
  #trusted: boolean
  /** Whether a request is in flight to confirm that this broker has caught up with the committed metadata. */
  #isRequestInFlight = false

  constructor (options: LocalReplicasOptions) {
    this.#options = options
    // A standalone broker's metadata cannot be stale, because no other broker can have committed anything.
    this.#trusted = options.peers.length === 0
  }

  get isRunning (): boolean {
    return this.#running
  }

  actorOf (topicId: TopicId, partition: number): ActorId {
    const local = this.#local.get(topicId)?.get(partition)
    return local?.stage === 'here' ? local.actor : noActor
  }

  /** Returns the actors of the local `__consumer_offsets` partitions, in partition order. */
  groupActors (): ActorId[] {
    const topic = this.#options.state.topicByName(groupsTopic.name)
    return topic === undefined || !isInternal(topic)
      ? []
      : [...topic.partitions.keys()].map(partition => this.actorOf(topic.id, partition)).filter(actor =>
        actor !== noActor
      )
  }

  // ---- changes in the metadata log

  /** Returns the partitions that may have files on this broker. */
  held (): Held {
    const topics = new Set([...this.#wanted.keys(), ...this.#local.keys(), ...this.#obsolete.keys()])
    const of = (topicId: TopicId): number[] => [
      ...new Set([
        ...this.#wanted.get(topicId) ?? [],
        ...this.#local.get(topicId)?.keys() ?? [],
        ...this.#obsolete.get(topicId) ?? []
      ])
    ]
    return [...topics].map(topicId => [topicId, of(topicId)] as const)
  }

  /**
   * Schedules the removal of the partitions that have files here according to the snapshot (`held`), but are no longer
   * assigned to this broker. Call it at startup, after the assignments are loaded.
   */
  left (held: Held): void {
    for (const [topicId, partitions] of held) {
      for (const partition of partitions) {
        if (!this.#isWanted(topicId, partition)) add(this.#obsolete, topicId, partition)
      }
    }
  }

  /** Starts, updates or stops this broker's replicas of the given partitions after their assignment has changed. */
  assigned (topic: TopicState, partitions: readonly number[], out: Outbox | undefined): void {
    const { self } = this.#options
    for (const partition of partitions) {
      const wanted = topic.partitions[partition]!.replicas.includes(self)
      if (wanted) {
        add(this.#wanted, topic.id, partition)
        remove(this.#obsolete, topic.id, partition)
      } else if (remove(this.#wanted, topic.id, partition) && !this.#running) {
        add(this.#obsolete, topic.id, partition)
      }
    }
    if (this.#running) this.#reconcile(topic.id, partitions, out!)
  }

  deleted (topic: TopicState, out: Outbox | undefined): void {
    const partitions = [...this.#wanted.get(topic.id) ?? []]
    this.#wanted.delete(topic.id)
    if (this.#running) {
      this.#reconcile(topic.id, [...new Set([...partitions, ...this.#local.get(topic.id)?.keys() ?? []])], out!)
    } else for (const partition of partitions) add(this.#obsolete, topic.id, partition)
  }

  configured (topic: TopicState, out: Outbox): void {
    for (const { stage, actor } of this.#local.get(topic.id)?.values() ?? []) {
      if (stage === 'here') this.#tellConfig(topic, actor, out)
    }
  }

  /** Starts the assigned replicas. Before this call, assignments replayed at startup are only recorded. */
  run (out: Outbox): void {
    this.#running = true
    if (this.#trusted) this.#removeObsolete(out)
    for (const [topicId, partitions] of this.#wanted) this.#reconcile(topicId, [...partitions], out)
  }

  /**
   * Checks whether this broker has replayed all committed metadata, unless that is already confirmed. Called with every
   * heartbeat.
   */
  verify (): void {
    if (this.#trusted || this.#isRequestInFlight) return
    this.#isRequestInFlight = true
    this.#options.readMetadata((known, out) => {
      this.#isRequestInFlight = false
      if (known) this.#trust(out)
    })
  }

  #trust (out: Outbox): void {
    this.#trusted = true
    this.#removeObsolete(out)
    for (const [topicId, locals] of this.#local) this.#reconcile(topicId, [...locals.keys()], out)
  }

  /**
   * Deletes the files of partitions that were no longer assigned to this broker at startup. That is safe without
   * reading the metadata again: it has been confirmed as current, and none of these replicas has run since startup.
   */
  #removeObsolete (out: Outbox): void {
    for (const [topicId, partitions] of this.#obsolete) {
      for (const partition of partitions) set(this.#local, topicId, partition, begin('removing'))
      out.effect(this.#options.placer.remove(topicId, [...partitions] as PartitionIndex[]))
    }
    this.#obsolete.clear()
  }

  // ---- replies from the supervisor

  placed ({ topicId, partitions, actors }: PartitionsPlaced, out: Outbox): void {
    const placed: Array<{ group: RaftGroupKey, actor: ActorId }> = []
    for (const [index, partition] of partitions.entries()) {
      const local = this.#local.get(topicId)?.get(partition)
      if (local?.stage !== 'placing') continue
      local.stage = 'here'
      local.actor = actors[index]!
      // While the metadata may be stale, even an unassigned replica keeps running, because its Raft group may need it.
      if (!this.#trusted || this.#isWanted(topicId, partition)) {
        placed.push({ group: groupOf(topicId, partition), actor: local.actor })
      }
    }
    this.#tellLinks(placed, [], out)
    this.#reconcile(topicId, partitions, out)
    // A replica may have become leader before its start was confirmed here, and the controller ignores announcements
    // that come so early. So ask each replica to announce its leadership again.
    for (const { actor } of placed) out.tell(actor, announceLeader)
  }

  failed ({ topicId, partitions }: PlacementFailed, out: Outbox): void {
    this.#scheduleRetry(topicId, partitions, placementRetryMs, out)
  }

  stopped ({ topicId, partitions, stopped }: PartitionsStopped, out: Outbox): void {
    if (!stopped) return this.#scheduleRetry(topicId, partitions, removalRetryMs, out)
    const locals = this.#local.get(topicId)
    const ended = partitions.filter(partition => locals?.get(partition)?.stage === 'stopping')
    for (const partition of ended) locals!.get(partition)!.stage = 'stopped'
    this.#reconcile(topicId, ended, out)
    this.#removeIfUnassigned(topicId, ended)
  }

  removed ({ topicId, partitions, removed }: PartitionsRemoved, out: Outbox): void {
    if (!removed) return this.#scheduleRetry(topicId, partitions, removalRetryMs, out)
    const locals = this.#local.get(topicId)
    for (const partition of partitions) if (locals?.get(partition)?.stage === 'removing') locals.delete(partition)
    if (locals?.size === 0) this.#local.delete(topicId)
    this.#reconcile(topicId, partitions, out)
  }

  /** Records that starting, stopping or deleting these replicas has failed, and schedules a retry. */
  #scheduleRetry (topicId: TopicId, partitions: readonly PartitionIndex[], delayMs: number, out: Outbox): void {
    const locals = this.#local.get(topicId)
    for (const partition of partitions) if (locals?.has(partition) === true) locals.get(partition)!.failed = true
    out.timer<RetryPlacement>(delayMs, { kind: 'retry-placement', topicId, partitions })
  }

  retry ({ topicId, partitions }: RetryPlacement, out: Outbox): void {
    const { placer } = this.#options
    const locals = this.#local.get(topicId)
    const due = partitions.filter(partition => locals?.get(partition)?.failed === true)
    const at = (stage: Local['stage']): PartitionIndex[] =>
      due.filter(partition => locals!.get(partition)!.stage === stage)
    const [placing, stopping, stopped, removing] = [at('placing'), at('stopping'), at('stopped'), at('removing')]
    for (const partition of due) locals!.get(partition)!.failed = false
    for (const partition of placing) {
      const isWanted = this.#isWanted(topicId, partition)
      if (!isWanted && this.#trusted) {
        // The replica is no longer wanted, but its failed start may have left files, so it is stopped and deleted.
        locals!.get(partition)!.stage = 'stopping'
        stopping.push(partition)
      } else {
        locals!.delete(partition)
        if (!isWanted) add(this.#obsolete, topicId, partition)
      }
    }
    if (stopping.length > 0) out.effect(placer.stop(topicId, stopping))
    if (removing.length > 0) out.effect(placer.remove(topicId, removing))
    this.#removeIfUnassigned(topicId, stopped)
    this.#reconcile(topicId, placing, out)
  }

  /**
   * Brings the metadata up to date, and then deletes the files of the stopped replicas that are still unassigned. A
   * replica that was assigned and started again in the meantime is skipped.
   */
  #removeIfUnassigned (topicId: TopicId, partitions: readonly PartitionIndex[]): void {
    const checked = new Map<PartitionIndex, Local>()
    for (const partition of partitions) {
      const local = this.#local.get(topicId)?.get(partition)
      if (local?.stage === 'stopped') checked.set(partition, local)
    }
    if (checked.size === 0) return
    this.#options.readMetadata((known, out) => {
      const left = [...checked].filter(([partition, local]) => this.#local.get(topicId)?.get(partition) === local).map((
        [partition]
      ) => partition)
      if (left.length === 0) return
      if (!known) return this.#scheduleRetry(topicId, left, placementRetryMs, out)
      for (const partition of left) checked.get(partition)!.stage = 'removing'
      out.effect(this.#options.placer.remove(topicId, left))
    })
  }

  /** Sends the current assignment to a partition's actor, for when the actor's copy is missing or outdated. */
  tellIntent (topic: TopicState, partition: number, out: Outbox): void {
    const actor = this.actorOf(topic.id, partition)
    if (actor !== noActor) this.#tellIntent(topic, partition, actor, out)
  }

  /** Tells a partition's replica on this broker, if there is one, which replicas its leader has called in sync. */
  tellInSync (topicId: TopicId, partition: number, out: Outbox): void {
    const actor = this.actorOf(topicId, partition)
    const leadership = this.#options.leaders?.get(topicId, partition)
    if (actor === noActor || leadership === undefined || leadership.voters.length === 1) return
    const { inSync, deletedEnd, firstOffset } = leadership
    const deletion = { ...deletedEnd && { deletedEnd }, ...firstOffset && { firstOffset } }
    out.tell<InSyncAnnounced>(actor, { kind: 'in-sync-announced', inSync, ...deletion })
  }

  /** Returns all Raft groups that run here, for a newly started actor that routes messages between brokers. */
  raftGroups (): RaftGroupsChanged['placed'] {
    return [...this.#local].flatMap(([topicId, locals]) =>
      [...locals]
        .filter(([, { stage }]) => stage === 'here')
        .map(([partition, { actor }]) => ({ group: groupOf(topicId, partition), actor }))
    )
  }

  // ---- starting and stopping replicas to match the assignments

  #reconcile (topicId: TopicId, partitions: readonly number[], out: Outbox): void {
    const { placer, state } = this.#options
    const topic = state.topics.get(topicId)
    const specs: PartitionSpec[] = []
    const stopping: PartitionIndex[] = []
    for (const partition of partitions) {
      const local = this.#local.get(topicId)?.get(partition)
      const isWanted = this.#isWanted(topicId, partition)
      if ((local === undefined || local.stage === 'stopped') && isWanted) {
        specs.push(this.#specOf(topic!, partition as PartitionIndex))
        set(this.#local, topicId, partition, begin('placing'))
      } else if (local?.stage === 'here' && isWanted) {
        this.#tellIntent(topic!, partition, local.actor, out)
      } else if (local?.stage === 'here' && this.#trusted) {
        local.stage = 'stopping'
        stopping.push(partition as PartitionIndex)
      }
    }
    this.#tellLinks([], stopping.map(partition => groupOf(topicId, partition)), out)
    if (stopping.length > 0) out.effect(placer.stop(topicId, stopping))
    for (let start = 0; start < specs.length; start += placedAtOnce) {
      out.effect(placer.place(topicId, specs.slice(start, start + placedAtOnce)))
    }
  }

  #isWanted (topicId: TopicId, partition: number): boolean {
    return this.#wanted.get(topicId)?.has(partition) === true
  }

  #specOf (topic: TopicState, partition: PartitionIndex): PartitionSpec {
    const { id: topicId, name, partitions } = topic
    const assignment = partitions[partition]!
    const { self, state: { producerIdEndAtDeletion: returningIdEnd } } = this.#options
    const [initial, voters] = [initialFor(self, assignment), targetOf(assignment)]
    return {
      topicId,
      topic: name,
      partition,
      config: this.#configOf(topic),
      initial,
      voters,
      returningIdEnd,
      mayBegin: this.#trusted
    }
  }

  #configOf ({ config }: TopicState): TopicState['config'] {
    const { state, defaults = state, self } = this.#options
    return withLevel(
      withOthersRetention(withInherited(config, defaults), othersRetention(state, self)),
      state.featureLevel
    )
  }

  #tellConfig (topic: TopicState, actor: ActorId, out: Outbox): void {
    const config = this.#configOf(topic)
    out.tell<PartitionConfigured>(actor, { kind: 'partition-configured', config })
  }

  /**
   * Sends the topic's settings and the replica assignment to a partition's actor. A standalone broker sends no
   * assignment, because each of its partitions knows that it is the only voter.
   */
  #tellIntent (topic: TopicState, partition: number, actor: ActorId, out: Outbox): void {
    this.#tellConfig(topic, actor, out)
    if (this.#options.peers.length === 0) return
    const assignment = topic.partitions[partition]!
    const { generation, origin } = assignment
    out.tell<PartitionAssigned>(actor, {
      kind: 'partition-assigned',
      voters: targetOf(assignment),
      generation,
      settled: origin === null,
      certain: this.#trusted
    })
    this.tellInSync(topic.id, partition, out)
  }

  #tellLinks (placed: RaftGroupsChanged['placed'], removed: RaftGroupsChanged['removed'], out: Outbox): void {
    if (placed.length + removed.length === 0) return
    for (const links of this.#options.peers) {
      out.tell<RaftGroupsChanged>(links, { kind: 'raft-groups-changed', placed, removed })
    }
  }
}

function begin (stage: Local['stage']): Local {
  return { stage, actor: noActor, failed: false }
}

/**
 * Returns the Raft voters that a replica starts with while its log is empty. The list is empty for a replica that was
 * added later, or has left and returned, because it learns the voters from the other replicas.
 */
function initialFor (self: MemberId, { initial, departed }: Assignment): readonly MemberId[] {
  return initial.includes(self) && !departed.includes(self) ? initial : []
}

function add (sets: Map<TopicId, Set<number>>, topicId: TopicId, partition: number): void {
  const partitions = sets.get(topicId)
  if (partitions === undefined) sets.set(topicId, new Set([partition]))
  else partitions.add(partition)
}

function remove (sets: Map<TopicId, Set<number>>, topicId: TopicId, partition: number): boolean {
  const partitions = sets.get(topicId)
  if (partitions?.delete(partition) !== true) return false
  if (partitions.size === 0) sets.delete(topicId)
  return true
}

function set (maps: Map<TopicId, Map<number, Local>>, topicId: TopicId, partition: number, local: Local): void {
  const partitions = maps.get(topicId)
  if (partitions === undefined) maps.set(topicId, new Map([[partition, local]]))
  else partitions.set(partition, local)
}
