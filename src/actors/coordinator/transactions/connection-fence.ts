/**
 * Recognizes requests that the network has delayed. In Kafka's older protocol, a request does not say which of its
 * producer's transactions it is for, so a delayed one seems to belong to the next transaction. Clients retry over a new
 * connection, so the only sign of a delayed request is that it arrives on an older one.
 *
 * An older connection may still be in use, though. Apache Flink shares transactional ids among a pool of producers: one
 * writes, another commits, and then the first commits again. A request on an older connection is therefore rejected
 * only if it could do harm.
 */
import { assert } from '../../../base/assert.ts'
import type { EndTransaction, InitProducer, JoinTransaction } from './messages.ts'
import type { TransactionMetadata } from './transaction-table.ts'

export type ProducerRequest = InitProducer | JoinTransaction | EndTransaction

interface Seen {
  /** When the producer's newest connection was opened. It is reset when the producer gets a new epoch (version). */
  connection: number
  /** True if the producer has certainly not committed or aborted a transaction since it got its current epoch. */
  isFirstTransaction: boolean
}

export class ConnectionFence {
  /** Each producer's newest connection, by transactional id. It covers only ids that are in the transaction table. */
  readonly #seen = new Map<string, Seen>()
  readonly #inheritedAtMs: number

  /** @param inheritedAtMs connections older than this may carry requests that the previous coordinator has served */
  constructor (inheritedAtMs: number) {
    this.#inheritedAtMs = inheritedAtMs
  }

  /** Returns false if the request may be stale and could do harm. It also tracks the producer's newest connection. */
  admit (request: ProducerRequest, { id, phase }: TransactionMetadata): boolean {
    // Connection 0 means that a partition sent the request. Partitions detect delayed batches themselves.
    if (request.connection === 0) return true
    const seen = this.#seen.get(id) ?? { connection: this.#inheritedAtMs, isFirstTransaction: false }
    this.#seen.set(id, seen)
    if (request.connection >= seen.connection) seen.connection = request.connection
    else if (couldHarm(request, phase === 'open', seen)) return false
    if (request.kind === 'end-transaction') seen.isFirstTransaction = false
    return true
  }

  /** Called when a request has raised the producer's epoch (version). Requests on older connections are now stale. */
  beginEpoch ({ transactionalId, connection }: ProducerRequest): void {
    // `connection` is 0 when an operator aborts the transaction. In that case, keep the producer's known connection.
    if (connection !== 0) this.#seen.set(transactionalId, { connection, isFirstTransaction: true })
  }

  forget (transactionalId: string): void {
    this.#seen.delete(transactionalId)
  }

  checkInvariants (byId: ReadonlyMap<string, TransactionMetadata>): void {
    assert(this.#seen.keys().every(id => byId.has(id)), 'connections are tracked only for the ids in the table')
  }
}

/** Whether a delayed request of this kind could affect the wrong transaction, or lock out the producer that sent it. */
function couldHarm (request: ProducerRequest, isOpen: boolean, { isFirstTransaction }: Seen): boolean {
  switch (request.kind) {
    case 'join-transaction':
      return true
    case 'init-producer':
      return isOpen || request.isConnectionLive !== true
    case 'end-transaction':
      return isOpen && !request.raisesEpoch && !(request.isCommit && isFirstTransaction)
  }
}
