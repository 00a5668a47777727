/**
 * Sends read-only requests to Apache Kafka, or to RingMQ for a comparison. Each connection negotiates its own versions,
 * because the brokers of a cluster differ during an upgrade. TLS and logins are those of the SDK's `Cluster`.
 */
import { assert } from '../../base/assert.ts'
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import type { Connection } from '../../client/cluster/connection.ts'
import type { ResponseMemory } from '../../client/cluster/response-frames.ts'
import type { Metadata } from '../../client/cluster/leader-epochs.ts'
import { isRetriable } from '../../client/deadlines.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import { sleep, untilAborted } from '../../client/timers.ts'
import { ErrorCode, errorName, isRetriable as isRetriableCode } from '../../protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { metadata } from '../../protocol/apis/metadata.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { ConnectionCache } from '../connection-cache.ts'

export const kafkaWaits = {
  /** How long a missing broker, leader or coordinator is awaited by default. */
  outageMs: 60_000,
  retryMs: 250,
  /** A wait is reported once it has lasted this long. */
  noticeMs: 5000,
  /** The least time between two reports, because a thousand partitions may wait for one broker. */
  noticeGapMs: 30_000,
  /** A connection ends when its broker has been silent for this long. Kafka tries a share coordinator for 37 s. */
  silenceMs: 45_000
}

/** Metadata is missing here, because it can create topics. {@link KafkaIo.metadata} never does. */
const readOnly = /^(describe|list)|Describe$|^(apiVersions|fetch|findCoordinator|offsetFetch|offsetForLeaderEpoch)$/
/** The version that Kafka 3.1 introduced, together with fetches by topic id. */
const metadataVersion = 12

type Offer = ResponseToRead<typeof apiVersions>

export interface KafkaIoOptions {
  readonly signal?: AbortSignal | undefined
  /** How long {@link KafkaIo.retrying} goes on after the first failure. */
  readonly waitMs?: number | undefined
  readonly onWait?: ((text: string) => void) | undefined
}

export interface RequestOptions {
  /** The first and last version that the caller can handle. The newest one that the broker serves is sent. */
  readonly versions?: readonly [number, number]
  /** Selects a separate connection, which may have its own memory for responses. */
  readonly lane?: { readonly name: string, readonly memory?: ResponseMemory }
}

/**
 * Throws unless the code is 0. {@link KafkaIo.retrying} repeats an attempt after the errors that may pass.
 * @param action  completes "cannot …", such as `list the groups`
 */
export function checkCode (errorCode: number, action: string): void {
  if (errorCode === ErrorCode.NONE) return
  const name = errorName(errorCode)
  if (isRetriableCode(errorCode)) throw new BrokerError(errorCode, name)
  if (!name.endsWith('AUTHORIZATION_FAILED')) throw new BackupError('failed', `cannot ${action}: ${name}`)
  throw new BackupError('denied', `this login may not ${action} (${name})`)
}

export class KafkaIo {
  readonly cluster: Cluster
  readonly waitMs: number
  readonly #signal: AbortSignal | undefined
  readonly #onWait: KafkaIoOptions['onWait']
  readonly #connections = new ConnectionCache()
  readonly #offers = new WeakMap<Connection, Promise<Offer>>()
  #pause: Promise<unknown> | undefined
  #hasResponded = false
  #noticedAtMs = -Infinity

