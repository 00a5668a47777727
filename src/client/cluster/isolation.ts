/** Of what producers sent in transactions, `read-committed` gives what is committed, up to the first message of one that is still open. */
export type Isolation = 'read-committed' | 'read-uncommitted'

/** Of requests. */
export const isolationLevels = { 'read-uncommitted': 0, 'read-committed': 1 } as const satisfies Record<
  Isolation,
  number
>
