/**
 * A consumer as a member of a group, with short patience: it joins, heartbeats every 100 ms, and can commit and fetch
 * offsets all the time. So what is measured with it is the brokers' part.
 */
import { ErrorCode, errorName } from '../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../src/protocol/api.ts'
import { findCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { heartbeat } from '../../src/protocol/apis/heartbeat.ts'
import { joinGroup } from '../../src/protocol/apis/join-group.ts'
import { leaveGroup } from '../../src/protocol/apis/leave-group.ts'
import { offsetCommit } from '../../src/protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../src/protocol/apis/offset-fetch.ts'
import { syncGroup } from '../../src/protocol/apis/sync-group.ts'
import { ClusterClient, sleep } from '../../test/support/cluster-client.ts'
import { Pulse } from '../../test/system/cluster/pulse.ts'

export interface GroupMemberOptions {
  readonly addresses: readonly string[]
  readonly groupId: string
  readonly topic: string
  /** Of the topic; below 256. */
  readonly partitions: number
  /** Between heartbeats it commits. */
  readonly commits: boolean
}

const responseTimeoutMs = 200
const heartbeatMs = 100
const retryMs = 2
const sessionTimeoutMs = 10_000
/** A join waits for the other members. */
const joinMs = 15_000
/** The coordinator has changed, or does not know yet that it is the one: the member goes on as it is. */
const moved: readonly number[] = [
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
]
const joinsAgain: readonly number[] = [
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.MEMBER_ID_REQUIRED
]

export class GroupMember {
  /** Commits that were acknowledged. */
  readonly pulse = new Pulse()
  /** Undefined: it has no assignment in the present generation, as far as it knows. */
  partitions: readonly number[] | undefined
  generation = -1
  /** Answers that a sound coordinator does not give. */
  readonly faults: string[] = []
  /** How often it had to join. */
  joins = 0
  readonly #options: GroupMemberOptions
  readonly #client: ClusterClient
  #coordinator: string | undefined
  #memberId = ''
  #heartbeatAt = 0
  #offset = 0
  #stopping = false
  #done: Promise<void> = Promise.resolve()

  constructor (options: GroupMemberOptions) {
    this.#options = options
    this.#client = new ClusterClient({ addresses: options.addresses, answerMs: responseTimeoutMs })
  }

  start (): void {
    this.#done = this.#run()
  }

  /** Leaves the group. */
  async stop (): Promise<void> {
    this.#stopping = true
    await this.#done
    await this.#ask(leaveGroup, 5, {
      groupId: this.#options.groupId,
      members: [{ memberId: this.#memberId, groupInstanceId: null }]
    }).catch(() => {})
    await this.#client.close()
  }

  async #run (): Promise<void> {
    while (!this.#stopping) {
      // Without an answer the coordinator is looked for again.
      const errorCode = await (this.partitions === undefined ? this.#join() : this.#work()).catch(() =>
        ErrorCode.NOT_COORDINATOR
      )
      if (errorCode === ErrorCode.NONE) continue
      if (joinsAgain.includes(errorCode)) this.partitions = undefined
      else if (!moved.includes(errorCode)) this.faults.push(errorName(errorCode))
      if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.#memberId = ''
      if (!joinsAgain.includes(errorCode)) {
        this.#coordinator = undefined
        await sleep(retryMs)
      }
    }
  }

  async #ask<A extends AnyApi> (
    api: A,
    version: number,
    request: RequestToWrite<A>,
    withinMs = responseTimeoutMs
  ): Promise<ResponseToRead<A>> {
    this.#coordinator ??= await this.#client.ask(
      findCoordinator,
      3,
      { key: this.#options.groupId, keyType: 0 },
      ({ errorCode, host, port }) => errorCode === ErrorCode.NONE ? `${host}:${port}` : undefined
    )
    return await this.#client.call(this.#coordinator, api, version, request, withinMs)
  }

  async #join (): Promise<number> {
    const { groupId } = this.#options
    const joined = await this.#ask(joinGroup, 9, {
      groupId,
      sessionTimeoutMs,
      rebalanceTimeoutMs: sessionTimeoutMs,
      memberId: this.#memberId,
      protocolType: 'consumer',
      protocols: [{ name: 'even', metadata: new Uint8Array(0) }]
    }, joinMs)
    this.#memberId = joined.memberId
    if (joined.errorCode !== ErrorCode.NONE) return joined.errorCode
    this.joins++
    const members = joined.members.map(({ memberId }) => memberId)
    const { errorCode, assignment } = await this.#ask(syncGroup, 5, {
      groupId,
      generationId: joined.generationId,
      memberId: this.#memberId,
      protocolType: 'consumer',
      protocolName: 'even',
      assignments: this.#share(members)
    }, joinMs)
    if (errorCode !== ErrorCode.NONE) return errorCode
    this.generation = joined.generationId
    this.partitions = [...assignment]
    return ErrorCode.NONE
  }

  #share (members: readonly string[]): Array<{ memberId: string, assignment: Uint8Array }> {
    const partitions = Array.from({ length: this.#options.partitions }, (_, partition) => partition)
    return members.map((memberId, at) => ({
      memberId,
      assignment: Uint8Array.from(partitions.filter(partition => partition % members.length === at))
    }))
  }

  async #work (): Promise<number> {
    const { groupId, commits } = this.#options
    const restMs = this.#heartbeatAt + heartbeatMs - performance.now()
    if (restMs > 0 && commits && this.partitions!.length > 0) return await this.#commit(this.partitions![0]!)
    if (restMs > 0) await sleep(restMs)
    this.#heartbeatAt = performance.now()
    return (await this.#ask(heartbeat, 4, { groupId, generationId: this.generation, memberId: this.#memberId }))
      .errorCode
  }

  /** Commits and fetches it back: what is acknowledged, every later coordinator knows. */
  async #commit (partition: number): Promise<number> {
    const { groupId, topic } = this.#options
    const offset = ++this.#offset
    const committed = await this.#ask(offsetCommit, 8, {
      groupId,
      generationIdOrMemberEpoch: this.generation,
      memberId: this.#memberId,
      topics: [{ name: topic, partitions: [{ index: partition, committedOffset: offset, committedMetadata: '' }] }]
    })
    const { errorCode } = committed.topics[0]!.partitions[0]!
    if (errorCode !== ErrorCode.NONE) return errorCode
    this.pulse.beat()
    const fetched = await this.#ask(offsetFetch, 7, {
      groupId,
      topics: [{ name: topic, partitionIndexes: [partition] }]
    })
    if (fetched.errorCode !== ErrorCode.NONE) return fetched.errorCode
    const { committedOffset } = fetched.topics![0]!.partitions[0]!
    if (committedOffset !== offset) this.faults.push(`offset ${committedOffset} where ${offset} was acknowledged`)
    return ErrorCode.NONE
  }
}
