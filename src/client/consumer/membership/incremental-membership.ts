/**
 * Joins and leaves a group with the consumer protocol (KIP-848). Each generation has a member id of its own, so no late
 * request of one counts for the next. See docs/internals/client.md.
 *
 * Kafka's rules are in its `GroupMetadataManager`, `CurrentAssignmentBuilder` and `ConsumerGroup.validateOffsetCommit`.
 * Unlike RingMQ, it fences a member whose lost response both raised the epoch and revoked partitions.
 */
import { systemClock } from '../../../base/clock.ts'
import { cryptoRandom, uuidHex } from '../../../base/prng.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { groupSessionMs } from '../../../protocol/domain/group-settings.ts'
import { consumerGroupHeartbeat } from '../../../protocol/apis/consumer-group-heartbeat.ts'
import { leaveGroup } from '../../../protocol/apis/leave-group.ts'
import { groupSettings } from '../../admin/group-settings.ts'
import { newestVersion } from '../../cluster/api-version.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Connection } from '../../cluster/connection.ts'
import type { Coordinator } from '../../cluster/coordinator.ts'
import { idsOf } from '../../cluster/topic-ids.ts'
import { BrokerError, check } from '../../errors/broker-error.ts'
import { RingMQError } from '../../errors/error.ts'
import { heartbeatVersion, IncrementalSession, type Joined, profileOf } from './incremental-session.ts'
import type { Membership, Session, SessionOptions } from './session.ts'
import type { Subscription } from './subscription.ts'

const [joinEpoch, leaveEpoch] = [0, -1]
const sessionSetting = 'consumer.session.timeout.ms'
const intervalSetting = 'consumer.heartbeat.interval.ms'
/** The responses to a leave which show that the member is not in the group anyway. */
const absences: readonly number[] = [
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.FENCED_INSTANCE_ID,
  ErrorCode.GROUP_ID_NOT_FOUND
]

export class IncrementalMembership implements Membership {
  readonly #cluster: Cluster
  readonly #options: SessionOptions
  readonly #subscription: Subscription
  readonly #coordinator: Coordinator
  /** The id under which the coordinator may know this member. */
  #memberId: string | undefined
  #hasJoined = false

  constructor (cluster: Cluster, options: SessionOptions, subscription: Subscription, coordinator: Coordinator) {
    this.#cluster = cluster
    this.#options = options
    this.#subscription = subscription
    this.#coordinator = coordinator
  }

  async join (stop: AbortSignal): Promise<Session> {
    // Otherwise the partitions of the previous generation would wait until its session expires.
    await this.leave(this.#cluster.timeoutMs)
    await this.#coordinator.request(async connection => {
      if (await newestVersion(connection, consumerGroupHeartbeat) !== heartbeatVersion) throw unsupported(null)
    })
    const options = { ...this.#options, sessionMs: await this.#sessionMs() }
    const topicIds = idsOf(await this.#cluster.existingTopics(this.#subscription.names))
    const joined = await this.#coordinator.request(async connection => {
      stop.throwIfAborted()
      this.#memberId ??= uuidHex(cryptoRandom)
      return await this.#joinOver(connection, this.#memberId)
    })
    stop.throwIfAborted()
    this.#hasJoined = true
    return new IncrementalSession(this.#cluster, options, this.#subscription, { ...joined, topicIds })
  }

  /** A static member leaves for good too, as with the classic protocol, so that its partitions do not wait for it. */
  async leave (timeoutMs: number): Promise<void> {
    if (this.#memberId === undefined) return
    const { group: groupId, instanceId } = this.#options
    const request = { groupId, instanceId, memberId: this.#memberId, memberEpoch: leaveEpoch }
    await this.#coordinator.request(async connection => {
      const { errorCode, errorMessage } = await connection.request(consumerGroupHeartbeat, heartbeatVersion, request)
      if (!absences.includes(errorCode)) this.#check(errorCode, errorMessage)
    }, timeoutMs)
    this.#memberId = undefined
  }

