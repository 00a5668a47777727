/**
 * Asks a broker which features the cluster supports, before the first request that uses job results, flows or limits.
 * An older broker would close the connection on such a request, leaving the outcome of other puts in flight unknown.
 */
import { ErrorCode } from '../../domain/error-code.ts'
import { levelFeature, schedulesLevel } from '../../base/versions.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { controlLevelProblem, jobLevelProblem } from '../../protocol/jobs.ts'
import type { Connection } from '../cluster/connection.ts'
import { BrokerError } from '../errors/broker-error.ts'

export class LevelProbes {
  readonly #levels = new WeakMap<Connection, number>()
  readonly #inFlight = new WeakMap<Connection, Promise<void>>()

  inFlight (connection: Connection): Promise<void> | undefined {
    return this.#inFlight.get(connection)
  }

  /** Fetches the cluster's feature level if the cached one is too low, because the cluster may have been upgraded. */
  start (connection: Connection, level: number): Promise<void> | undefined {
    if ((this.#levels.get(connection) ?? 0) >= level) return undefined
    const probe = this.#inFlight.get(connection) ??
      this.#probe(connection).finally(() => this.#inFlight.delete(connection))
    this.#inFlight.set(connection, probe)
    return probe
  }

  /** Throws UNSUPPORTED_VERSION if the feature level that this connection's broker reported is below `level`. */
  check (connection: Connection, level: number): void {
    const problem = (level > schedulesLevel ? controlLevelProblem : jobLevelProblem)(this.#levels.get(connection) ?? 0)
    if (problem !== undefined) throw new BrokerError(ErrorCode.UNSUPPORTED_VERSION, problem)
  }

  async #probe (connection: Connection): Promise<void> {
    const { finalizedFeatures } = await connection.request(apiVersions, 3, ownSoftware)
    this.#levels.set(connection, finalizedFeatures.find(({ name }) => name === levelFeature)?.maxVersionLevel ?? 0)
  }
}
