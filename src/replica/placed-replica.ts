/**
 * Lets an actor be placed, moved, elected and drained as a partition: its broker's controller says who is to be in the group and who is to
 * lead it, and is told who does. While leadership is handed over, requests wait here.
 *
 * ```
 *              partition-assigned, transfer-leader, take-lead, announce-leader
 *   controller ---------------------------------------------------------------> PlacedReplica
 *              <---------------------------------------------------------------
 *                             partition-started, leader-elected
 * ```
 * The actor owns the {@link Replica} and is its {@link PlacedOwner}:
 *
 * ```ts
 * started (out) { replica.start(out); placed.started(out) }
 * receive (message, out, now) {
 *   if (placed.receive(message, out, now)) return  // first: requests may have to wait
 *   …                                              // its own messages
 *   replica.receive(message, out)                  // all others
 *   placed.handled(message, out, now)              // calls deposed and advanced
 * }
 * idle () { return placed.heldCount === 0 && … }
 * async close () { placed.close(); await replica.close(…) }
 * ```
 * An actor with a {@link StateMachineHost} calls that in place of the replica, and its `follow` in {@link PlacedOwner.advanced}.
 */
import type { Message } from '../base/effect.ts'
import type { MemberId } from '../base/domain/ids.ts'
import type { Actor, Outbox, Request } from '../runtime/actor.ts'
import { Announcements, type AnnouncementsOptions } from './announcements.ts'
import { HeldRequests } from './held-requests.ts'
import type { PartitionAssigned, PartitionStarted, PlacementMessage, TransferLeader } from './placement-messages.ts'
import type { Replica } from './replica.ts'

/** The actor: it answers requests while its replica leads. Those that were held it receives later, in the order in which they came. */
export interface PlacedOwner extends Actor {
  /** It leads no more, or in another term: whoever waits for what it took in is told so now, before anything else is said. */
  deposed(out: Outbox): void
  /** Role, term, group or high watermark may have moved. */
  advanced(out: Outbox, now: number): void
  /** Whether requests are in flight that clients cannot repeat. A hand-over waits for them, for up to a second. */
  hasUnrepeatable?(): boolean
}

export interface PlacedReplicaOptions extends AnnouncementsOptions {
  readonly owner: PlacedOwner
  /** It began to lead, or ended. */
  readonly onLeading: (leads: boolean) => void
}

export class PlacedReplica {
  readonly #options: PlacedReplicaOptions
  readonly #replica: Replica
  readonly #held: HeldRequests
  readonly #announcements: Announcements
  #leads = false
  #isStuck = false
  /** Set while a hand-over waits for {@link PlacedOwner.hasUnrepeatable}. */
  #successor: MemberId | undefined

  constructor (options: PlacedReplicaOptions) {
    this.#options = options
    this.#replica = options.replica
    this.#held = new HeldRequests(options.replica.electsItself)
    this.#announcements = new Announcements(options)
  }

  /** As the owner was told last. */
  get leads (): boolean {
    return this.#leads
  }
  /** As of the last look: what is appended would not be committed. */
  get isStuck (): boolean {
    return this.#isStuck
  }
  /** Voters in sync, the leader too, as of the last look. */
  get inSyncCount (): number {
    return this.#announcements.inSyncCount
  }
  /** Requests that wait until it is known who leads. */
  get heldCount (): number {
    return this.#held.count
  }

  started (out: Outbox): void {
    const { controller, topicId, partition } = this.#options
    out.tell(controller, { kind: 'partition-started', topicId, partition } as PartitionStarted)
  }

  /** @returns whether that was all: it was a message of the controller's, or a request that has to wait */
  receive (message: Message, out: Outbox, now: number): boolean {
    this.resumeHandOver(out, now)
    if (this.#held.isOver(now)) this.#release(out, now)
    if (this.#held.holds && 'replyTo' in message) {
      this.#held.add(message as Request, now)
      return true
    }
    const placement = message as PlacementMessage
    switch (placement.kind) {
      case 'partition-assigned':
        this.#assign(placement, out, now)
        return true
      case 'transfer-leader':
        this.#handOver(placement, out, now)
        return true
      case 'take-lead':
        this.#replica.takeLead(placement.term, out)
        this.follow(out, now)
        return true
      case 'announce-leader':
        if (this.#replica.role === 'leader') this.#announcements.tell(true, out)
        return true
      default:
        return false
    }
  }

  /** After the replica has handled a message. */
  handled ({ kind }: Message, out: Outbox, now: number): void {
    const awaitsLeader = this.#held.holds && this.#successor === undefined
    if (awaitsLeader && (!this.#replica.undecided || kind === 'undeliverable')) this.#release(out, now)
    this.follow(out, now, kind === 'raft-tick' || kind === 'peer-status')
    this.resumeHandOver(out, now)
  }

  /** Call it after a message of the owner's that may have completed an unrepeatable request. */
  resumeHandOver (out: Outbox, now: number): void {
    const to = this.#successor
    if (to === undefined || (this.#mustFinish && !this.#held.isOver(now))) return
    this.#successor = undefined
    if (!this.#replica.transfer(to, out)) this.#release(out, now)
  }

  /** After anything else that may have moved role, term, group or high watermark. @param checksInSync  also who is in sync */
  follow (out: Outbox, now: number, checksInSync = false): void {
    const { role, term } = this.#replica
    const leads = role === 'leader'
    // While it hands over, whoever waits is told with the others: when it is known who leads.
    if (this.#leads && !leads && this.#held.holds) return
    if (this.#leads && (!leads || term !== this.#announcements.term)) this.#options.owner.deposed(out)
    if (leads !== this.#leads) this.#options.onLeading(leads)
    this.#leads = leads
    if (leads && (checksInSync || this.#announcements.isDue)) this.#announcements.tell(false, out)
    if (checksInSync) this.#isStuck = leads && this.#replica.isStuck
    this.#options.owner.advanced(out, now)
  }

  close (): void {
    if (this.#leads) this.#options.onLeading(false)
  }

  /** Who shall hold the partition. A leader goes there by itself; one that is older than the last is late. */
  #assign ({ voters, generation, settled, certain }: PartitionAssigned, out: Outbox, now: number): void {
    if (generation < this.#announcements.generation) return
    this.#replica.setCertainVoters(settled && certain ? voters : [])
    if (generation === this.#announcements.generation) return
    this.#announcements.generation = generation
    this.#replica.setTarget({ voters, learners: [], generation, settled }, out)
    this.follow(out, now, true)
  }

  /** Whoever were sent away now would find nobody else who leads yet: requests wait until somebody does. */
  #handOver ({ to }: TransferLeader, out: Outbox, now: number): void {
    if (this.#mustFinish) this.#successor = to
    else if (!this.#replica.transfer(to, out)) return
    this.#held.begin(now)
  }

  get #mustFinish (): boolean {
    return this.#replica.role === 'leader' && this.#options.owner.hasUnrepeatable?.() === true
  }

  /** Who leads is decided, or the wait was too long: what waited for that is handled now. */
  #release (out: Outbox, now: number): void {
    const held = this.#held.release()
    this.follow(out, now)
    for (const request of held) this.#options.owner.receive(request, out, now)
  }
}
