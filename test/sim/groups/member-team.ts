/**
 * The members of a consumer group, which come and go. In a mixed group, each newcomer draws its protocol.
 *
 * GroupSettles: after the faults, the members own all partitions in equal shares, and a new coordinator revokes none.
 * At no time is a member fenced that has met its deadlines.
 */
import { assignmentBytes } from '../../../src/client/consumer/assignment.ts'
import { MetadataCache } from '../../../src/net/gateway/metadata-cache.ts'
import { heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { joinGroup } from '../../../src/protocol/apis/join-group.ts'
import { leaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { syncGroup } from '../../../src/protocol/apis/sync-group.ts'
import { subscription, withUserData } from '../../actors/coordinator/groups/mixed/classic-bytes.ts'
import { type Caller, outputTopic } from '../clients/caller.ts'
import { override } from '../mutations/mutation.ts'
import { ClassicMember } from './classic-member.ts'
import { Member, offsetClientOf } from './member.ts'
import { consumerGroup, Owners } from './owners.ts'
import { heartbeatMs, progressMsMax, reliableShare, sessionMs, type Stage } from './stage.ts'

type AnyMember = Member | ClassicMember

export class MemberTeam {
  readonly #stage: Stage
  readonly #owners: Owners
  readonly #operator: Caller
  readonly #classicPeers = new Map<string, ClassicMember>()
  #members: AnyMember[] = []

  constructor (stage: Stage) {
    this.#stage = stage
    this.#owners = new Owners(stage)
    this.#operator = stage.connect('operator', consumerGroup)
  }

  async prepare (): Promise<void> {
    const settings = { 'consumer.session.timeout.ms': sessionMs, 'consumer.heartbeat.interval.ms': heartbeatMs }
    await this.#stage.configure(this.#operator, settings)
  }

  /** Works until the faults have ended. */
  async work (): Promise<void> {
    const stage = this.#stage
    const { count, changesProtocol } = stage.load.members!
    const { client } = this.#operator
    let changeAtMs = changesProtocol ? stage.world.nowMs + client.below(4000) : Infinity
    for (this.#fill(); !stage.isCalm; await this.#operator.pause(stage.load.lifeMs / count)) {
      if (stage.world.nowMs > changeAtMs) {
        changeAtMs = Infinity
        await this.#changeProtocol()
      }
      const at = client.below(count)
      const member = this.#members[at]!
      if (stage.mishap(0.3)) member.die()
      else await member.leave(member.instanceId !== null && client.pick(true, true, false))
      await this.#operator.pause(client.pick(0, 500))
      this.#members[at] = this.#start(member.instanceId)
    }
  }

  finish (): void {
    const { world, load } = this.#stage
    this.#settle(heartbeatMs)
    if (load.members!.changesCoordinator) this.#changeCoordinator()
    world.complete('the offsets are read', progressMsMax, async () => {
      const offsets = offsetClientOf(this.#stage)
      while (!await new Promise(resolve => offsets.fetch(this.#stage.partitions, resolve))) await this.#stage.sleep(100)
    })
  }

  #fill (): void {
    this.#members = Array.from(
      { length: this.#stage.load.members!.count },
      (_, at) => this.#start(this.#operator.client.pick(null, null, `instance-${at}`))
    )
  }

  /** A mixed group has no static members, because a late join of a dead process would fence its successor. */
  #start (instanceId: string | null): AnyMember {
    const stage = this.#stage
    const { classicShare = 0 } = stage.load.members!
    if (classicShare === 0) return new Member(stage, this.#owners, instanceId)
    return this.#operator.client.random.next() < classicShare
      ? new ClassicMember(stage, this.#owners, this.#classicPeers)
      : new Member(stage, this.#owners, null)
  }

  /** Runs until the group has been settled for `forMs`, or no longer `canSettle`. */
  #settle (forMs: number, canSettle = () => true): void {
    const { world, partitions } = this.#stage
    const untilMs = world.nowMs + progressMsMax
    for (let sinceMs = world.nowMs; world.nowMs < sinceMs + forMs && canSettle(); world.run(world.nowMs + 20)) {
      const sizes = this.#members.map(({ owned }) => owned.size)
      const isEven = Math.max(...sizes) - Math.min(...sizes) <= 1 && sizes.reduce((a, b) => a + b) === partitions.length
      if (!isEven || !this.#members.every(({ isSettled }) => isSettled)) sinceMs = world.nowMs
      if (sinceMs > untilMs) {
        world.violate('GroupSettles', `the members own ${String(sizes)} of ${partitions.length} partitions`)
      }
    }
  }

  /** Adds a partition of which only the coordinator's broker learns, and then restarts that broker. */
  #changeCoordinator (): void {
    const stage = this.#stage
    const { world, counts } = stage
    // A change of coordinator may still be under way.
    this.#settle(sessionMs)
    const informed = stage.coordinator
    const undo = override(MetadataCache.prototype, 'change', change =>
      function (this: MetadataCache, news) {
        const lags = world.incarnation?.broker !== informed.number
        change.call(this, { ...news, topics: news.topics.filter(({ name }) => !lags || name !== outputTopic) })
      })
    try {
      world.complete('a partition is added', progressMsMax, () => stage.addPartition())
      // Members that have died must have expired.
      const hasCurrentMetadata = (): boolean => stage.coordinator === informed
      this.#settle(sessionMs + 1000, hasCurrentMetadata)
      // If the coordinator has moved by itself, the new one never learns of the partition.
      if (!hasCurrentMetadata()) return
      const [before, fenced] = [counts.get('revocations'), counts.get('fenced-members')]
      world.complete('the coordinator restarts', progressMsMax, async () => stage.strike('stop', informed)())
      // A member that needs longer than its session to find the new coordinator causes a proper rebalance, in which that
      // coordinator cannot hand out the partition that is kept from it.
      const isCalm = (): boolean => counts.get('fenced-members') === fenced
      this.#settle(sessionMs, isCalm)
      if (counts.get('revocations') !== before && isCalm()) {
        world.violate('GroupSettles', 'a new coordinator has revoked partitions')
      }
      stage.count('calm-coordinator-changes')
    } finally {
      undo()
    }
  }

  /** Two rolling deployments: a classic member that cannot mix replaces all others, and they replace it again. */
  async #changeProtocol (): Promise<void> {
    const stage = this.#stage
    const caller = stage.connect('classic', consumerGroup)
    const leaving = async (member: AnyMember): Promise<void> => {
      await caller.pause(300)
      await member.leave(false)
    }
    const [{ memberId, generationId }] = await Promise.all([
      caller.insist('group', joinGroup, 3, {
        groupId: consumerGroup,
        memberId: '',
        sessionTimeoutMs: sessionMs,
        rebalanceTimeoutMs: 500,
        protocolType: 'consumer',
        protocols: [{ name: 'stream', metadata: subscription([], [], 'tasks') }]
      }),
      ...this.#members.map(leaving)
    ])
    const ids = { groupId: consumerGroup, memberId, generationId }
    const owner = { name: caller.client.name, owned: new Map(stage.partitions.entries()), leaseEndMs: 0 }
    const assignment = withUserData(assignmentBytes([]), 'tasks')
    await caller.attempt('group', syncGroup, 3, { ...ids, assignments: [{ memberId, assignment }] })
    this.#fill()
    for (let beat = 0; beat < 4; beat++, await stage.sleep(200)) {
      const sentMs = caller.nowMs
      if (!await caller.attempt('group', heartbeat, 3, ids) || caller.coordinator !== stage.coordinator) break
      owner.leaseEndMs = sentMs + reliableShare * 500
      this.#owners.check(owner)
    }
    owner.owned.clear()
    await caller.attempt('group', leaveGroup, 2, ids)
    stage.count('protocol-changes')
  }
}
