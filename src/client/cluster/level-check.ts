/**
 * Refuses a cluster whose feature level is too low, so that the rest of the SDK can rely on every feature. The question
 * goes out together with the client's lookups, until one response has settled it. A level never falls.
 *
 * | the broker | what the client does |
 * |---|---|
 * | is not RingMQ, or its cluster has reached the level | it never asks again |
 * | reports a lower level, as a new cluster of 0.7.0 does at first | it waits for the level until its timeout |
 * | has no metadata yet, but supports the level | it goes on, and asks again with the next lookup |
 * | supports no lower level, so that one in its metadata is outdated | the same |
 */
import { formatAddress } from '../../base/address.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { featureRange, levelFeature } from '../../protocol/domain/versions.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { retrying } from '../deadlines.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { Connection } from './connection.ts'

const isTooLow = (error: unknown): boolean => error instanceof BrokerError && error.code === 'UNSUPPORTED_VERSION'

export class LevelCheck {
  #isSettled = false
  readonly #inFlight = new Map<Connection, Promise<void>>()

  /** @throws BrokerError  UNSUPPORTED_VERSION if the level is still too low after `timeoutMs` */
  async run (connection: Connection, timeoutMs: number): Promise<void> {
    if (this.#isSettled) return
    if (!this.#inFlight.has(connection)) {
      const check = retrying(timeoutMs, inTime => inTime(this.#ask(connection)), isTooLow)
      this.#inFlight.set(connection, check.finally(() => this.#inFlight.delete(connection)))
    }
    await this.#inFlight.get(connection)
  }

  async #ask (connection: Connection): Promise<void> {
    const { supportedFeatures, finalizedFeatures } = await connection.request(apiVersions, 3, ownSoftware)
    const supported = supportedFeatures.find(({ name }) => name === levelFeature)
    const level = finalizedFeatures.find(({ name }) => name === levelFeature)?.maxVersionLevel
    const floor = featureRange.min
    if (supported === undefined || (level ?? 0) >= floor) this.#isSettled = true
    else if (supported.minVersion < floor && (level ?? supported.maxVersion) < floor) {
      throw new BrokerError(
        ErrorCode.UNSUPPORTED_VERSION,
        `this client needs feature level ${floor}, but ${formatAddress(connection.address)} ` +
          (supported.maxVersion < floor
            ? `supports only ${supported.maxVersion}: upgrade the brokers to 0.7.0 or later first`
            : `works at ${level}: upgrade all brokers to 0.7.0 or later first, and start those that are down`)
      )
    }
  }
}
