/**
 * Hands over a broker's leaderships before it shuts down, so that its clients wait milliseconds instead of an election
 * timeout. It transfers some partitions in each step, until none is left that another broker could lead. The broker
 * stops regardless when the transfers make no progress. A broker that is unfit to lead hands over in the same way, and
 * keeps running.
 *
 * If share consumers hold locks, all partitions drain at once, and each is transferred as soon as it has drained.
 */
import { leaveMsMax } from '../../protocol/domain/stop-times.ts'
import { drainMsMax } from '../../replication/replica/drain.ts'
import type { UnfitCause } from '../../protocol/domain/unfitness.ts'
import type { Message } from '../../base/effect.ts'
import type { MemberId } from '../../base/ids.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { LeadersTable, LeaderReport } from './leaders-table.ts'
import { noActor, type BrokerLeaving, type BrokerLeft } from './messages.ts'
import type { LocalReplicas } from './local-replicas.ts'
import type {
  CancelTransfer,
  DrainPartition,
  PartitionDrained,
  TransferLeader
} from '../../replication/replica/placement-messages.ts'
import type { Replica } from '../../replication/replica/replica.ts'

const stepMs = 100
/** The maximum number of transfers in flight. With thousands at once, all would time out before they finish. */
const stepPartitionsMax = 100
/** The same limit for an unfit broker, which takes one step for each beat. */
const beatPartitionsMax = 500
/**
 * The delay before a leadership transfer is requested again. A leader accepts no writes during a transfer, so immediate
 * retries would block writes continuously.
 */
const transferRetryMs = 1500
/** The key that stands for the metadata Raft group in the map of leadership transfer times (`#requestedAt`). */
const metadataKey = ''

const keyOf = ({ topicId, partition }: LeaderReport | PartitionDrained): string => `${topicId}-${partition}`

export interface ShutdownHandoverStep extends Message {
  readonly kind: 'shutdown-handover-step'
}
const handoverStep: ShutdownHandoverStep = { kind: 'shutdown-handover-step' }

export interface ShutdownHandoverDependencies {
  readonly self: MemberId
  readonly replica: Replica
  readonly leaders: LeadersTable
  readonly replicas: LocalReplicas
  /** Whether another broker is reachable, fit and not shutting down. */
  readonly mayLead: (member: MemberId) => boolean
  /** Whether the link to another broker has failed repeatedly of late. */
  readonly isShaky: (member: MemberId) => boolean
}

export class ShutdownHandover {
  readonly #dependencies: ShutdownHandoverDependencies
  readonly #requests: BrokerLeaving[] = []
  #begunAt = 0
  #progressedAt = 0
  #leftMin = Infinity
  /** Whether the leadership transfers have begun. It is never reset, because a shutdown cannot be cancelled. */
  #begun = false
  #over = false
  #unfitCause: UnfitCause | undefined
  #drainEndsAt: number | undefined
  readonly #drained = new Set<string>()
  /** When each partition was last asked to transfer its leadership, so that retries can be spaced out. */
  readonly #requestedAt = new Map<string, number>()
  /** The successor that each partition was last offered to. */
  readonly #offeredTo = new Map<string, MemberId>()

  constructor (dependencies: ShutdownHandoverDependencies) {
    this.#dependencies = dependencies
  }

