/**
 * A consumer as a member of a group: joins, gets its partitions, says that it lives, commits, and begins anew when it
 * is told so. Now and then it leaves, dies without a word, or is silent until its session is over and commits then.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { joinGroup } from '../../../src/protocol/apis/join-group.ts'
import { leaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { syncGroup } from '../../../src/protocol/apis/sync-group.ts'
import { GroupClient, noMember, type GroupClientOptions, type Standing } from './group-client.ts'
import type { Response, SimClient } from './sim-client.ts'

export interface GroupMemberOptions extends GroupClientOptions {
  /** Of the topic that the group reads. */
  readonly partitions: number
  /** Between two requests, about. */
  readonly pauseMs: number
  /** A producer commits its offsets, in transactions; left out: it does so itself. */
  readonly isMute?: boolean
  /** See `GroupsShape.restless`. */
  readonly restless: boolean
}

const joinVersion = 9
const syncVersion = 5
const heartbeatVersion = 4
const leaveVersion = 5
const sessionTimeoutMs = 6000
const rebalanceTimeoutMs = 5000
/** As Kafka's clients do: until a rebalance is over for certain. */
const joinMs = rebalanceTimeoutMs + 5000
const retryMs = 200
/** The share of its steps in which a restless member leaves. These include all in which another would fall silent. */
const restlessShare = 0.06
const protocol = { type: 'consumer', name: 'shares' }

export class GroupMember {
  readonly #options: GroupMemberOptions
  readonly #group: GroupClient
  readonly #client: SimClient
  #standing: Standing = noMember
  #partitions: readonly number[] = []
  #isCalm = false
  #stopped = false
  /** Since it is calm, the coordinator has taken it for a member with its partitions. */
  isSettled = false
  /** Generations that it was in. */
  generations = 0

  constructor (options: GroupMemberOptions) {
    this.#options = options
    this.#group = new GroupClient(options)
    this.#client = options.client
  }

  get group (): string {
    return this.#group.group
  }

  get standing (): Standing {
    return this.#standing
  }

  /** That it has in its generation. */
  get partitions (): readonly number[] {
    return this.#partitions
  }

  start (): void {
    this.#client.later(this.#options.pauseMs * 2 * this.#client.random.next(), () => this.#join())
  }

  /** From now on it stays. */
  calm (): void {
    this.#isCalm = true
  }

  stop (): void {
    this.#stopped = true
  }