  /** Its connections stay open until the cluster is closed, so use one such object for all runs. */
  constructor (cluster: Cluster, { signal, onWait, waitMs = kafkaWaits.outageMs }: KafkaIoOptions = {}) {
    this.cluster = cluster
    this.waitMs = waitMs
    this.#signal = signal
    this.#onWait = onWait
    signal?.addEventListener('abort', () => this.#connections.closeAll())
  }

  /** Asks once for the brokers and the named topics, or all topics for null. */
  async metadata (names: readonly string[] | null): Promise<Metadata> {
    if (!this.#hasResponded) {
      const offer = await this.cluster.lookups.ask(async connection => await this.#offerOf(connection))
      requireVersion(offer, metadata, [metadataVersion, metadataVersion])
    }
    const response = await this.cluster.lookups.metadata(names, false)
    // The offer does not count, because Kafka sends it even to a client that lacks the required login.
    this.#hasResponded = true
    // Until its controller has reached it, a restarted broker describes an empty cluster.
    if (response.brokers.length === 0) throw new BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, 'no broker is ready')
    return response
  }

  /** Asks once for the ids of the live brokers, and sorts them. */
  async liveNodes (): Promise<number[]> {
    return (await this.metadata([])).brokers.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  }

  /** Returns the newest version that both sides support, or undefined if there is none. */
  async versionOf (node: number | undefined, api: AnyApi): Promise<number | undefined> {
    return commonVersion(await this.#offerOf(await this.#connect(node)), api)
  }

  /**
   * Sends a request once. Call it within {@link retrying}.
   * @param node  a broker's id, or undefined for any broker
   */
  async request<A extends AnyApi> (
    node: number | undefined,
    api: A,
    request: RequestToWrite<A>,
    { versions, lane }: RequestOptions = {}
  ): Promise<ResponseToRead<A>> {
    assert(readOnly.test(api.name), 'an import only reads')
    const late = realTimers.setTimeout(
      () => this.#notice(`waiting for a response from ${node === undefined ? 'any broker' : `broker ${node}`}`),
      kafkaWaits.noticeMs
    )
    try {
      const connection = await this.#connect(node, lane)
      return await connection.request(api, requireVersion(await this.#offerOf(connection), api, versions), request)
    } finally {
      realTimers.clearTimeout(late)
    }
  }

  /**
   * Repeats an attempt while it fails in a way that may pass. Attempts that fail together are also repeated together,
   * so that they can share requests again.
   * @param action  completes "cannot …"
   * @throws BackupError  `unreachable` once `waitMs` have passed
   */
  async retrying<Result> (action: string, attempt: () => Promise<Result>): Promise<Result> {
    for (let failedAtMs: number | undefined;;) {
      this.#signal?.throwIfAborted()
      try {
        return await attempt()
      } catch (error) {
        // If no broker has ever responded, the address is probably wrong, and retries would only delay the message.
        if (!isRetriable(error) || !this.#hasResponded) throw error
        failedAtMs ??= systemClock.monotonicMs()
        const waitedMs = systemClock.monotonicMs() - failedAtMs
        const [limit, { message }] = [`${this.waitMs / 1000} s`, error as Error]
        if (waitedMs >= this.waitMs) {
          throw new BackupError('unreachable', `cannot ${action}, even after ${limit}: ${message}`, { cause: error })
        }
        if (waitedMs >= kafkaWaits.noticeMs) this.#notice(`waiting up to ${limit} (--timeout) to ${action}: ${message}`)
      }
      await (this.#pause ??= this.#awaitBrokers().finally(() => (this.#pause = undefined)))
    }
  }

  #notice (text: string): void {
    if (systemClock.monotonicMs() - this.#noticedAtMs < kafkaWaits.noticeGapMs) return
    this.#noticedAtMs = systemClock.monotonicMs()
    this.#onWait?.(text)
  }

  /** A broker may return at another address, so the list is renewed before each retry. */
  async #awaitBrokers (): Promise<void> {
    await sleep(kafkaWaits.retryMs, this.#signal)
    await untilAborted(this.metadata([]).catch(() => {}), this.#signal ?? this.cluster.closed)
  }

  async #connect (node: number | undefined, lane?: RequestOptions['lane']): Promise<Connection> {
    if (!this.#hasResponded) await this.metadata([])
    if (node === undefined) return await this.cluster.any()
    if (node < 0) throw new BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, 'it has no leader')
    const open = (): Promise<Connection> =>
      this.cluster.openTo(node, kafkaWaits.silenceMs, lane?.memory).catch((error: unknown) => {
        // The SDK's own text would advise on RingMQ's majorities.
        throw error instanceof BrokerError
          ? new BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, `broker ${node} is down; start it`)
          : error
      })
    return await this.#connections.get(`${node}/${lane?.name}`, open)
  }

  async #offerOf (connection: Connection): Promise<Offer> {
    // Every Kafka understands version 0, so even one that is too old can say so.
    if (!this.#offers.has(connection)) this.#offers.set(connection, connection.request(apiVersions, 0, ownSoftware))
    return await this.#offers.get(connection)!.catch((error: unknown) => {
      this.#offers.delete(connection)
      throw error
    })
  }
}

function commonVersion ({ apiKeys }: Offer, api: AnyApi, [first, last] = api.versions): number | undefined {
  const served = apiKeys.find(({ apiKey }) => apiKey === api.key)
  const version = Math.min(served?.maxVersion ?? -1, last, api.versions[1])
  return version >= Math.max(first, served?.minVersion ?? 0) ? version : undefined
}

function requireVersion (offer: Offer, api: AnyApi, versions?: readonly [number, number]): number {
  const version = commonVersion(offer, api, versions)
  if (version !== undefined) return version
  throw new BackupError(
    'rejected',
    `the broker serves no usable version of the request "${api.name}"; Kafka 3.1 or later is needed`
  )
}
