/**
 * Collects the data for one HTTP response from several brokers. The SDK would wait out an outage, but an operator wants
 * to see it. So a broker that fails or is slow is skipped, and the response lists what is missing (`gaps`).
 */
import { systemClock } from '../../../base/clock.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { BrokerInfo, TopicInfo } from '../../../client/cluster/cluster.ts'
import { beforeDeadline } from '../../../client/deadlines.ts'
import { BrokerError, ignoreDenial, isDenial } from '../../../client/errors/broker-error.ts'
import { ConnectionError } from '../../../client/errors/connection-error.ts'
import { RingMQError } from '../../../client/errors/error.ts'
import type { RouteContext } from '../../route-context.ts'
import { notFound } from '../problem.ts'
import type { Gap } from '../schemas/common.ts'
import { ownRights } from './rights.ts'

const localReads = { waitMs: 2000, requests: 1 }
/** A broker that still downloads from the archive after 5 s responds without a result, and is then asked again. */
const archiveReads = { waitMs: 25_000, requests: 4 }
const gapsMax = 20

export class Survey {
  readonly context: RouteContext
  readonly gaps: Gap[] = []
  /** Whether the requests may need downloads from the archive. */
  readsArchive = false
  /** The errors of brokers that did not respond. They are not asked again, so that their timeouts do not add up. */
  readonly #silent = new Map<number, RingMQError>()

  constructor (context: RouteContext) {
    this.context = context
  }

  /** How long an attempt may take, and how often it may send its request. */
  get limits (): typeof localReads {
    return this.readsArchive ? archiveReads : localReads
  }

  note (code: string, detail: string): void {
    if (this.gaps.length < gapsMax && !this.gaps.some(gap => gap.detail === detail)) this.gaps.push({ code, detail })
  }

  /** Records that `what` is left out for lack of a `right`, such as `Read on the topic orders`. */
  noteDenied (what: string, right: string): void {
    this.note('NOT_ALLOWED', `you lack ${right}, which is needed to see ${what}`)
  }

  /**
   * Returns the items on whose topic the caller has a right.
   * @param what  what the response then lacks; omit it if the response marks that as unknown anyway
   */
  async allowed<Item> (
    operation: 'Read' | 'DescribeConfigs',
    items: readonly Item[],
    topicOf: (item: Item) => string,
    what?: string
  ): Promise<Item[]> {
    if (items.length === 0) return []
    const { onTopic } = await ownRights(this.context)
    const { yes = [], no = [] } = Object.groupBy(items, item => onTopic(operation, topicOf(item)) ? 'yes' : 'no')
    const [first, ...others] = new Set(no.map(topicOf))
    if (first !== undefined && what !== undefined) {
      this.noteDenied(
        what,
        `${operation} on the topic ${first}${others.length > 0 ? ` and ${others.length} more` : ''}`
      )
    }
    return yes
  }

  /**
   * Returns the result of `work`. If it fails or is too slow, records that `what` is missing and returns undefined. An
   * authorization error is not recorded, just as brokers silently omit from lists what the caller may not see.
   */
  async attempt<T> (what: string, work: () => Promise<T>, broker?: number): Promise<T | undefined> {
    this.context.signal.throwIfAborted()
    const { waitMs } = this.limits
    const timeout = new RingMQError('TIMEOUT', `no response within ${waitMs / 1000} s`)
    try {
      const earlier = broker === undefined ? undefined : this.#silent.get(broker)
      if (earlier !== undefined) throw earlier
      return await beforeDeadline(work(), systemClock.monotonicMs() + waitMs, timeout)
    } catch (error) {
      if (!(error instanceof RingMQError)) throw error
      const isSilent = error === timeout || error instanceof ConnectionError
      if (broker !== undefined && isSilent) this.#silent.set(broker, error)
      const source = broker === undefined ? '' : ` of broker ${broker}`
      if (!isDenial(error)) this.note(error.code, `${what}${source} are missing: ${error.message}`)
      return undefined
    }
  }

  /** Asks all live brokers at once, and joins the lists of those that respond. */
  async fromBrokers<T> (what: string, ask: (broker: BrokerInfo) => Promise<readonly T[]>): Promise<T[]> {
    const brokers = await this.context.cluster.brokers()
    const lists = brokers.map(async broker => await this.attempt(what, async () => await ask(broker), broker.id) ?? [])
    return (await Promise.all(lists)).flat()
  }

  /**
   * Returns whether an internal topic may exist. Read-only routes check this first, because many broker requests would
   * create the topic. If one of its partitions has no leader, the response will say that some `things` are missing.
   */
  async mayHave (things: string, { name }: { readonly name: string }): Promise<boolean> {
    if (!(await ownRights(this.context)).onTopic('Describe', name)) return true
    const topics = await this.context.cluster.existingTopics([name]).catch(ignoreDenial)
    if (topics?.[0]?.partitions.some(({ leader }) => leader < 0) === true) {
      this.note('COORDINATOR_NOT_AVAILABLE', `some ${things} are missing, because a part of ${name} has no leader`)
    }
    return topics?.length !== 0
  }

  /** Throws a retriable BrokerError if any data is missing, because a "not found" response could then be wrong. */
  requireComplete (): void {
    if (this.gaps.length > 0) throw new BrokerError(ErrorCode.COORDINATOR_NOT_AVAILABLE, this.gaps[0]!.detail)
  }
}

/** Returns a topic's metadata, without auto-creating the topic. @throws BrokerError  if it does not exist */
export const topicOf = async ({ cluster }: RouteContext, name: string): Promise<TopicInfo> =>
  (await cluster.topics([name]))[0]!

/** Returns the chosen partitions, or all. @throws Refusal  if the topic lacks one */
export function requirePartitions ({ name, partitions }: TopicInfo, chosen?: readonly number[]): number[] {
  const missing = chosen?.find(index => index >= partitions.length)
  if (missing === undefined) return [...new Set(chosen ?? partitions.keys())].sort((a, b) => a - b)
  const detail = `topic ${name} has partitions 0 to ${partitions.length - 1}, not ${missing}`
  throw notFound(detail, 'UNKNOWN_TOPIC_OR_PARTITION')
}

/** Returns the sum of the known values, or null if all are null or undefined. */
export const total = (parts: ReadonlyArray<number | null | undefined>): number | null =>
  parts.reduce<number | null>((sum, part) => part == null ? sum : (sum ?? 0) + part, null)

/** Returns all parts, or none if one is unknown. Their sum is then unknown too, instead of too low. */
export const allOrNone = <Part>(parts: ReadonlyArray<Part | null | undefined>): Part[] =>
  parts.includes(null) || parts.includes(undefined) ? [] : parts as Part[]

export const largest = (parts: ReadonlyArray<number | null | undefined>): number | null =>
  parts.reduce<number | null>((most, part) => part == null ? most : Math.max(most ?? part, part), null)
