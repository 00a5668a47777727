/**
 * A member of a KIP-848 consumer group. It sends only the fields that have changed, and all of them after a failure.
 *
 * CommitsFenced: a commit with an older epoch is refused if the member has given up the partition since that epoch, and
 * is not refused as stale if the member has owned it throughout.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { consumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { type Caller, outputTopic } from '../clients/caller.ts'
import { GroupClient } from '../clients/group-client.ts'
import { consumerGroup, type Owner, type Owners } from './owners.ts'
import { heartbeatMs, reliableShare, sessionMs, type Stage } from './stage.ts'

/** One uninterrupted ownership of a partition. */
interface Tenure {
  readonly partition: number
  readonly epoch: number
  /** Whether the coordinator has confirmed its end, by raising the member's epoch. */
  isOver: boolean
}

const rebalanceTimeoutMs = sessionMs
const retryMs = 100
const fencing = new Set<number | undefined>([ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH])

export function offsetClientOf (stage: Stage): GroupClient {
  const { client } = stage.connect('committer')
  const tell = stage.watch.tell.bind(stage.watch)
  return new GroupClient({ client, group: consumerGroup, tell, nextOffset: () => stage.unique() })
}

export class Member implements Owner {
  readonly name: string
  readonly instanceId: string | null
  readonly owned = new Map<number, Tenure>()
  leaseEndMs = 0
  readonly #stage: Stage
  readonly #owners: Owners
  readonly #caller: Caller
  readonly #usesPattern: boolean
  #tenures: Tenure[] = []
  #assigned: readonly number[] = []
  #epoch = 0
  /** The partitions that the coordinator was last told of. Undefined if the next request must have all fields. */
  #reported: string | undefined
  #revokedAtMs = Infinity
  /** A join that arrives late changes the member's epoch behind its back. */
  #mayJoinLate = false
  #isAlive = true

  constructor (stage: Stage, owners: Owners, instanceId: string | null) {
    this.#stage = stage
    this.#owners = owners
    this.#caller = stage.connect('member', consumerGroup)
    this.#usesPattern = this.#caller.client.pick(true, false, false)
    this.name = this.#caller.client.name
    this.instanceId = instanceId
    stage.world.spawn(async () => {
      while (this.#isAlive) await stage.sleep(await this.#heartbeat())
    })
    stage.world.spawn(async () => {
      for (const offsets = offsetClientOf(stage); this.#isAlive; await this.#caller.pause(700)) {
        await this.#commit(offsets)
      }
    })
  }

  get isSettled (): boolean {
    return this.#reported === String([...this.owned.keys()]) && this.#revokedAtMs === Infinity &&
      this.leaseEndMs > this.#caller.nowMs
  }

  die (): void {
    this.#isAlive = false
    this.owned.clear()
  }

  async leave (returns: boolean): Promise<void> {
    this.die()
    await this.#caller.send('group', consumerGroupHeartbeat, 1, { ...this.#ids, memberEpoch: returns ? -2 : -1 })
  }

  get #ids () {
    return { groupId: consumerGroup, memberId: this.name, instanceId: this.instanceId }
  }

