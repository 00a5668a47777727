/**
 * A member of the classic protocol, eager or cooperative, in a group that may also have KIP-848 members.
 *
 * CommitsFenced: a commit with the generation from before the member's last join is refused.
 */
import { parseSubscription } from '../../../src/actors/coordinator/groups/subscription.ts'
import { assignedTopics, assignmentBytes } from '../../../src/client/consumer/assignment.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import { heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { joinGroup } from '../../../src/protocol/apis/join-group.ts'
import { leaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { syncGroup } from '../../../src/protocol/apis/sync-group.ts'
import { subscription } from '../../actors/coordinator/groups/mixed/classic-bytes.ts'
import { type Caller, outputTopic } from '../clients/caller.ts'
import type { GroupClient } from '../clients/group-client.ts'
import { offsetClientOf } from './member.ts'
import { consumerGroup, type Owner, type Owners } from './owners.ts'
import { heartbeatMs, reliableShare, sessionMs, type Stage } from './stage.ts'

const { NONE, ILLEGAL_GENERATION, MEMBER_ID_REQUIRED, REBALANCE_IN_PROGRESS, UNKNOWN_MEMBER_ID } = ErrorCode
const retryMs = 100

export class ClassicMember implements Owner {
  readonly name: string
  readonly instanceId = null
  readonly owned = new Set<number>()
  readonly #stage: Stage
  readonly #owners: Owners
  readonly #caller: Caller
  readonly #peers: Map<string, ClassicMember>
  readonly #isCooperative: boolean
  #memberId = ''
  #generation = -1
  #previousGeneration = -1
  #leaseEndMs = 0
  /** A classic group takes a late join for a new one, and then gives away partitions that the member still reads. */
  #isOvertaken = false
  #mayJoinLate = false
  #mustJoin = true
  /** The number of partitions that it has assigned as the leader. */
  #ledCount: number | undefined
  #isAlive = true

  /** @param peers  the classic members by their ids, to which it adds itself */
  constructor (stage: Stage, owners: Owners, peers: Map<string, ClassicMember>) {
    this.#stage = stage
    this.#owners = owners
    this.#peers = peers
    this.#caller = stage.connect('classic', consumerGroup)
    this.#isCooperative = this.#caller.client.pick(true, false)
    this.name = this.#caller.client.name
    stage.world.spawn(async () => {
      while (this.#isAlive) {
        await (this.#mustJoin ? this.#rebalance() : this.#heartbeat())
        await this.#caller.pause(this.#mustJoin ? retryMs : heartbeatMs / 2)
      }
    })
    stage.world.spawn(async () => {
      for (const offsets = offsetClientOf(stage); this.#isAlive; await this.#caller.pause(700)) {
        await this.#commit(offsets)
      }
    })
  }

  get leaseEndMs (): number {
    return this.#isOvertaken ? 0 : this.#leaseEndMs
  }
  get isSettled (): boolean {
    return !this.#mustJoin && this.leaseEndMs > this.#caller.nowMs
  }

  die (): void {
    this.#isAlive = false
    this.owned.clear()
  }

  async leave (): Promise<void> {
    this.die()
    await this.#caller.send('group', leaveGroup, 2, this.#ids)
  }

  get #ids () {
    return { groupId: consumerGroup, memberId: this.#memberId, generationId: this.#generation }
  }

  async #heartbeat (): Promise<void> {
    // A process may stand still for longer than its session.
    if (this.#stage.mishap(0.005)) await this.#stage.sleep(1.5 * sessionMs)
    const sentMs = this.#caller.nowMs
    if ((await this.#send(heartbeat, 3, this.#ids))?.errorCode === NONE) this.#extendLease(sentMs)
    this.#mustJoin ||= this.#isOvertaken || (this.#ledCount ?? Infinity) < this.#stage.partitions.length
  }

  async #rebalance (): Promise<void> {
    if (!this.#isCooperative || this.#isOvertaken) await this.#revoke([...this.owned])
    const joined = await this.#join()
    if (joined?.errorCode !== NONE) return
    if (joined.generationId !== this.#generation) this.#previousGeneration = this.#generation
    this.#generation = joined.generationId
    this.#ledCount = joined.leader === this.#memberId ? this.#stage.partitions.length : undefined
    this.#stage.count(joined.leader === '' ? 'mixed-joins' : 'classic-joins')
    const sentMs = this.#caller.nowMs
    const synced = await this.#send(syncGroup, 3, { ...this.#ids, assignments: this.#assign(joined) })
    if (synced?.errorCode !== NONE) return
    const assigned = new Set(assignedTopics(synced.assignment)!.flatMap(({ partitions }) => partitions))
    const lost = [...this.owned.difference(assigned)]
    for (const partition of assigned) this.owned.add(partition)
    this.#mustJoin = lost.length > 0
    this.#extendLease(sentMs)
    await this.#revoke(lost)
  }

  async #join (): Promise<ResponseToRead<typeof joinGroup> | undefined> {
    const metadata = subscription([outputTopic], [{ topic: outputTopic, partitions: [...this.owned] }])
    const { unanswered } = this.#caller
    if (this.owned.size === 0) this.#isOvertaken = false
    const joined = await this.#send(joinGroup, 5, {
      ...this.#ids,
      sessionTimeoutMs: sessionMs,
      rebalanceTimeoutMs: sessionMs,
      protocolType: 'consumer',
      protocols: [{ name: 'sticky', metadata }]
    })
    this.#mayJoinLate ||= this.#caller.unanswered > unanswered
    if (joined?.errorCode === MEMBER_ID_REQUIRED) this.#peers.set(this.#memberId = joined.memberId, this)
    return joined
  }

  /** Deals out the partitions in turn, and holds back those that another member claims. */
  #assign ({ members }: ResponseToRead<typeof joinGroup>): Array<{ memberId: string, assignment: Uint8Array }> {
    const claims = members.map(({ metadata }) => parseSubscription(metadata)!.owned.flatMap(entry => entry.partitions))
    return members.map(({ memberId }, index) => {
      const peer = this.#peers.get(memberId)!
      peer.#isOvertaken ||= peer.#mayJoinLate && !peer.owned.isSubsetOf(new Set(claims[index]))
      const taken = claims.toSpliced(index, 1).flat()
      const partitions = this.#stage.partitions.filter(one => one % members.length === index && !taken.includes(one))
      return { memberId, assignment: assignmentBytes([{ topic: outputTopic, partitions }]) }
    })
  }

  async #revoke (partitions: readonly number[]): Promise<void> {
    if (partitions.length === 0) return
    await this.#caller.pause(this.#stage.isCalm ? 5 : this.#stage.load.members!.revokeMs / 2)
    for (const partition of partitions) this.owned.delete(partition)
  }

  #extendLease (sentMs: number): void {
    // The word of a deposed coordinator extends nothing.
    if (this.#caller.coordinator === this.#stage.coordinator) this.#leaseEndMs = sentMs + reliableShare * sessionMs
    this.#owners.check(this)
  }

  /** Sends a request, and acts on the errors that all have in common. A dead member gets no response. */
  async #send<A extends AnyApi> (api: A, version: number, request: RequestToWrite<A>) {
    const [stage, caller] = [this.#stage, this.#caller]
    if (!this.#isAlive) return undefined
    stage.mayDelay(caller, caller.coordinator)
    const response = stage.mayLose(await caller.send('group', api, version, request))
    const { errorCode } = (response ?? {}) as { errorCode?: number }
    const describe = (): string => `${this.name} at ${this.#generation} has [${[...this.owned].join()}] -> ${errorCode}`
    stage.world.note(api.name, caller.coordinator?.number ?? 0, describe)
    if (!this.#isAlive) return undefined
    if (errorCode === UNKNOWN_MEMBER_ID || errorCode === ILLEGAL_GENERATION) this.#loseAll()
    if (errorCode === UNKNOWN_MEMBER_ID) this.#memberId = ''
    if (errorCode === REBALANCE_IN_PROGRESS) this.#mustJoin = true
    return response
  }

  #loseAll (): void {
    const [stage, caller] = [this.#stage, this.#caller]
    if (caller.nowMs < this.leaseEndMs && !this.#mayJoinLate && caller.coordinator === stage.coordinator) {
      stage.world.violate('GroupSettles', `${this.name} is fenced although it has met every deadline`)
    }
    this.owned.clear()
    this.#mustJoin = true
    this.#leaseEndMs = 0
    this.#generation = this.#previousGeneration = -1
    stage.count('fenced-members')
  }

  async #commit (offsets: GroupClient): Promise<void> {
    const generation = offsets.client.pick(this.#generation, this.#previousGeneration)
    if (this.owned.size === 0 || generation < 0) return
    const [isStale, { leaseEndMs }] = [generation < this.#generation, this]
    const ids = { generation, memberId: this.#memberId }
    const errorCode = await new Promise(resolve => offsets.commit(ids, [offsets.client.pick(...this.owned)], resolve))
    if (errorCode === NONE && isStale && this.#caller.nowMs < leaseEndMs) {
      this.#stage.world.violate(
        'CommitsFenced',
        `a commit of ${this.name} counts with the old generation ${generation}`
      )
    }
    this.#stage.count(isStale ? 'stale-commits' : 'commits')
  }
}
