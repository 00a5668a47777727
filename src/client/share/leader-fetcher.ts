/**
 * Acquires messages from one leader for the consumer's free permits.
 *
 * A fetch that waits must not keep permits, or an idle leader would starve the busy ones. So there are two kinds:
 *
 * - After a response with messages, the next fetch keeps its permits, and the leader responds at once.
 * - After an empty response, the next fetch waits at the leader and keeps no permits. Its messages may then find all
 *   permits taken, in which case the consumer gives them back (see `share-work.ts`).
 */
import { systemClock } from '../../base/clock.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import { shareFetch } from '../../protocol/apis/share-fetch.ts'
import { ShareSessionEpoch } from '../../protocol/group-fields.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { defaultRetries } from '../consumer/consumer-options.ts'
import { FailurePolicy } from '../consumer/failure-policy.ts'
import { isRetriable } from '../deadlines.ts'
import { BrokerError, check, topicError } from '../errors/broker-error.ts'
import { lossError } from '../reader/partition-fetcher.ts'
import { sleep, startTimer, untilAborted } from '../timers.ts'
import type { Lease } from './acknowledger.ts'
import type { LockHolders } from './lock-holders.ts'
import type { RetryAllowance } from './retry-allowance.ts'
import type { MemberName } from './share-member.ts'
import { byTopicId, type SharePartition, type SharePartitions } from './share-partitions.ts'
import type { Permits } from './permits.ts'

type Response = ResponseToRead<typeof shareFetch>
export type Acquired = Response['topics'][number]['partitions'][number]

export interface FetcherOptions {
  readonly cluster: Cluster
  readonly holders: LockHolders
  readonly partitions: SharePartitions
  readonly permits: Permits
  readonly retries: RetryAllowance
  readonly stop: AbortSignal
  readonly onAcquired: (partition: SharePartition, acquired: Acquired, lease: Lease) => void
  readonly onError: (error: unknown) => void
}

/** How long a fetch waits for messages. A stopping consumer awaits the response, to give back what it has acquired. */
const waitMs = 500
/** A leader that responds to waiting fetches at once, and without messages, is asked at most this often. */
const emptyMsMin = 20
/** A leader that has not responded after this time may be frozen, so others get its permits and its retries. */
const reservedMsMax = 1000
const recordsMax = 10_000
const epochMax = 2 ** 31 - 1

export class LeaderFetcher {
  readonly #node: number
  readonly #options: FetcherOptions
  #connection: Connection | undefined
  /** The partitions in the connection's share session. */
  #session: readonly SharePartition[] = []
  #sessionHolder: MemberName | undefined
  #epoch = 0
  #isIdle = false
  #hasRetries = false

  constructor (node: number, options: FetcherOptions) {
    this.#node = node
    this.#options = options
  }

  /** Fetches until the consumer stops, or the broker leads none of its partitions. */
  async run (): Promise<void> {
    const { partitions, stop, onError } = this.#options
    const failures = new FailurePolicy({ retries: defaultRetries, onError })
    while (!stop.aborted && this.#led().length > 0) {
      try {
        await this.#takeTurn()
        failures.succeeded()
      } catch (error) {
        this.disconnect()
        if (stop.aborted) return
        if (isRetriable(error)) partitions.suspend(this.#led(), error)
        else await failures.after(error, stop)
      }
    }
    this.disconnect()
  }

  /** Cancels a fetch that waits. */
  disconnect (): void {
    this.#connection?.close()
    this.#options.retries.dequeue(this.#node)
  }

  #led (): SharePartition[] {
    return this.#options.partitions.assigned.filter(({ leader }) => leader === this.#node)
  }

