/**
 * Lets an actor be placed, moved, elected and drained like a partition. The broker's controller sets the group's
 * members and its desired leader, and the replica reports the actual leader. Requests wait here during a leadership
 * transfer.
 *
 * ```
 *              partition-assigned, transfer-leader, take-lead, announce-leader, …
 *   controller ---------------------------------------------------------------> PlacedReplica
 *              <---------------------------------------------------------------
 *                    partition-started, leader-elected, leader-resigned, …
 * ```
 * The actor owns the {@link Replica} and is its {@link PlacedOwner}:
 *
 * ```ts
 * started (out, now) { replica.start(out); placed.started(out, now) }
 * receive (message, out, now) {
 *   if (placed.receive(message, out, now)) return  // first: requests may have to wait
 *   …                                              // the actor's own messages
 *   replica.receive(message, out)                  // all other messages
 *   placed.handled(message, out, now)              // calls deposed and advanced
 * }
 * idle () { return placed.heldCount === 0 && … }
 * checkInvariants () { replica.checkInvariants(); placed.checkInvariants() }
 * crashed (out) { placed.crashed(out) }
 * async close () { placed.close(); await replica.close(…) }
 * ```
 * An actor with a {@link StateMachineHost} calls the host instead of the replica, and calls the host's `follow` in
 * {@link PlacedOwner.advanced}.
 */
import { assert } from '../../base/assert.ts'
import type { Message } from '../../base/effect.ts'
import type { MemberId } from '../../base/ids.ts'
import type { Target } from '../raft/membership.ts'
import type { Actor, Outbox, Request } from '../../runtime/actor.ts'
import { Announcements, type AnnouncementsOptions } from './announcements.ts'
import { Drain, type DrainDue } from './drain.ts'
import { HeldRequests } from './held-requests.ts'
import type { PeerStatus } from './link-messages.ts'
import type { PartitionAssigned, PartitionDrained, PartitionStarted, PlacementMessage } from './placement-messages.ts'
import type { Replica } from './replica.ts'

/** The actor that serves requests while its replica leads. Requests that waited for a leader reach it in order. */
export interface PlacedOwner extends Actor {
  /**
   * Called when the replica no longer leads, or leads in a new term. The owner must fail its requests in flight now,
   * before it sends any other reply.
   */
  deposed(out: Outbox): void
  /**
   * Called when the role, term, configuration or high watermark may have changed.
   * @param isRoutine  whether they have not. The log may still have grown, and a disk or a follower may have responded.
   */
  advanced(out: Outbox, now: number, isRoutine: boolean): void
  /** Called when the leader has announced that the records below `end` are deleted. The log may not say so yet. */
  leaderDeleted?(end: number, out: Outbox): void
  /** Whether any request in flight cannot be retried by its client. If so, a leadership transfer waits up to 1 s. */
  hasUnrepeatable?(): boolean
  /** Whether clients hold records that they can acknowledge only here. If so, a planned change begins with a drain. */
  awaitsAcknowledgements?(): boolean
}

export interface PlacedReplicaOptions extends AnnouncementsOptions {
  readonly owner: PlacedOwner
  /** The assignment from before a move. Without it, a leader would report that its group follows none. */
  readonly assignment?: PartitionAssigned | undefined
  /** Called when the replica gains or loses leadership. */
  readonly onLeading: (leads: boolean) => void
}

/** Each batch causes about a dozen of these messages on its three replicas, and only three of them commit it. */
const isFrequent = (kind: string): boolean =>
  kind === 'raft-in' || kind === 'turn-end' || kind === 'log-written' || kind === 'raft-tick' ||
  kind === 'gathering-due'

const targetOf = ({ voters, generation, settled }: PartitionAssigned): Target => ({
  voters,
  learners: [],
  generation,
  settled
})

export class PlacedReplica {
  readonly #options: PlacedReplicaOptions
  readonly #replica: Replica
  readonly #held: HeldRequests
  readonly #announcements: Announcements
  readonly #drain = new Drain(() => this.#awaitsAcknowledgements())
  /** What waits for the drain: a transfer, this leader's removal from the voters, and the broker's stop. */
  #planned: { to?: MemberId | undefined, isRemoved?: boolean, stops?: boolean } = {}
  #assignment: PartitionAssigned | undefined
  #leads = false
  #commitStamp = -1
  #isStuck = false
  #isConfirmed = false
  /**
   * The target of a postponed leadership transfer. The transfer starts once the requests that clients cannot retry have
   * finished; see {@link PlacedOwner.hasUnrepeatable}.
   */
  #successor: MemberId | undefined

