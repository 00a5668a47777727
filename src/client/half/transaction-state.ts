/** The types for a transaction's outcome, and for the message that `checkLocalTransaction` receives. */

/** The outcome of a local transaction. */
export const TransactionState = {
  Commit: 'commit',
  Rollback: 'rollback',
  /** The transaction may still be running, or its outcome cannot be determined now. The broker checks again later. */
  Unknown: 'unknown'
} as const
export type TransactionState = typeof TransactionState[keyof typeof TransactionState]

export type Decision = 'commit' | 'rollback'

/** The message passed to `checkLocalTransaction`. Its producer has not committed it or rolled it back in time. */
export interface CheckedMessage {
  readonly topic: string
  readonly partition: number
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: Readonly<Record<string, Uint8Array | null>>
  /** All values of the headers that are repeated, if there are any; `headers` has the last of each. */
  readonly repeatedHeaders?: Readonly<Record<string, ReadonlyArray<Uint8Array | null>>>
  /** How many times the broker has asked for the outcome of this message's transaction, including this time. */
  readonly checks: number
}
