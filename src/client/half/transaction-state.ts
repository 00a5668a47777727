/** The states of a half message's transaction, and the message that a check asks about. */

/** What became of a transaction. */
export const TransactionState = {
  Commit: 'commit',
  Rollback: 'rollback',
  /** It may still be running, or nobody can say now: the group is asked later. */
  Unknown: 'unknown'
} as const
export type TransactionState = typeof TransactionState[keyof typeof TransactionState]

export type Decision = 'commit' | 'rollback'

/** A half message whose decision is late, as the producers of its group get it to say what became of its transaction. */
export interface CheckedMessage {
  readonly topic: string
  readonly partition: number
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: Readonly<Record<string, Uint8Array | null>>
  /** All values of the headers that are repeated, if there are any; `headers` has the last of each. */
  readonly repeatedHeaders?: Readonly<Record<string, ReadonlyArray<Uint8Array | null>>>
  /** How often the group was asked, this time included. */
  readonly checks: number
}