  /** Returns how long the member may read without a heartbeat. It relies on its option if it may not ask the group. */
  async #sessionMs (): Promise<number> {
    const { group, sessionMs, isSessionChosen } = this.#options
    const settings = await groupSettings(this.#cluster, group).catch(() => [])
    const msOf = (setting: string): number => Number(settings.find(({ name }) => name === setting)?.value)
    const groupMs = msOf(sessionSetting) || sessionMs
    // A later change of the group's setting must not end a running consumer.
    if (sessionMs !== groupMs && isSessionChosen && !this.#hasJoined) {
      // The brokers refuse a session timeout that is not above the heartbeat interval.
      const also = sessionMs <= msOf(intervalSetting) ? `, and ${intervalSetting} to ${Math.ceil(sessionMs / 3)}` : ''
      const advice = sessionMs < groupSessionMs.min || sessionMs > groupSessionMs.max
        ? `choose a value from ${groupSessionMs.min} to ${groupSessionMs.max} for both that and ${sessionSetting}`
        : `change the group's setting ${sessionSetting} to ${sessionMs}${also}`
      throw new RingMQError(
        'INVALID_CONFIG',
        `with groupProtocol 'consumer', group ${group} waits ${groupMs} ms for a silent member whatever its ` +
          `sessionTimeout is: remove that option, or ${advice}`
      )
    }
    return Math.min(sessionMs, groupMs)
  }

  async #joinOver (connection: Connection, memberId: string): Promise<Omit<Joined, 'topicIds'>> {
    const { group: groupId, instanceId } = this.#options
    const sentAtMs = systemClock.monotonicMs()
    const response = await connection.request(consumerGroupHeartbeat, heartbeatVersion, {
      groupId,
      memberId,
      instanceId,
      memberEpoch: joinEpoch,
      topicPartitions: [],
      ...profileOf(this.#options, this.#subscription.names)
    })
    const { errorCode, errorMessage } = response
    if (errorCode === ErrorCode.UNSUPPORTED_VERSION) throw unsupported(errorMessage)
    if (errorCode === ErrorCode.UNRELEASED_INSTANCE_ID) {
      await this.#releaseInstanceId(connection, memberId)
      throw new BrokerError(errorCode, errorMessage, true)
    }
    this.#check(errorCode, errorMessage)
    return { memberId, sentAtMs, response }
  }

  /**
   * Removes the member that has this one's instance id. A new consumer replaces any predecessor. Later it may only
   * replace itself, after a lost response, or two processes with one id would evict each other for ever.
   * @throws BrokerError  FENCED_INSTANCE_ID if a successor has the id
   */
  async #releaseInstanceId (connection: Connection, memberId: string): Promise<void> {
    const { group: groupId, instanceId: groupInstanceId } = this.#options
    const members = [{ memberId: this.#hasJoined ? memberId : '', groupInstanceId }]
    const response = await connection.request(leaveGroup, 4, { groupId, members })
    for (const { errorCode } of [response, ...response.members]) {
      if (errorCode === ErrorCode.FENCED_INSTANCE_ID) {
        const message = `another consumer with the transactionalId ${groupInstanceId} has replaced this one in group ` +
          `${groupId}; give each running process an id of its own`
        throw new BrokerError(errorCode, message)
      }
      if (errorCode !== ErrorCode.UNKNOWN_MEMBER_ID) this.#check(errorCode, null)
    }
  }

  #check (errorCode: number, detail: string | null): void {
    check(errorCode, detail, { group: ['Read', this.#options.group], user: this.#cluster.username })
  }
}

function unsupported (detail: string | null): BrokerError {
  const reason = detail === null ? '' : ` (${detail})`
  const message = `groupProtocol: the brokers do not offer 'consumer'${reason}; upgrade them, or use 'classic'`
  return new BrokerError(ErrorCode.UNSUPPORTED_VERSION, message)
}
