/** Sends requests to the coordinator of a group or a transactional id. The coordinator may change at any time. */
import { systemClock } from '../../base/clock.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { findCoordinator } from '../../protocol/apis/find-coordinator.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import type { BrokerInfo, Cluster } from './cluster.ts'
import type { Connection } from './connection.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { retrying } from '../deadlines.ts'
import { shown } from '../errors/error.ts'

/** The key types of FindCoordinator. */
const keyTypes = { group: 0, transaction: 1 } as const
const keyNames = { group: 'group', transaction: 'transactional id' } as const
/** The rights that members of a group and transactional producers need. */
const usualRights = { group: 'Read', transaction: 'Write' } as const

/**
 * Looks up the coordinator once, without retries.
 * @param right the ACL operation that the caller needs, which the error message names if access is denied
 * @param isAgain whether the result of an earlier lookup was of no use, so that another broker is asked
 */
export async function coordinatorOf (
  cluster: Cluster,
  kind: keyof typeof keyTypes,
  key: string,
  right: string = usualRights[kind],
  isAgain = false
): Promise<BrokerInfo> {
  // This finds a broker that is up to date, and the address of a coordinator that has joined lately.
  await cluster.brokers()
  const request = { keyType: keyTypes[kind], coordinatorKeys: [key] }
  const { coordinators: [found] } = await cluster.lookups.ask(
    connection => connection.request(findCoordinator, 4, request),
    isAgain
  )
  if (found === undefined) throw new BrokerError(ErrorCode.UNKNOWN_SERVER_ERROR, 'the response is empty')
  if (found.errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE) {
    const reason = found.errorMessage === null ? '' : `: ${found.errorMessage}`
    throw new BrokerError(found.errorCode, `the ${keyNames[kind]} ${shown(key)} has no coordinator${reason}`)
  }
  check(found.errorCode, found.errorMessage, {
    group: [right, key],
    transactionalId: [right, key],
    user: cluster.username
  })
  return { id: found.nodeId, host: found.host, port: found.port }
}

export class Coordinator {
  readonly #cluster: Cluster
  readonly #kind: keyof typeof keyTypes
  readonly #key: string
  readonly #right: string | undefined
  /** The cached result of the last lookup. */
  #known: Promise<BrokerInfo> | undefined
  #knownSinceMs = 0
  /** The number of lookups since the last request that succeeded. */
  #lookups = 0

  /** @param right  the ACL operation that the caller needs, for error messages; see {@link coordinatorOf} */
  constructor (cluster: Cluster, kind: keyof typeof keyTypes, key: string, right?: string) {
    this.#cluster = cluster
    this.#kind = kind
    this.#key = key
    this.#right = right
  }

  /**
   * Sends a request to the coordinator. If the coordinator has moved or is unreachable, the request is retried at the
   * current one until the timeout, so it must be idempotent.
   * @param request  must throw if the response has an error code
   */
  async request<T> (
    request: (connection: Connection, coordinator: BrokerInfo) => Promise<T>,
    timeoutMs = this.#cluster.timeoutMs
  ): Promise<T> {
    return await retrying(timeoutMs, async inTime => {
      if (this.#cluster.hasTimedOutSince(this.#knownSinceMs)) this.#known = undefined
      const known = this.#known ??= this.#find()
      let coordinator: BrokerInfo | undefined
      try {
        coordinator = await inTime(known)
        const connection = await inTime(this.#cluster.to(coordinator.id))
        const result = await inTime(request(connection, coordinator))
        this.#lookups = 0
        return result
      } catch (error) {
        // Forget the coordinator if it has moved or is unreachable. Also forget a failed lookup, which may succeed
        // later.
        if (this.#known === known && (coordinator === undefined || isMove(error))) this.#known = undefined
        throw error
      }
    }, error => error instanceof ConnectionError || (error instanceof BrokerError && error.canRetry))
  }

  async #find (): Promise<BrokerInfo> {
    this.#knownSinceMs = systemClock.monotonicMs()
    return await coordinatorOf(this.#cluster, this.#kind, this.#key, this.#right, this.#lookups++ > 0)
  }
}

const moves: ReadonlySet<string> = new Set(['NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE', 'LEADER_NOT_AVAILABLE'])
const isMove = (error: unknown): boolean => !(error instanceof BrokerError) || moves.has(error.code)
