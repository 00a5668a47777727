/**
 * Tracks each broker's maximum request size. A broker closes the connection if a request is larger, which also loses
 * the requests behind it, so the client asks for the limit instead of risking that.
 *
 * | event | what happens |
 * |---|---|
 * | brokers differ, or one restarts with another limit | each connection asks for itself |
 * | the response is still on its way, or names no limit | the lowest limit that a broker can have applies |
 * | the question fails | the next large request asks again |
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { Connection } from './connection.ts'

/** The lowest valid `max_request_bytes`. */
const lowestLimit = 1024
/** The size of a request header without its client id. */
const headerBytes = 11

interface Limit {
  /** It is 0 if the broker names no limit, and undefined until the broker has responded. */
  bytes: number | undefined
  asked: Promise<void> | undefined
  readonly headerBytes: number
}

export class RequestSizes {
  readonly #limits = new WeakMap<Connection, Limit>()

  /** Whether the broker is known to accept a request body of this size. If not, its limit is fetched for later. */
  accepts (connection: Connection, bodyBytes: number): boolean {
    const limit = this.#limitOf(connection)
    if (limit.headerBytes + bodyBytes <= (limit.bytes || lowestLimit)) return true
    this.learn(connection)
    return false
  }

  /** Whether {@link refusal} needs the broker's response to judge a request body of this size. */
  isUncertain (connection: Connection, bodyBytes: number): boolean {
    return bodyBytes > lowestLimit && this.#limitOf(connection).bytes === undefined
  }

  /** Returns an error if the broker is known to close the connection at a request body of this size. */
  refusal (connection: Connection, bodyBytes: number): BrokerError | undefined {
    const { bytes = 0, headerBytes } = this.#limitOf(connection)
    if (bytes === 0 || headerBytes + bodyBytes <= bytes) return undefined
    return new BrokerError(
      ErrorCode.MESSAGE_TOO_LARGE,
      `the request needs ${headerBytes + bodyBytes} bytes, but the broker's max_request_bytes is ${bytes}; ` +
        'send less at once, or raise that setting'
    )
  }

  /** Asks the broker for its maximum request size, once for each connection. It never rejects. */
  learn (connection: Connection): Promise<void> {
    const limit = this.#limitOf(connection)
    limit.asked ??= connection.request(apiVersions, 3, ownSoftware).then(({ requestBytesMax }) => {
      limit.bytes = requestBytesMax
    }, () => {
      limit.asked = undefined
    })
    return limit.asked
  }

  #limitOf (connection: Connection): Limit {
    let limit = this.#limits.get(connection)
    if (limit === undefined) {
      limit = {
        bytes: undefined,
        asked: undefined,
        headerBytes: headerBytes + Buffer.byteLength(connection.clientId)
      }
      this.#limits.set(connection, limit)
    }
    return limit
  }
}
