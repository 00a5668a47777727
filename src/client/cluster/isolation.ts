/**
 * Which transactional messages a consumer sees. `read-committed` returns only committed messages, and stops at the
 * first message of a transaction that is still open. `read-uncommitted` also returns messages of open and aborted
 * transactions.
 */
export type Isolation = 'read-committed' | 'read-uncommitted'

/** The isolation levels as encoded in requests. */
export const isolationLevels = { 'read-uncommitted': 0, 'read-committed': 1 } as const satisfies Record<
  Isolation,
  number
>