  #later (work: () => void, delayMs = retryMs): void {
    this.#client.later(delayMs, () => {
      if (!this.#stopped) work()
    })
  }

  // ---- into a generation

  #join (): void {
    const { memberId } = this.#standing
    this.#group.ask(
      joinGroup,
      joinVersion,
      () => ({
        groupId: this.#group.group,
        sessionTimeoutMs,
        rebalanceTimeoutMs,
        memberId,
        protocolType: protocol.type,
        protocols: [{ name: protocol.name, metadata: new Uint8Array(0) }]
      }),
      ({ errorCode }) => errorCode,
      response => this.#joined(response),
      joinMs
    )
  }

  #joined (response: Response<typeof joinGroup>): void {
    if (response?.errorCode === ErrorCode.MEMBER_ID_REQUIRED) {
      this.#standing = { generation: -1, memberId: response.memberId }
    }
    if (response?.errorCode !== ErrorCode.NONE) return this.#rejected(response?.errorCode)
    const { generationId: generation, memberId, leader } = response
    const members = response.members.map(({ memberId }) => memberId)
    const { world, name } = this.#client
    const { group } = this.#group
    world.note(
      'joined',
      0,
      () =>
        `${name}: generation ${generation} of ${group} as ${memberId}${
          members.length > 0 ? `, leads ${String(members)}` : ''
        }`
    )
    this.#group.tell(invariant =>
      invariant.joined?.({ group, generation, memberId, leader, members, respondedMs: world.nowMs })
    )
    const before = this.#standing
    const owned = this.#partitions
    this.#standing = { generation, memberId }
    this.#partitions = []
    this.generations++
    // What was still to be sent for the partitions that it had comes late now.
    if (
      this.#options.isMute !== true && before.generation >= 0 && owned.length > 0 && this.#client.random.next() < 0.5
    ) this.#group.commit(before, owned, () => this.#sync(members))
    else this.#sync(members)
  }

  #sync (members: readonly string[]): void {
    const { generation, memberId } = this.#standing
    const { group } = this.#group
    this.#group.ask(
      syncGroup,
      syncVersion,
      () => ({
        groupId: group,
        generationId: generation,
        memberId,
        protocolType: protocol.type,
        protocolName: protocol.name,
        assignments: this.#share(members)
      }),
      ({ errorCode }) => errorCode,
      response => {
        if (response?.errorCode !== ErrorCode.NONE) return this.#rejected(response?.errorCode)
        this.#partitions = [...response.assignment]
        this.#client.world.note(
          'assigned',
          0,
          () => `${this.#client.name}: ${String(this.#partitions)} in generation ${generation} of ${group}`
        )
        this.#group.tell(invariant =>
          invariant.assigned?.({ group, generation, memberId, partitions: this.#partitions })
        )
        if (this.#partitions.length === 0 || this.#options.isMute === true) return this.#next()
        this.#group.fetch(this.#partitions, () => this.#next())
      },
      joinMs
    )
  }

  /** Another time the same members get other partitions: two assignments of one generation would show. */
  #share (members: readonly string[]): Array<{ memberId: string, assignment: Uint8Array }> {
    const first = this.#client.below(Math.max(members.length, 1))
    const partitions = Array.from({ length: this.#options.partitions }, (_, partition) => partition)
    return members.map((memberId, at) => ({
      memberId,
      assignment: Uint8Array.from(partitions.filter(partition => (partition + first) % members.length === at))
    }))
  }

  // ---- in a generation

  #next (): void {
    this.#later(() => this.#work(), this.#options.pauseMs * 2 * this.#client.random.next())
  }

  #work (): void {
    const { random } = this.#client
    const kind = random.next()
    if (!this.#isCalm && kind < (this.#options.restless ? restlessShare : 0.02)) this.#leave()
    // Its session ends without it, and another one comes in its place.
    else if (!this.#isCalm && kind < 0.04) this.#later(() => this.#begin(), sessionTimeoutMs * random.next())
    else if (this.#options.isMute === true) this.#heartbeat()
    else if (!this.#isCalm && kind < 0.06) this.#later(() => this.#commit(), sessionTimeoutMs * 2 * random.next())
    else if (kind < 0.2) this.#group.fetch(this.#allPartitions, () => this.#heartbeat())
    else if (kind < 0.5 || this.#partitions.length === 0) this.#heartbeat()
    else this.#commit()
  }

  get #allPartitions (): number[] {
    return Array.from({ length: this.#options.partitions }, (_, partition) => partition)
  }

  #commit (): void {
    if (this.#partitions.length === 0) return this.#heartbeat()
    this.#group.commit(this.#standing, this.#partitions, errorCode => this.#taken(errorCode))
  }

  #heartbeat (): void {
    const { generation, memberId } = this.#standing
    this.#group.ask(
      heartbeat,
      heartbeatVersion,
      () => ({ groupId: this.#group.group, generationId: generation, memberId }),
      ({ errorCode }) => errorCode,
      response => this.#taken(response?.errorCode)
    )
  }

  #taken (errorCode: number | undefined): void {
    if (errorCode === ErrorCode.NONE) {
      this.isSettled = this.#isCalm
      return this.#next()
    }
    if (isFromOld(errorCode)) return this.#rejected(errorCode)
    // Its coordinator is not there, or does not know yet: it goes on as the member that it is.
    this.#later(() => this.#heartbeat())
  }

  #leave (): void {
    const { memberId } = this.#standing
    this.#group.ask(
      leaveGroup,
      leaveVersion,
      () => ({ groupId: this.#group.group, members: [{ memberId, groupInstanceId: null }] }),
      ({ errorCode }) => errorCode,
      () => this.#later(() => this.#begin(), this.#options.pauseMs)
    )
  }

  /** As a process that knows nothing of the one before. */
  #begin (): void {
    this.#standing = noMember
    this.#partitions = []
    this.#join()
  }

  /** Joins again: as the same member, if it still is one. */
  #rejected (errorCode: number | undefined): void {
    this.isSettled = false
    if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.#standing = { ...this.#standing, memberId: '' }
    if (!isExpected(errorCode)) {
      this.#client.world.violate(
        'GroupGoesOn',
        `${this.#client.name} was told ${errorCode}, with which a consumer gives up`
      )
    }
    this.#later(() => this.#join(), errorCode === ErrorCode.MEMBER_ID_REQUIRED ? 0 : retryMs)
  }
}

function isFromOld (errorCode: number | undefined): boolean {
  return errorCode === ErrorCode.UNKNOWN_MEMBER_ID || errorCode === ErrorCode.ILLEGAL_GENERATION ||
    errorCode === ErrorCode.REBALANCE_IN_PROGRESS
}

function isExpected (errorCode: number | undefined): boolean {
  return errorCode === undefined || isFromOld(errorCode) || errorCode === ErrorCode.MEMBER_ID_REQUIRED ||
    errorCode === ErrorCode.NOT_COORDINATOR ||
    errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE || errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
}
