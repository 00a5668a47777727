/** What all consumers of groups have in common: their lifecycle, their partitions, and control over those. */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { AssignedTopic } from './assignment.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { Assignment, ConsumerLoopOptions } from './consumer-loop.ts'
import { requireWhole } from './consumer-options.ts'
import { type CloseOptions, Runs, type RunOptions, type RunSignals } from '../runs.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { Place } from '../reader/find-offsets.ts'
import type { Isolation } from '../cluster/isolation.ts'
import type { OpenClient } from '../open-client.ts'
import { type ReadFrom, startOf } from '../reader/reader.ts'

/** The methods that `Consumer`, `TransactionalConsumer` and `RetryingConsumer` share. */
export abstract class GroupConsumer {
  /** @internal */
  protected readonly options: ConsumerLoopOptions
  readonly #runs: Runs
  readonly #load: () => Promise<OpenClient>
  /** One for each call that runs, once it has partitions. */
  readonly #assignments = new Set<Assignment>()

  /** @internal */
  constructor (options: ConsumerLoopOptions, clientRuns: Runs, load: () => Promise<OpenClient>) {
    this.#runs = new Runs('consumer', clientRuns)
    this.#load = load
    this.options = {
      ...options,
      onAssigned: async assignment => {
        this.#assignments.add(assignment)
        try {
          await options.onAssigned?.(assignment)
        } catch (error) {
          this.#assignments.delete(assignment)
          throw error
        }
      },
      onRevoked: async assignment => {
        await Promise.resolve(options.onRevoked?.(assignment)).finally(() => this.#assignments.delete(assignment))
      }
    }
  }

  /** Returns the partitions that this consumer has now; none before it has joined the group. */
  getAssignment (): AssignedTopic[] {
    return Array.from(this.#assignments, ({ generation }) => generation.topics).flat()
  }

  /**
   * Hands out no further messages of a partition, of a topic, or of any, until {@link resume} is called. The consumer
   * stays in its group, and the pause outlasts rebalances. Other partitions go on when the running handlers have ended.
   *
   * @example consumer.pause('orders')
   */
  pause (topic?: string, partition?: number): void {
    this.#setPaused(true, topic, partition)
  }

  /** Hands out messages of a partition, of a topic, or of all topics again. */
  resume (topic?: string, partition?: number): void {
    this.#setPaused(false, topic, partition)
  }

  /**
   * Goes on elsewhere in a partition, when the running handlers have ended. Unless the program commits by itself, the
   * new offset is committed then. Handlers and `onAssigned` may await this.
   *
   * @param to  the offset of the next message, or a place as for readers
   * @throws RingMQError  NOT_ASSIGNED: the partition does not belong to this consumer now.
   *                      OFFSET_OUT_OF_RANGE: the offset is beyond the end of the partition
   *
   * @example await consumer.seek('orders', 0, { time: new Date('2026-12-01') })
   */
  async seek (topic: string, partition: number, to: number | ReadFrom): Promise<void> {
    const start = startOf(typeof to === 'number' ? { offset: to } : to)
    this.assignmentOf(topic, partition)
    const [{ router }, { findOffsets }] = await Promise.all([this.#load(), import('../reader/find-offsets.ts')])
    const find = async (place: Place, isolation: Isolation): Promise<number> =>
      (await findOffsets(router.cluster, topic, [partition], place, isolation)).get(partition)!
    const offset = typeof start === 'number' ? start : await find(start, this.options.isolation)
    // A fetch beyond the end would start again at the first message.
    const end = typeof start === 'number' ? await find('latest', 'read-uncommitted') : offset
    if (offset > end) {
      const message = `partition ${partition} of ${topic} ends at ${end}, before ${offset}`
      throw new BrokerError(ErrorCode.OFFSET_OUT_OF_RANGE, message)
    }
    this.assignmentOf(topic, partition)
    this.options.control.seek({ topic, partition, offset })
  }

  /**
   * Hands out no further messages, and resolves when the running handlers have ended, their offsets are committed and
   * the consumer has left its group. It may be called again, and from within a handler.
   */
  async close (options?: CloseOptions): Promise<void> {
    await this.#runs.close(options)
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.close()
  }

  /** Runs one call of the program, which `close` drains. @internal */
  protected async consume (
    options: RunOptions,
    consume: (client: OpenClient, signals: RunSignals) => Promise<void>
  ): Promise<void> {
    await this.#runs.run(async signals => await consume(await this.#load(), signals), options)
  }

  /** @internal */
  protected assignmentOf (topic: string, partition: number): Assignment {
    for (const assignment of this.#assignments) {
      if (assignment.generation.topics.some(one => one.topic === topic && one.partitions.includes(partition))) {
        return assignment
      }
    }
    throw new RingMQError('NOT_ASSIGNED', `partition ${partition} of ${topic} does not belong to this consumer now`)
  }

  #setPaused (isPaused: boolean, topic: string | undefined, partition: number | undefined): void {
    const { topics, control } = this.options
    if (partition !== undefined) requireWhole('partition', partition, 0)
    if ((topic !== undefined || partition !== undefined) && !topics.includes(topic!)) {
      throw invalidArgument('topic', topic, `one that this consumer reads: ${topics.join(', ')}`)
    }
    control.setPaused(isPaused, topic, partition)
  }
}
