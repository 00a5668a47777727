/**
 * Recognizes requests that the network has delayed. In Kafka's older protocol, a producer keeps its epoch across
 * transactions, so a delayed request seems to belong to the next transaction. Clients retry over a new connection, so
 * the only sign of a delayed request is that it arrives on an older one.
 *
 * An older connection need not be abandoned, though. Flink passes transactional ids around a pool of producers, commits
 * through another producer than the one that wrote, and then commits again through the writer. A request on an older
 * connection is therefore rejected only if it could do harm.
 */
import type { EndTransaction, InitProducer, JoinTransaction } from './messages.ts'
import type { TransactionRow } from './transaction-table.ts'

export type ProducerRequest = InitProducer | JoinTransaction | EndTransaction

interface Seen {
  /** The opening time of the newest connection that the producer has used in its present epoch. */
  connection: number
  /** Whether it is certain that no request to end a transaction has been served in the present epoch. */
  isFirstTransaction: boolean
}

export class ConnectionFence {
  /** The producers' newest connections, by transactional id. Only ids in the transaction table have an entry. */
  readonly #seen = new Map<string, Seen>()
  readonly #inheritedAtMs: number

  /** @param inheritedAtMs until a producer is heard from, its connections from before this time count as outdated */
  constructor (inheritedAtMs: number) {
    this.#inheritedAtMs = inheritedAtMs
  }

  /** Returns whether the request may be served, and if so, notes its connection. */
  admit (request: ProducerRequest, { id, phase }: TransactionRow): boolean {
    // The request comes from a partition, not over a client connection. Partitions detect delayed batches themselves.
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
    // An abort by an operator carries connection 0, which must not replace the producer's newest connection.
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
