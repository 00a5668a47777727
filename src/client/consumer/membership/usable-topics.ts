/**
 * Leaves out the topics that match a pattern, but that the consumer may not read or cannot prepare. Anybody may create
 * such a topic, so it must neither end the consumer nor hide other topics. It is reported, and tried again later.
 */
import { backOffMs } from '../../../base/back-off.ts'
import { systemClock } from '../../../base/clock.ts'
import type { Cluster, TopicInfo } from '../../cluster/cluster.ts'
import { rightProblem } from '../../cluster/topic-rights.ts'
import { RingMQError } from '../../errors/error.ts'
import { isFinal, isOutage } from '../failure-policy.ts'

export interface UsableTopicsOptions {
  /** Awaited before the consumer subscribes to topics that only its patterns select, or that were missing. */
  readonly prepare?: (matched: readonly string[]) => Promise<void>
  readonly onError: (error: unknown) => void
}

const backOff = { firstMs: 1000, msMax: 60_000 }
const [untried, usable] = [{ failures: 0, dueAtMs: -Infinity }, { failures: 0, dueAtMs: Infinity }]

export class UsableTopics {
  readonly #cluster: Cluster
  readonly #options: UsableTopicsOptions
  /** When each matching topic is tried next, by its id. */
  #states = new Map<string, typeof usable>()

  constructor (cluster: Cluster, options: UsableTopicsOptions) {
    this.#cluster = cluster
    this.#options = options
  }

  /** @throws RingMQError  if the brokers are unavailable */
  async among (matched: readonly TopicInfo[]): Promise<TopicInfo[]> {
    this.#states = new Map(matched.map(({ id }) => [id, this.#states.get(id) ?? untried]))
    const due = matched.filter(({ id }) => this.#states.get(id)!.dueAtMs <= systemClock.monotonicMs())
    if (due.length > 0) await this.#admit(due)
    return matched.filter(({ id }) => this.#states.get(id) === usable)
  }

  /** Tries the topics together, so that they share requests. After a failure, it tries each half. */
  async #admit (topics: readonly TopicInfo[]): Promise<void> {
    const names = topics.map(({ name }) => name)
    try {
      const problem = await rightProblem(this.#cluster, 'Read', names)
      if (problem !== undefined) throw problem
      await this.#options.prepare?.(names)
      for (const { id } of topics) this.#states.set(id, usable)
    } catch (error) {
      if (!(error instanceof RingMQError) || isOutage(error) || isFinal(error)) throw error
      if (topics.length === 1) return this.#postpone(topics[0]!, error)
      const half = topics.length >> 1
      await this.#admit(topics.slice(0, half))
      await this.#admit(topics.slice(half))
    }
  }

  #postpone ({ id, name }: TopicInfo, cause: RingMQError): void {
    const failures = this.#states.get(id)!.failures + 1
    this.#states.set(id, { failures, dueAtMs: systemClock.monotonicMs() + backOffMs(backOff, failures) })
    const message = `topic ${name} matches a pattern, but the consumer leaves it out for now: ${cause.message}`
    this.#options.onError(new RingMQError(cause.code, message, { canRetry: true, cause }))
  }
}
