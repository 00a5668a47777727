/** Sends the classic protocol's heartbeats, and reports when the next rebalance begins or the member is evicted. */
import { systemClock } from '../../../base/clock.ts'
import { heartbeat } from '../../../protocol/apis/heartbeat.ts'
import type { Cluster, TopicInfo } from '../../cluster/cluster.ts'
import type { TopicIds } from '../../cluster/topic-ids.ts'
import { isShutOut } from '../../errors/access-error.ts'
import { BrokerError, check } from '../../errors/broker-error.ts'
import { sleep } from '../../timers.ts'
import { type AssignedTopic, partitionsOf } from '../assignment.ts'
import { Generation, type MemberName } from './generation.ts'
import { heartbeatsASession, Session, type SessionOptions } from './session.ts'

/** The topics that the group's leader watches, to start a rebalance when one is recreated or gains partitions. */
export interface Watched {
  readonly names: readonly string[]
  /** The metadata of those topics in `names` that existed when the partitions were assigned. */
  readonly topics: readonly TopicInfo[]
}

export interface Joined {
  readonly name: MemberName
  readonly topics: readonly AssignedTopic[]
  readonly topicIds: TopicIds
  /** The topics that the group's leader watches, so it can rejoin and assign new partitions. Unset on other members. */
  readonly watched: Watched | undefined
  /** Aborted when the member wants other topics than at the join. */
  readonly outdated: AbortSignal
}

/**
 * The longest interval between heartbeats, however long the session timeout is. A member learns of a rebalance only
 * from a heartbeat response.
 */
const intervalMsMax = 3000
/** How often the group leader checks whether partitions were added. */
const growthCheckMs = 30_000
/** How often the group leader checks whether a missing topic exists now. No fetch would reveal that. */
const absenceCheckMs = 1000

const shapeOf = (topics: readonly TopicInfo[]): string =>
  topics.map(({ id, partitions }) => `${id}/${partitions.length}`).sort().join()

export class ClassicSession extends Session {
  readonly generation: Generation

  constructor (cluster: Cluster, options: SessionOptions, { name, topics, topicIds, watched, outdated }: Joined) {
    super(cluster, options)
    this.generation = new Generation(name, this)
    this.generation.assign(partitionsOf(topics), topicIds)
    this.#beat()
    if (outdated.aborted) this.rejoin()
    else outdated.addEventListener('abort', () => this.rejoin(), { signal: this.ended })
    if (watched !== undefined) this.#watch(watched)
  }

  async #beat (): Promise<void> {
    const { group: groupId, generation: generationId, memberId, instanceId = null } = this.generation
    const request = { groupId, generationId, memberId, groupInstanceId: instanceId }
    const { sessionMs, rebalanceMs } = this.options
    const intervalMs = Math.min(Math.min(sessionMs, rebalanceMs) / heartbeatsASession, intervalMsMax)
    let heardAtMs = systemClock.monotonicMs()
    while (await this.#lasts(intervalMs)) {
      try {
        await this.coordinator.request(
          async connection =>
            check((await connection.request(heartbeat, 4, request)).errorCode, null, {
              group: ['Read', groupId],
              user: this.cluster.username
            }),
          this.cluster.responseTimeoutMs
        )
      } catch (error) {
        if (isShutOut(error)) return this.lose(error)
        if (!(error instanceof BrokerError) || error.canRetry) {
          if (systemClock.monotonicMs() - heardAtMs >= sessionMs) this.timeOutSilent(error)
          continue
        }
        if (error.code !== 'REBALANCE_IN_PROGRESS') return this.lose(error)
        this.rejoin()
      }
      heardAtMs = systemClock.monotonicMs()
    }
  }

  async #watch ({ names, topics: assigned }: Watched): Promise<void> {
    while (await this.#lasts(assigned.length < names.length ? absenceCheckMs : growthCheckMs)) {
      const topics = await this.cluster.existingTopics(names).catch(() => undefined)
      if (topics !== undefined && shapeOf(topics) !== shapeOf(assigned)) this.rejoin()
    }
  }

  /** Waits, and returns false if the session has ended meanwhile. */
  async #lasts (ms: number): Promise<boolean> {
    await sleep(ms, this.ended)
    return !this.ended.aborted
  }
}