  async #takeTurn (): Promise<void> {
    const { cluster, permits, retries, stop } = this.#options
    if (this.#connection?.isOpen !== true) {
      this.#session = []
      retries.dequeue(this.#node)
      this.#connection = await untilAborted(cluster.openTo(this.#node, cluster.responseTimeoutMs + waitMs), stop)
    }
    const count = await untilAborted(permits.reserve(), stop)
    if (count === undefined) return
    let reserved = count
    const release = (): void => {
      permits.release(reserved)
      reserved = 0
    }
    if (this.#isIdle) release()
    const cancel = startTimer(reservedMsMax, () => {
      release()
      retries.dequeue(this.#node)
    })
    const pauseMs = await this.#fetch(Math.min(count, recordsMax)).finally(() => {
      cancel()
      release()
    })
    if (pauseMs > reservedMsMax) retries.dequeue(this.#node)
    if (pauseMs > 0) await sleep(pauseMs, stop)
  }

  /** @returns how long to pause. A throttled fetch would otherwise wait in the connection, and keep its permits. */
  async #fetch (maxRecords: number): Promise<number> {
    const led = this.#led()
    if (led.length === 0) return 0
    const { holders: { current: holder }, retries } = this.#options
    const isOpen = holder === this.#sessionHolder && led.length === this.#session.length &&
      led.every((each, i) => each === this.#session[i])
    this.#session = led
    this.#sessionHolder = holder
    this.#epoch = isOpen ? this.#epoch % epochMax + 1 : ShareSessionEpoch.open
    const [waits, sentAtMs, sentAtWallMs] = [this.#isIdle, systemClock.monotonicMs(), systemClock.wallMs()]
    const maxRetries = Math.min(retries.offer(this.#node), maxRecords)
    const maxWaitMs = !waits ? 0 : this.#hasRetries && maxRetries === 0 ? retries.waitMs : waitMs
    for (const partition of led) partition.unansweredFetches++
    const response = await this.#connection!.request(shareFetch, 2, {
      ...holder,
      shareSessionEpoch: this.#epoch,
      maxWaitMs,
      maxRecords,
      maxRetries,
      handlers: Math.min(retries.handlers, recordsMax),
      acknowledgesElsewhere: true,
      topics: isOpen ? [] : byTopicId(led)
    })
    for (const partition of led) partition.unansweredFetches--
    this.#hasRetries = response.hasRetries
    if (maxRetries > 0 || !response.hasRetries) retries.dequeue(this.#node)
    if (response.hasRetries) retries.enqueue(this.#node)
    this.#receive(response, { holder, sentAtMs, sentAtWallMs, lockMs: response.acquisitionLockTimeoutMs })
    for (const partition of led) if (partition.leader === this.#node) partition.failingSinceMs = Infinity
    const restMs = waits && this.#isIdle ? sentAtMs + Math.min(emptyMsMin, maxWaitMs) - systemClock.monotonicMs() : 0
    return Math.max(response.throttleTimeMs, restMs)
  }

  #receive (response: Response, lease: Lease): void {
    const { cluster: { username: user }, partitions, onAcquired } = this.#options
    check(response.errorCode, response.errorMessage, { group: ['Read', lease.holder.groupId], user })
    let refusal: Error | undefined
    this.#isIdle = true
    for (const topic of response.topics) {
      for (const result of topic.partitions) {
        const partition = partitions.get(topic.topicId, result.index)
        if (partition === undefined) continue
        if (result.lostCount > 0) this.#options.onError(lossError(partition, result.lostCount))
        if (result.unreadableOffset >= 0) this.#options.onError(damageError(partition, result.unreadableOffset))
        if (result.errorCode !== ErrorCode.NONE) {
          const error = topicError(partition.topic, result.errorCode, result.errorMessage, 'Read', user)
          if (error.canRetry) partitions.suspend([partition], error)
          else refusal = error
        } else if (result.acquiredRecords.length > 0) {
          this.#isIdle = false
          onAcquired(partition, result, lease)
        }
      }
    }
    if (refusal !== undefined) throw refusal
  }
}

function damageError ({ topic, partition }: SharePartition, offset: number): BrokerError {
  const message = `partition ${partition} of ${topic} has a corrupt or unreadable batch at offset ${offset}, ` +
    "at which the group waits; see the leader's log"
  return new BrokerError(ErrorCode.CORRUPT_MESSAGE, message, false)
}