  /** Returns the time until the next one. */
  async #heartbeat (): Promise<number> {
    const stage = this.#stage
    const sentMs = this.#caller.nowMs
    if (sentMs >= this.#revokedAtMs) this.#reconcile()
    const partitions = [...this.owned.keys()]
    const request = this.#requestWith(partitions)
    stage.mayDelay(this.#caller, this.#caller.coordinator)
    const response = stage.mayLose(await this.#caller.send('group', consumerGroupHeartbeat, 1, request))
    const assigned = response?.assignment?.topicPartitions.flatMap(({ partitions }) => partitions)
    stage.world.note(
      'heartbeat',
      this.#caller.coordinator?.number ?? 0,
      () =>
        `${this.name} (${this.instanceId}) at ${request.memberEpoch} has [${
          String(request.topicPartitions && partitions)
        }] ` +
        `-> ${response?.errorCode} at ${response?.memberEpoch} [${String(assigned)}]`
    )
    this.#reported = undefined
    this.#mayJoinLate ||= response === undefined && request.memberEpoch === 0
    if (fencing.has(response?.errorCode)) this.#loseAll()
    if (response?.errorCode !== ErrorCode.NONE || !this.#isAlive) return retryMs
    this.#reported = String(partitions)
    this.#accept(response.memberEpoch, assigned ?? this.#assigned, sentMs)
    // A process may stand still for longer than its session.
    if (stage.mishap(0.01)) return 1.5 * sessionMs
    if (this.#reported !== String([...this.owned.keys()])) return 0
    return Math.max(0, Math.min(heartbeatMs, this.#revokedAtMs - this.#caller.nowMs))
  }

  #requestWith (partitions: readonly number[]) {
    const owned = partitions.length === 0 ? [] : [{ topicId: this.#stage.topicId, partitions }]
    return {
      ...this.#ids,
      memberEpoch: this.#epoch,
      topicPartitions: this.#reported === String(partitions) ? null : owned,
      ...this.#reported === undefined && {
        rebalanceTimeoutMs,
        serverAssignor: this.#stage.load.members!.assignor,
        subscribedTopicNames: this.#usesPattern ? [] : [outputTopic],
        subscribedTopicRegex: this.#usesPattern ? 'out.*' : null
      }
    }
  }

  #accept (epoch: number, assigned: readonly number[], sentMs: number): void {
    const stage = this.#stage
    if (epoch > this.#epoch) {
      for (const tenure of this.#tenures) {
        tenure.isOver ||= !this.owned.has(tenure.partition) && !assigned.includes(tenure.partition)
      }
    }
    this.#epoch = epoch
    this.#assigned = assigned
    if (this.owned.keys().every(partition => assigned.includes(partition))) {
      // The word of a deposed coordinator extends nothing. During a revocation, the rebalance timeout runs.
      if (this.#caller.coordinator === stage.coordinator) this.leaseEndMs = sentMs + reliableShare * sessionMs
      this.#reconcile()
    } else if (this.#revokedAtMs === Infinity) {
      const revokeMsMax = stage.isCalm
        ? 10
        : stage.mishap(0.05)
        ? 2 * rebalanceTimeoutMs
        : 2 * stage.load.members!.revokeMs
      this.#revokedAtMs = this.#caller.nowMs + this.#caller.client.below(revokeMsMax)
      stage.count('revocations')
    }
  }

  #reconcile (): void {
    this.#revokedAtMs = Infinity
    for (const partition of this.owned.keys()) if (!this.#assigned.includes(partition)) this.owned.delete(partition)
    for (const partition of this.#assigned.filter(partition => !this.owned.has(partition))) {
      this.#tenures.push({ partition, epoch: this.#epoch, isOver: false })
      this.owned.set(partition, this.#tenures.at(-1)!)
      this.#stage.count('assignments')
    }
    this.#owners.check(this)
  }

  #loseAll (): void {
    if (this.#isAlive && this.#caller.nowMs < this.leaseEndMs && !this.#mayJoinLate) {
      this.#stage.world.violate('GroupSettles', `${this.name} is fenced although it has met every deadline`)
    }
    this.#epoch = 0
    this.#assigned = []
    this.#tenures = []
    this.#reconcile()
    this.#stage.count('fenced-members')
  }

  /** Commits with the epoch at which it got a partition, as a request would that heartbeats have overtaken. */
  async #commit (offsets: GroupClient): Promise<void> {
    if (this.#tenures.length === 0) return
    const { world } = this.#stage
    const tenure = offsets.client.pick(...this.#tenures)
    const { partition, epoch, isOver } = tenure
    const errorCode = await new Promise(resolve =>
      offsets.commit({ generation: epoch, memberId: this.name }, [partition], resolve)
    )
    const what = `the commit of ${this.name} for partition ${partition} with epoch ${epoch}`
    const isOwner = this.owned.get(partition) === tenure && world.nowMs < this.leaseEndMs
    if (errorCode === ErrorCode.NONE && isOver) world.violate('CommitsFenced', `${what} counts after a revocation`)
    if (errorCode === ErrorCode.STALE_MEMBER_EPOCH && isOwner) world.violate('CommitsFenced', `${what} is called stale`)
    this.#stage.count(isOver ? 'stale-commits' : 'commits')
  }
}
