/** A coordinator's limits on the duration, number and size of transactions and transactional ids. */
import { epochMax } from './identities.ts'

export interface TransactionConfig {
  /** The maximum transaction timeout that a producer may request, `transaction.max_timeout_ms`. */
  readonly timeoutMsMax: number
  /** A transactional id that is unused for this long is removed. */
  readonly expirationMs: number
  readonly idsMax: number
  readonly idLengthMax: number
  /** The maximum number of partitions in one transaction. */
  readonly participantsMax: number
  /** The maximum estimated memory for all transactional ids and their partition lists; see `TransactionTable.bytes`. */
  readonly bytesMax: number
  /**
   * The maximum number of queued requests. A request is queued while an earlier one with the same transactional id is
   * in progress, or while that id's last commit or abort is still being written to its partitions.
   */
  readonly waitingMax: number
  /** The highest producer epoch that a client gets. After it, the client needs a new producer id. */
  readonly epochMax: number
}

export const transactionConfigDefaults: TransactionConfig = {
  timeoutMsMax: 60 * 60_000,
  expirationMs: 7 * 24 * 60 * 60_000,
  idsMax: 20_000,
  idLengthMax: 1024,
  participantsMax: 50_000,
  bytesMax: 8 * 1024 * 1024,
  waitingMax: 10_000,
  epochMax
}
