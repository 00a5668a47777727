/** The base class of all group consumers: lifecycle, assignment, and pausing and seeking. */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { type AssignedTopic, topicsWith } from './assignment.ts'
import { idOf } from '../cluster/topic-ids.ts'
import { retrying } from '../deadlines.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { Assignment } from './reading.ts'
import { matchesAny } from './membership/topic-patterns.ts'
import { type ConsumerLoopOptions, requireWhole } from './consumer-options.ts'
import { type CloseOptions, Runs, type RunOptions, type RunSignals } from '../runs.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { notAssigned } from './membership/generation.ts'
import type { Place } from '../reader/find-offsets.ts'
import type { Isolation } from '../cluster/isolation.ts'
import type { OpenClient } from '../open-client.ts'
import { type ReadFrom, startOf } from '../reader/reader.ts'
import { warnOnce } from '../warnings.ts'

/** The methods that `Consumer`, `TransactionalConsumer` and `RetryingConsumer` share. */
export abstract class GroupConsumer {
  /** @internal */
  protected readonly options: ConsumerLoopOptions
  readonly #runs: Runs
  readonly #load: () => Promise<OpenClient>

  /** @internal */
  constructor (options: ConsumerLoopOptions, clientRuns: Runs, load: () => Promise<OpenClient>) {
    this.#runs = new Runs('consumer', clientRuns)
    this.#load = load
    this.options = options
  }

  /**
   * Returns the partitions that are currently assigned to this consumer. The list is empty until it joins the group.
   */
  getAssignment (): AssignedTopic[] {
    return Array.from(this.options.control.assignments, ({ generation }) => topicsWith(generation.owned)).flat()
  }

  /**
   * Stops delivering messages from a partition, a topic, or all topics until {@link resume} is called. The consumer
   * stays in its group, and the pause survives rebalances. Other partitions continue once the running handlers have
   * finished. A handler that throws while its partition is paused uses up no retry.
   *
   * @example consumer.pause('orders')
   */
  pause (topic?: string, partition?: number): void {
    this.#setPaused(true, topic, partition)
  }

  /** Resumes delivery from a partition, a topic, or all topics. */
  resume (topic?: string, partition?: number): void {
    this.#setPaused(false, topic, partition)
  }

  /**
   * Moves to another position in a partition once the running handlers have finished. The new offset is then committed,
   * unless commits are manual. It is safe to await this method in a handler or in `onAssigned`.
   *
   * @param to  the offset of the next message, or a position as for a reader's `from` option
   * @throws RingMQError  NOT_ASSIGNED if the partition is not assigned to this consumer, or OFFSET_OUT_OF_RANGE if the
   *   offset is beyond the end of the partition
   *
   * @example await consumer.seek('orders', 0, { time: new Date('2026-12-01') })
   */
  async seek (topic: string, partition: number, to: number | ReadFrom): Promise<void> {
    const start = startOf(typeof to === 'number' ? { offset: to } : to)
    this.assignmentOf(topic, partition)
    const [{ router }, { findOffsets, isReached }] = await Promise.all([
      this.#load(),
      import('../reader/find-offsets.ts')
    ])
    const find = async (place: Place, isolation: Isolation): Promise<number> =>
      (await findOffsets(router.cluster, topic, [partition], place, isolation)).get(partition)!
    const offset = typeof start === 'number' ? start : await find(start, this.options.isolation)
    // Reject an offset beyond the end, because fetching it would reset the partition to its first message.
    const end = typeof start === 'number' ? await find('latest', 'read-uncommitted') : offset
    if (offset > end && !await isReached(router.cluster, topic, { partition, offset })) {
      const message = `partition ${partition} of ${topic} ends at ${end}, before ${offset}`
      throw new BrokerError(ErrorCode.OFFSET_OUT_OF_RANGE, message)
    }
    const [present] = await retrying(router.cluster.timeoutMs, async () => await router.cluster.existingTopics([topic]))
    const assignedId = this.assignmentOf(topic, partition).generation.topicIds.get(topic)
    if (present !== undefined && assignedId !== undefined && idOf(present) !== assignedId) {
      throw new RingMQError(
        'NOT_ASSIGNED',
        `topic ${topic} was created again, and is not assigned to this consumer yet`
      )
    }
    this.options.control.seek({ topic, partition, offset })
  }

  /**
   * Stops delivering messages. It resolves when the running handlers have finished, their offsets are committed and the
   * consumer has left its group. It is safe to call it more than once, or from within a handler.
   */
  async close (options?: CloseOptions): Promise<void> {
    await this.#runs.close(options)
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.close()
  }

  /** Runs a consuming call such as `run` or `forEach`, which `close` stops and waits for. @internal */
  protected async consume (
    options: RunOptions,
    consume: (client: OpenClient, signals: RunSignals) => Promise<void>
  ): Promise<void> {
    await this.#runs.run(async signals => await consume(await this.#load(), signals), options)
  }

  /** @internal */
  protected assignmentOf (topic: string, partition: number): Assignment {
    for (const assignment of this.options.control.assignments) {
      if (typeof partition === 'number' && assignment.generation.owns({ topic, partition })) return assignment
    }
    throw notAssigned({ topic, partition })
  }

  #setPaused (isPaused: boolean, topic: string | undefined, partition: number | undefined): void {
    const { topics, patterns, control } = this.options
    if (partition !== undefined) requireWhole('partition', partition, 0)
    const isRead = typeof topic === 'string' && (topics.includes(topic) || matchesAny(patterns, topic))
    if ((topic !== undefined || partition !== undefined) && !isRead) {
      throw invalidArgument('topic', topic, `one that this consumer reads: ${[...topics, ...patterns].join(', ')}`)
    }
    control.setPaused(isPaused, topic, partition)
    if (!isPaused || partition === undefined || control.assignments.size === 0) return
    if (control.assignments.values().some(({ generation }) => generation.owns({ topic: topic!, partition }))) return
    const place = `partition ${partition} of ${topic}`
    warnOnce(`pause has no effect while ${place} is not assigned to this consumer`, 'pause of another partition')
  }
}
