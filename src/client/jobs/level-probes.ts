/**
 * Asks a broker which features the cluster supports, before the first request that uses job results, flows or limits.
 * An older broker would close the connection on such a request, leaving the outcome of other puts in flight unknown.
 * Every put asks once for each connection, because it may be repeated only if the broker heeds its retry token.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { levelFeature, type Need } from '../../protocol/domain/versions.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { needProblem } from '../../protocol/needs.ts'
import type { Connection } from '../cluster/connection.ts'
import { BrokerError } from '../errors/broker-error.ts'

export interface BrokerSupport {
  /** The cluster's feature level. */
  readonly level: number
  /** The size of the largest request, or 0 if the broker does not tell. */
  readonly requestBytesMax: number
}

export class LevelProbes {
  readonly #support = new WeakMap<Connection, BrokerSupport>()
  readonly #inFlight = new WeakMap<Connection, Promise<void>>()

  of (connection: Connection): BrokerSupport | undefined {
    return this.#support.get(connection)
  }

  inFlight (connection: Connection): Promise<void> | undefined {
    return this.#inFlight.get(connection)
  }

  /** Fetches the cluster's feature level if the cached one is too low, because the cluster may have been upgraded. */
  start (connection: Connection, level: number): Promise<void> | undefined {
    if ((this.of(connection)?.level ?? -1) >= level) return undefined
    const probe = this.#inFlight.get(connection) ??
      this.#probe(connection).finally(() => this.#inFlight.delete(connection))
    this.#inFlight.set(connection, probe)
    return probe
  }

  /** Throws UNSUPPORTED_VERSION if the feature level that this connection's broker reported is too low. */
  check (connection: Connection, need: Need | undefined): void {
    const problem = needProblem(need, this.of(connection)?.level ?? 0)
    if (problem !== undefined) throw new BrokerError(ErrorCode.UNSUPPORTED_VERSION, problem)
  }

  async #probe (connection: Connection): Promise<void> {
    const { finalizedFeatures, requestBytesMax } = await connection.request(apiVersions, 3, ownSoftware)
    const level = finalizedFeatures.find(({ name }) => name === levelFeature)?.maxVersionLevel ?? 0
    this.#support.set(connection, { level, requestBytesMax })
  }
}