  constructor (options: PlacedReplicaOptions) {
    this.#options = options
    this.#replica = options.replica
    this.#held = new HeldRequests(options.replica.electsItself)
    this.#announcements = new Announcements(options)
    this.#replica.mayLeave = () => {
      this.#planned.isRemoved = !this.#drain.request()
      return !this.#planned.isRemoved
    }
  }

  /** Whether this replica is the leader, according to what the actor that owns it was last told. */
  get leads (): boolean {
    return this.#leads
  }
  /** Whether, at the last check, this replica led but too many voters lagged for it to commit anything. */
  get isStuck (): boolean {
    return this.#isStuck
  }
  /**
   * Whether the replica has received an assignment from metadata that the broker has confirmed, since it started, to be
   * up to date.
   */
  get isConfirmed (): boolean {
    return this.#isConfirmed
  }
  /** Whether the owner must grant no locks, because the leader is about to change. */
  get isDraining (): boolean {
    return this.#drain.isActive
  }
  /** See {@link Announcements.inSyncCount}. */
  get inSyncCount (): number {
    return this.#announcements.inSyncCount
  }
  /** The number of requests that are held until the leader is known. */
  get heldCount (): number {
    return this.#held.count
  }

  /** Whether the replica could move to another thread without an election or a failed request. */
  get isSteady (): boolean {
    const { isSteady, repair, log } = this.#replica
    return isSteady && !this.#held.holds && !this.#drain.isActive && !repair.isWorking && log.damage.count === 0
  }

  started (out: Outbox, now: number): void {
    const { controller, topicId, partition, assignment } = this.#options
    const leads = this.#replica.role === 'leader'
    out.tell<PartitionStarted>(controller, { kind: 'partition-started', topicId, partition, ...leads && { leads } })
    this.#replica.repair.start(out, (to, out, now) => this.#handOver(to, out, now))
    if (assignment !== undefined) this.#assign(assignment, out, now)
    if (leads) this.#release(out, now)
  }

  /** Returns the {@link PlacedReplicaOptions.assignment} for the replica's next start. */
  exportState (): PartitionAssigned | undefined {
    return this.#assignment && { ...this.#assignment, certain: false }
  }

  /** @returns true for a message of the controller or of a repair, and for a request that now waits for a leader */
  receive (message: Message, out: Outbox, now: number): boolean {
    this.resumeHandOver(out, now)
    if (this.#held.isOver(now)) this.#release(out, now)
    if (this.#replica.repair.receive(message, out, now)) {
      if (this.#leads && this.#announcements.isDue) this.follow(out, now)
      return true
    }
    if (this.#held.holds && 'replyTo' in message) {
      this.#held.add(message as Request, now)
      return true
    }
    const placement = message as PlacementMessage | DrainDue | PeerStatus
    switch (placement.kind) {
      case 'partition-assigned':
        this.#assign(placement, out, now)
        return true
      case 'transfer-leader':
        // A damaged member would hand the leadership straight back.
        if (this.#replica.role !== 'leader' || this.#replica.repair.damagedMembers.has(placement.to)) return true
        this.#planned.to = placement.to
        this.#beginDrain(out, now)
        return true
      case 'drain-partition':
        this.#drain.isFinal = this.#planned.stops = true
        this.#beginDrain(out, now)
        return true
      case 'drain-due':
        return true
      case 'cancel-transfer':
        this.#cancelTransfer(placement.to)
        this.#replica.linger.avoid(placement.to)
        return true
      case 'peer-status':
        if (!placement.up) this.#cancelTransfer(placement.member)
        return false
      case 'take-lead':
        this.#replica.takeLead(placement.term, out)
        this.follow(out, now)
        return true
      case 'in-sync-announced':
        this.#replica.inSyncSet.announced = placement.inSync
        if (placement.deletedEnd !== undefined) this.#options.owner.leaderDeleted?.(placement.deletedEnd, out)
        this.#replica.log.noteLeaderStart(placement.firstOffset ?? 0)
        if (!this.#leads) this.follow(out, now)
        return true
      case 'announce-leader':
        if (this.#replica.role === 'leader') this.#announcements.tell(true, out)
        return true
      default:
        return false
    }
  }

  /** Acts on any change of leadership or Raft state. Call it after the replica has handled a message. */
  handled ({ kind }: Message, out: Outbox, now: number): void {
    const awaitsLeader = this.#held.holds && this.#successor === undefined
    if (awaitsLeader && (!this.#replica.undecided || kind === 'undeliverable')) this.#release(out, now)
    this.follow(out, now, kind === 'raft-tick' || kind === 'peer-status', isFrequent(kind))
    this.resumeHandOver(out, now)
  }

  /**
   * A leadership transfer waits for the drain, and then for requests in flight that clients cannot retry. This takes
   * the next step once a wait is done or has timed out. Call it after any message that may have completed a request.
   */
  resumeHandOver (out: Outbox, now: number): void {
    if (this.#drain.isActive && !this.#drain.waits(out, now)) this.#followDrain(out, now)
    const to = this.#successor
    if (to === undefined || (this.#mustFinish() && !this.#held.isOver(now))) return
    this.#successor = undefined
    if (this.#replica.transfer(to, out)) return
    this.#drain.maybeEnd(false, now)
    this.#release(out, now)
  }

  /**
   * Reports changes of the role, term, configuration or high watermark to the owner and the controller. Call it after
   * anything that may have changed them, unless {@link handled} is called.
   * @param checksInSync  whether to check the in-sync replicas too
   * @param mayBeRoutine  whether {@link Replica.commitStamp} shows all that the event may have changed
   */
  follow (out: Outbox, now: number, checksInSync = false, mayBeRoutine = false): void {
    const { role, term } = this.#replica
    const leads = role === 'leader'
    // During a leadership transfer, delay failing the open requests until their clients can look up the new leader.
    if (this.#leads && !leads && this.#held.holds) return
    if (this.#leads && (!leads || term !== this.#announcements.term)) this.#options.owner.deposed(out)
    if (this.#leads && !leads) this.#announcements.resign(out)
    if (leads !== this.#leads) this.#options.onLeading(leads)
    this.#leads = leads
    if (leads && (checksInSync || this.#announcements.isDue)) this.#announcements.tell(false, out)
    if (checksInSync) this.#isStuck = leads && this.#replica.isStuck
    const stamp = this.#replica.commitStamp
    // No message tells a follower that its broker is unfit, so its ticks must end the fetches that wait.
    const isRoutine = mayBeRoutine && stamp >= 0 && stamp === this.#commitStamp &&
      !(checksInSync && !leads && this.#replica.isUnfit)
    this.#commitStamp = stamp
    this.#options.owner.advanced(out, now, isRoutine)
  }

  /** Has the leader announce that the records below `end` are deleted, if a follower may not learn it from the log. */
  deleted (end: number): void {
    this.#announcements.deleted(end)
  }

  checkInvariants (): void {
    const { holds, count } = this.#held
    assert(holds || count === 0, 'requests wait only while a leader is about to be chosen')
    assert(holds || this.#successor === undefined, 'a postponed transfer holds new requests')
  }

  crashed (out: Outbox): void {
    if (this.#leads) this.#announcements.resign(out)
    this.#replica.crashed(out)
  }

  close (): void {
    if (this.#leads) this.#options.onLeading(false)
  }

  /**
   * Sets the partition's desired replicas. The leader then changes the group's membership step by step to match them.
   * An assignment with an older generation is ignored.
   */
  #assign (assignment: PartitionAssigned, out: Outbox, now: number): void {
    const { voters, generation, settled, certain } = assignment
    this.#isConfirmed ||= certain
    if (generation < this.#announcements.generation) return
    this.#replica.setCertainVoters(settled && certain ? voters : [])
    if (generation === this.#announcements.generation) return
    this.#announcements.generation = generation
    this.#assignment = assignment
    this.#replica.setTarget(targetOf(assignment), out)
    this.follow(out, now, true)
    this.resumeHandOver(out, now)
  }

  #beginDrain (out: Outbox, now: number): void {
    if (!this.#drain.request()) this.follow(out, now)
    this.resumeHandOver(out, now)
  }

  /** An unfit broker may be unable to serve the acknowledgements, and all its other clients would wait with it. */
  #awaitsAcknowledgements (): boolean {
    const { role, isUnfit } = this.#replica
    return role === 'leader' && !isUnfit && this.#options.owner.awaitsAcknowledgements?.() === true
  }

  #cancelTransfer (to: MemberId): void {
    if (this.#planned.to === to) this.#planned.to = undefined
  }

  /** Starts the changes that waited for the drain, and resumes the grants once none is in progress. */
  #followDrain (out: Outbox, now: number): void {
    const { controller, topicId, partition, replica } = this.#options
    const { to, isRemoved, stops } = this.#planned
    this.#planned = {}
    if (stops === true) out.tell<PartitionDrained>(controller, { kind: 'partition-drained', topicId, partition })
    if (to !== undefined) this.#handOver(to, out, now)
    if (isRemoved === true) replica.setTarget(targetOf(this.#assignment!), out)
    const isChanging = replica.role === 'leader' &&
      (this.#held.holds || replica.undecided || !replica.configuration.voters.includes(replica.self))
    if (this.#drain.maybeEnd(isChanging, now)) this.follow(out, now)
  }

  /**
   * Starts a leadership transfer, and queues requests until it ends. Rejecting them would send clients looking for a
   * new leader before there is one.
   */
  #handOver (to: MemberId, out: Outbox, now: number): void {
    if (this.#mustFinish()) this.#successor = to
    else if (!this.#replica.transfer(to, out)) return
    this.#held.begin(now)
  }

  #mustFinish (): boolean {
    return this.#replica.role === 'leader' && this.#options.owner.hasUnrepeatable?.() === true
  }

  /** Passes the queued requests to the owner, once the leader is known or the wait for one has timed out. */
  #release (out: Outbox, now: number): void {
    const held = this.#held.release()
    this.follow(out, now)
    for (const request of held) this.#options.owner.receive(request, out, now)
  }
}
