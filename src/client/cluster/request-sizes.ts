/**
 * Learns how large a request with several batches may be. A broker tells its limit only to clients with a right on the
 * cluster, and closes the connection at a larger request. So the client suspects a size if a connection has ended
 * without a response to any request that large.
 */
import { systemClock } from '../../base/clock.ts'
import type { Connection } from './connection.ts'

/** Larger requests are not faster. */
const defaultBytesMax = 1_000_000
/** A lowered limit expires, because the connection may have ended for another reason. */
const loweredMs = 600_000

export class RequestSizes {
  /** For each connection, the largest request that was sent and the largest that got a response. */
  readonly #largest = new Map<Connection, { sent: number, confirmed: number }>()
  #loweredBytes = defaultBytesMax
  #loweredUntilMs = 0

  /** Returns the limit for the next request on a connection. The brokers of a cluster are assumed to have the same. */
  bytesMax (connection: Connection): number {
    if (!this.#largest.has(connection)) this.#learnFromClosed()
    return systemClock.monotonicMs() < this.#loweredUntilMs ? this.#loweredBytes : defaultBytesMax
  }

  /** Notes a request. @returns a function to call when its response has arrived */
  attempt (connection: Connection, bytes: number): () => void {
    const largest = this.#largest.get(connection) ?? { sent: 0, confirmed: 0 }
    this.#largest.set(connection, largest)
    largest.sent = Math.max(largest.sent, bytes)
    return () => {
      largest.confirmed = Math.max(largest.confirmed, bytes)
    }
  }

  #learnFromClosed (): void {
    for (const [connection, { sent, confirmed }] of this.#largest) {
      if (connection.isOpen) continue
      this.#largest.delete(connection)
      if (sent === confirmed) continue
      this.#loweredBytes = Math.max(confirmed, sent / 2)
      this.#loweredUntilMs = systemClock.monotonicMs() + loweredMs
    }
  }
}