  ask (request: BrokerLeaving, out: Outbox, now: number): void {
    this.#requests.push(request)
    if (request.drains === true && this.#drainEndsAt === undefined) this.#beginDrain(out, now)
    if (this.#begun && !this.#over) return
    this.#begunAt = this.#progressedAt = now
    this.#begun = true
    this.#over = false
    this.step(out, now)
  }

  step (out: Outbox, now: number): void {
    if (this.#over) return
    const left = this.#handOver(stepPartitionsMax, out, now)
    const leads = this.#handOverMetadata(out, now)
    if (left < this.#leftMin) [this.#leftMin, this.#progressedAt] = [left, now]
    const { self, leaders } = this.#dependencies
    const isDraining = leaders.ledBy(self).some(report => this.#isDraining(keyOf(report), now))
    if (isDraining) this.#progressedAt = now
    const deadline = Math.min(this.#progressedAt + this.#requests[0]!.timeoutMs, this.#begunAt + leaveMsMax)
    if ((left === 0 && !leads && !isDraining) || now >= deadline) {
      this.#over = true
      const partitionsOffered = this.#offeredTo.size
      for (const { replyTo, correlation } of this.#requests.splice(0)) {
        out.tell<BrokerLeft>(replyTo, { kind: 'broker-left', correlation, partitionsLeft: left, partitionsOffered })
      }
      return
    }
    out.timer(stepMs, handoverStep)
  }

  drained (message: PartitionDrained): void {
    this.#drained.add(keyOf(message))
  }

  /** Call it when another broker begins to stop. A transfer that was ordered seconds ago may still wait for a drain. */
  cancelTransfers (to: MemberId, out: Outbox): void {
    const { self, leaders, replicas } = this.#dependencies
    for (const { topicId, partition, voters } of leaders.ledBy(self)) {
      const actor = replicas.actorOf(topicId, partition)
      if (actor !== noActor && voters.includes(to)) out.tell<CancelTransfer>(actor, { kind: 'cancel-transfer', to })
    }
  }

  /** Hands over what this broker leads if it is unfit. Call it at every beat. */
  resign (cause: UnfitCause | undefined, out: Outbox, now: number): void {
    this.#unfitCause = cause
    if (this.#begun) return
    if (cause === undefined) {
      this.#offeredTo.clear()
      return this.#requestedAt.clear()
    }
    this.#handOver(beatPartitionsMax, out, now)
    this.#handOverMetadata(out, now)
  }

  /** The followers are told too, because they may yet be elected. */
  #beginDrain (out: Outbox, now: number): void {
    this.#drainEndsAt = now + drainMsMax
    for (const { actor } of this.#dependencies.replicas.raftGroups()) {
      out.tell<DrainPartition>(actor, { kind: 'drain-partition' })
    }
  }

  #isDraining (key: string, now: number): boolean {
    return now < (this.#drainEndsAt ?? now) && this.#unfitCause === undefined && !this.#drained.has(key)
  }

  /** A stalled disk cannot save a vote. If a successor needed that vote, the group would be left without a leader. */
  #canElect (voters: readonly MemberId[]): boolean {
    return this.#unfitCause !== 'disk' || 2 * voters.filter(this.#dependencies.mayLead).length > voters.length
  }

  /** Starts some leadership transfers. Returns how many partitions led here could still move to another broker. */
  #handOver (partitionsMax: number, out: Outbox, now: number): number {
    const { self, leaders, replicas } = this.#dependencies
    const given = new Map<MemberId, number>()
    let left = 0
    const led = Array.from(leaders.ledBy(self), report => {
      const key = keyOf(report)
      return { report, key, askedAt: this.#requestedAt.get(key) ?? -transferRetryMs }
    })
    let requested = led.filter(({ askedAt }) => now - askedAt < transferRetryMs).length
    // Those that have failed go last, so that they cannot take all places.
    for (const { report, key } of led.sort((a, b) => a.askedAt - b.askedAt)) {
      const to = this.#successor(report, given, this.#offeredTo.get(key))
      const actor = replicas.actorOf(report.topicId, report.partition)
      if (to === undefined || actor === noActor) continue
      left++
      if (requested >= partitionsMax || this.#isDraining(key, now) || !this.#mayRequest(key, now)) continue
      requested++
      this.#offeredTo.set(key, to)
      given.set(to, (given.get(to) ?? 0) + 1)
      out.tell<TransferLeader>(actor, { kind: 'transfer-leader', to })
    }
    return left
  }

  /** @param failed  is chosen last, because a replica that is stalled or not yet open may still count as in sync */
  #successor (
    { inSync, voters }: LeaderReport,
    given: ReadonlyMap<MemberId, number>,
    failed?: MemberId
  ): MemberId | undefined {
    const { self, mayLead, isShaky } = this.#dependencies
    if (!this.#canElect(voters)) return undefined
    // A flapping link may fail during the transfer, which then blocks writes until it times out.
    const penaltyOf = (member: MemberId): number =>
      this.#unfitCause === 'flapping' && isShaky(member) ? beatPartitionsMax : 0
    const loadOf = (member: MemberId): number =>
      member === failed ? Infinity : penaltyOf(member) + (given.get(member) ?? 0)
    let best: MemberId | undefined
    for (const member of inSync) {
      if (member === self || !voters.includes(member) || !mayLead(member)) continue
      if (best === undefined || loadOf(member) < loadOf(best)) best = member
    }
    return best
  }

  /** Tries to transfer the leadership of the metadata log. Returns whether there is a transfer to wait for. */
  #handOverMetadata (out: Outbox, now: number): boolean {
    const { self, replica, mayLead } = this.#dependencies
    if (replica.role !== 'leader') return false
    const { voters } = replica.configuration
    const others = replica.progress().filter(({ member, inSync }) =>
      member !== self && inSync && voters.includes(member) && mayLead(member)
    )
    if (others.length === 0 || !this.#canElect(voters)) return false
    const furthest = others.reduce((best, other) => other.endOffset > best.endOffset ? other : best)
    if (this.#mayRequest(metadataKey, now)) replica.transfer(furthest.member, out)
    return true
  }

  #mayRequest (key: string, now: number): boolean {
    if (now - (this.#requestedAt.get(key) ?? -Infinity) < transferRetryMs) return false
    this.#requestedAt.set(key, now)
    return true
  }
}
