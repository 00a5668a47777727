/** Asks the broker that coordinates a group or a transactional id. It may change at any time. */
import { ErrorCode } from '../../base/domain/error-code.ts'
import { findCoordinator } from '../../protocol/apis/find-coordinator.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import type { BrokerInfo, Cluster } from './cluster.ts'
import type { Connection } from './connection.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { retrying } from '../deadlines.ts'
import { shown } from '../errors/error.ts'

/** Of FindCoordinator. */
const keyTypes = { group: 0, transaction: 1 } as const
const keyNames = { group: 'group', transaction: 'transactional id' } as const

/** Finds the coordinator; once, without trying again. */
export async function coordinatorOf (cluster: Cluster, kind: keyof typeof keyTypes, key: string): Promise<BrokerInfo> {
  const [found] =
    (await (await cluster.any()).request(findCoordinator, 4, { keyType: keyTypes[kind], coordinatorKeys: [key] }))
      .coordinators
  if (found === undefined) throw new BrokerError(ErrorCode.UNKNOWN_SERVER_ERROR, 'the answer is empty')
  if (found.errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE) {
    const reason = found.errorMessage === null ? '' : `: ${found.errorMessage}`
    throw new BrokerError(found.errorCode, `the ${keyNames[kind]} ${shown(key)} has no coordinator${reason}`)
  }
  check(found.errorCode, found.errorMessage)
  return { id: found.nodeId, host: found.host, port: found.port }
}

export class Coordinator {
  readonly #cluster: Cluster
  readonly #kind: keyof typeof keyTypes
  readonly #key: string
  /** As last heard. */
  #known: Promise<BrokerInfo> | undefined

  constructor (cluster: Cluster, kind: keyof typeof keyTypes, key: string) {
    this.#cluster = cluster
    this.#kind = kind
    this.#key = key
  }

  /**
   * Asks the coordinator; if it has moved or cannot be reached, whoever coordinates then, within the timeout. What is asked must bear to be done twice.
   * @param request  throws for an error in the answer
   */
  async request<T> (
    request: (connection: Connection, coordinator: BrokerInfo) => Promise<T>,
    timeoutMs = this.#cluster.timeoutMs
  ): Promise<T> {
    return await retrying(timeoutMs, async inTime => {
      const known = this.#known ??= this.#find()
      let coordinator: BrokerInfo | undefined
      try {
        coordinator = await inTime(known)
        const connection = await inTime(this.#cluster.to(coordinator.id))
        return await inTime(request(connection, coordinator))
      } catch (error) {
        // A search that was refused is not remembered either: the cluster may have such coordinators later.
        if (this.#known === known && (coordinator === undefined || isMove(error))) this.#known = undefined
        throw error
      }
    }, error => error instanceof ConnectionError || (error instanceof BrokerError && error.canRetry))
  }

  async #find (): Promise<BrokerInfo> {
    const coordinator = await coordinatorOf(this.#cluster, this.#kind, this.#key)
    await this.#cluster.brokers() // it may have joined since these were asked for
    return coordinator
  }
}

const moves: ReadonlySet<string> = new Set(['NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE', 'LEADER_NOT_AVAILABLE'])
const isMove = (error: unknown): boolean => !(error instanceof BrokerError) || moves.has(error.code)
