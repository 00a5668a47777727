/**
 * Collects the facts for one response from several brokers. The SDK waits out an outage, but an operator wants to see
 * one: here a source that fails or is slow leaves a gap, which the response names.
 */
import { systemClock } from '../../../base/clock.ts'
import { ErrorCode } from '../../../domain/error-code.ts'
import type { BrokerInfo, TopicInfo } from '../../../client/cluster/cluster.ts'
import { beforeDeadline } from '../../../client/deadlines.ts'
import { BrokerError, isDenial } from '../../../client/errors/broker-error.ts'
import { ConnectionError } from '../../../client/errors/connection-error.ts'
import { RingMQError } from '../../../client/errors/error.ts'
import type { Door } from '../../door.ts'
import { notFound } from '../problem.ts'
import type { Gap } from '../schemas/common.ts'

const waitMs = 2000
const gapsMax = 20

export class Survey {
  readonly door: Door
  readonly gaps: Gap[] = []
  /** The brokers that did not respond. They are not asked again, so that their timeouts do not add up. */
  readonly #silent = new Set<number>()

  constructor (door: Door) {
    this.door = door
  }

  note (code: string, detail: string): void {
    if (this.gaps.length < gapsMax && !this.gaps.some(gap => gap.detail === detail)) this.gaps.push({ code, detail })
  }

  /**
   * Returns the result of `work`, or undefined after noting that `what` is missing. What the caller has no right to see
   * is left out without a note, as brokers do it in their own lists.
   */
  async attempt<T> (what: string, work: () => Promise<T>, broker?: number): Promise<T | undefined> {
    this.door.signal.throwIfAborted()
    if (broker !== undefined && this.#silent.has(broker)) return undefined
    const timeout = new RingMQError('TIMEOUT', `no response within ${waitMs / 1000} s`)
    try {
      return await beforeDeadline(work(), systemClock.monotonicMs() + waitMs, timeout)
    } catch (error) {
      if (!(error instanceof RingMQError)) throw error
      if (broker !== undefined && (error === timeout || error instanceof ConnectionError)) this.#silent.add(broker)
      const source = broker === undefined ? '' : ` of broker ${broker}`
      if (!isDenial(error)) this.note(error.code, `${what}${source} are missing: ${error.message}`)
      return undefined
    }
  }

  /** Asks all live brokers at once, and joins the lists of those that respond. */
  async fromBrokers<T> (what: string, ask: (broker: BrokerInfo) => Promise<readonly T[]>): Promise<T[]> {
    const brokers = await this.door.cluster.brokers()
    const lists = brokers.map(async broker => await this.attempt(what, async () => await ask(broker), broker.id) ?? [])
    return (await Promise.all(lists)).flat()
  }

  /**
   * Returns whether an internal topic may exist, and notes if some of the `things` in it are unreachable. Many requests
   * create their internal topic, so a GET must ask this first.
   */
  async mayHave (things: string, { name }: { readonly name: string }): Promise<boolean> {
    const topics = await this.door.cluster.existingTopics([name]).catch((error: unknown) => {
      if (!isDenial(error)) throw error
    })
    if (topics?.[0]?.partitions.some(({ leader }) => leader < 0) === true) {
      this.note('COORDINATOR_NOT_AVAILABLE', `some ${things} are missing, because a part of ${name} has no leader`)
    }
    return topics?.length !== 0
  }

  /** Absence proves nothing while there are gaps. @throws BrokerError  a retriable one, if there are any */
  requireComplete (): void {
    if (this.gaps.length > 0) throw new BrokerError(ErrorCode.COORDINATOR_NOT_AVAILABLE, this.gaps[0]!.detail)
  }
}

/** @throws BrokerError  if the topic does not exist. It is not created. */
export const topicOf = async ({ cluster }: Door, name: string): Promise<TopicInfo> => (await cluster.topics([name]))[0]!

/** Returns the chosen partitions, or all. @throws Refusal  if the topic lacks one */
export function requirePartitions ({ name, partitions }: TopicInfo, chosen?: readonly number[]): number[] {
  const missing = chosen?.find(index => index >= partitions.length)
  if (missing === undefined) return [...new Set(chosen ?? partitions.keys())].sort((a, b) => a - b)
  const detail = `topic ${name} has partitions 0 to ${partitions.length - 1}, not ${missing}`
  throw notFound(detail, 'UNKNOWN_TOPIC_OR_PARTITION')
}

/** The sum, or null if no part is known. */
export const total = (parts: ReadonlyArray<number | null | undefined>): number | null =>
  parts.reduce<number | null>((sum, part) => part == null ? sum : (sum ?? 0) + part, null)

export const largest = (parts: ReadonlyArray<number | null | undefined>): number | null =>
  parts.reduce<number | null>((most, part) => part == null ? most : Math.max(most ?? part, part), null)
