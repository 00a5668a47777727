/**
 * Recognizes requests that the network has delayed. A producer of the older protocol keeps its epoch, so a delayed
 * request looks like one of its next transaction. Clients retry over a new connection, so only the age of its
 * connection gives such a request away.
 *
 * An older connection need not be abandoned, though. Flink passes transactional ids around a pool of producers, commits
 * through another producer than the one that wrote, and then commits again through the writer. A request on an older
 * connection is therefore rejected only if it could do harm.
 */
import type { EndTransaction, InitProducer, JoinTransaction } from './messages.ts'
import type { TransactionRow } from './transaction-table.ts'

export type ProducerRequest = InitProducer | JoinTransaction | EndTransaction

interface Seen {
  /** The newest connection that has been used with the present epoch, as the time when it was opened. */
  connection: number
  /** Whether it is certain that no request to end a transaction has been served in the present epoch. */
  isFirstTransaction: boolean
}

export class ConnectionFence {
  /** Has at most one entry for each row of the table, by transactional id. */
  readonly #seen = new Map<string, Seen>()
  readonly #inheritedAtMs: number

  /** @param inheritedAtMs  connections from before this time count as older ones until their producer is heard from */
  constructor (inheritedAtMs: number) {
    this.#inheritedAtMs = inheritedAtMs
  }

  /** Returns whether the request may be served, and if so, notes its connection. */
  admit (request: ProducerRequest, { id, phase }: TransactionRow): boolean {
    // Partitions ask without a connection.
    if (request.connection === 0) return true
    const seen = this.#seen.get(id) ?? { connection: this.#inheritedAtMs, isFirstTransaction: false }
    this.#seen.set(id, seen)
    if (request.connection >= seen.connection) seen.connection = request.connection
    else if (couldHarm(request, phase === 'open', seen)) return false
    if (request.kind === 'end-transaction') seen.isFirstTransaction = false
    return true
  }

  /** Notes that the request has led to a new epoch, which fences the requests of all connections seen so far. */
  beginEpoch ({ transactionalId, connection }: ProducerRequest): void {
    // An operator's abort has no connection, and says nothing about those of the producer.
    if (connection !== 0) this.#seen.set(transactionalId, { connection, isFirstTransaction: true })
  }

  forget (transactionalId: string): void {
    this.#seen.delete(transactionalId)
  }
}

/** Returns whether the request, if it is a delayed one, could affect the wrong transaction or fence its own sender. */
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
