/** Sends a group member's heartbeats, and reports when the next rebalance begins or the member is evicted. */
import { systemClock } from '../../base/clock.ts'
import { heartbeat } from '../../protocol/apis/heartbeat.ts'
import { isShutOut } from '../errors/access-error.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { Coordinator } from '../cluster/coordinator.ts'
import { RingMQError } from '../errors/error.ts'
import { sleep } from '../timers.ts'

/** The topics that the group's leader watches, to start a rebalance when one is recreated or gains partitions. */
export interface Watched {
  readonly names: readonly string[]
  /** The metadata of those topics in `names` that existed when the partitions were assigned. */
  readonly topics: readonly TopicInfo[]
}

export interface MemberName {
  readonly group: string
  readonly memberId: string
  readonly instanceId: string | undefined
  readonly generation: number
}

export interface SessionOptions {
  /** The session timeout: the coordinator evicts a member that sends no heartbeat for this long. */
  readonly sessionMs: number
  /** The rebalance timeout: how long the group waits for this member to rejoin. */
  readonly rebalanceMs: number
  /** Called when the member loses its session. It never throws. */
  readonly onError: (error: unknown) => void
}

const heartbeatsASession = 10
/**
 * The longest interval between heartbeats, however long the session timeout is. A member learns of a rebalance only
 * from a heartbeat response.
 */
const intervalMsMax = 3000
/** A heartbeat times out after the session timeout divided by this, which leaves time to find a new coordinator. */
const attemptsASession = 3
/** How often the group leader checks whether partitions were added. */
const growthCheckMs = 30_000
/** How often the group leader checks whether a missing topic exists now. No fetch would reveal that. */
const absenceCheckMs = 1000

const shapeOf = (topics: readonly TopicInfo[]): string =>
  topics.map(({ id, partitions }) => `${id}/${partitions.length}`).sort().join()

export class GroupSession {
  readonly #cluster: Cluster
  readonly #name: MemberName
  readonly #options: SessionOptions
  readonly #over = new AbortController()
  readonly #lost = new AbortController()
  readonly #ended = new AbortController()

  constructor (cluster: Cluster, name: MemberName, watched: Watched | undefined, options: SessionOptions) {
    // Heartbeats get their own connections. Brokers respond in order, so a slow produce request would delay them.
    this.#cluster = cluster.apart(Math.ceil(options.sessionMs / attemptsASession))
    this.#name = name
    this.#options = options
    this.#beat()
    if (watched !== undefined) this.#watch(watched)
  }

  get over (): AbortSignal {
    return this.#over.signal
  }

  get lost (): AbortSignal {
    return this.#lost.signal
  }

  /** Stops the heartbeats. */
  end (): void {
    this.#ended.abort()
    this.#over.abort()
    this.#cluster.close()
  }

  /** Ends the session because the coordinator has rejected a request of this generation. */
  lose (rejection: BrokerError): void {
    if (this.#ended.signal.aborted) return
    const { sessionMs, rebalanceMs, onError } = this.#options
    this.end()
    this.#lost.abort()
    onError(
      new RingMQError(
        rejection.code,
        `group ${this.#name.group} has rebalanced without this consumer, ` +
          'and its uncommitted messages will be redelivered; ' +
          'possible causes: a blocked event loop or a network failure ' +
          `for longer than the sessionTimeout (${sessionMs} ms), ` +
          `or a handler that took longer than the rebalanceTimeout (${rebalanceMs} ms)`,
        { canRetry: true, cause: rejection }
      )
    )
  }

  async #beat (): Promise<void> {
    const { group: groupId, generation: generationId, memberId, instanceId = null } = this.#name
    const request = { groupId, generationId, memberId, groupInstanceId: instanceId }
    const { sessionMs, rebalanceMs, onError } = this.#options
    const intervalMs = Math.min(Math.min(sessionMs, rebalanceMs) / heartbeatsASession, intervalMsMax)
    const coordinator = new Coordinator(this.#cluster, 'group', groupId)
    let heardAtMs = systemClock.monotonicMs()
    while (await this.#lasts(intervalMs)) {
      try {
        await coordinator.request(
          async connection =>
            check((await connection.request(heartbeat, 4, request)).errorCode, null, {
              group: ['Read', groupId],
              user: this.#cluster.username
            }),
          this.#cluster.responseTimeoutMs
        )
      } catch (error) {
        if (isShutOut(error)) {
          // The broker denies access, so the member gives up its partitions. Rejoining fails until access is back.
          if (this.#ended.signal.aborted) return
          this.end()
          this.#lost.abort()
          return onError(error)
        }
        if (!(error instanceof BrokerError) || error.canRetry) {
          if (this.over.aborted || systemClock.monotonicMs() - heardAtMs < sessionMs) continue
          // No heartbeat has succeeded for a whole session timeout, so the partitions may have been reassigned. That is
          // not certain, because a new coordinator restarts all session timers.
          onError(
            new RingMQError(
              'TIMEOUT',
              `the coordinator of group ${groupId} has not responded for the sessionTimeout ` +
                `(${sessionMs} ms); the consumer takes no messages until it has joined again`,
              { canRetry: true, cause: error }
            )
          )
        } else if (error.code !== 'REBALANCE_IN_PROGRESS') return this.lose(error)
        this.#over.abort()
      }
      heardAtMs = systemClock.monotonicMs()
    }
  }

  async #watch ({ names, topics: assigned }: Watched): Promise<void> {
    while (await this.#lasts(assigned.length < names.length ? absenceCheckMs : growthCheckMs)) {
      const topics = await this.#cluster.existingTopics(names).catch(() => undefined)
      if (topics !== undefined && shapeOf(topics) !== shapeOf(assigned)) this.#over.abort()
    }
  }

  /** Waits, and returns false if the session has ended meanwhile. */
  async #lasts (ms: number): Promise<boolean> {
    await sleep(ms, this.#ended.signal)
    return !this.#ended.signal.aborted
  }
}
