/** What clients and leaders agree on when an operator skips or retries a share group's record. */

/**
 * Holding locks the record while its dead letter is written. Cancelling undoes that. Retrying is no part of a skip, and
 * only ends waits.
 */
export const skipSteps = ['hold', 'finish', 'cancel', 'retry'] as const
export type SkipStep = typeof skipSteps[number]

/** Why a step has changed nothing. `busy` means that another skip holds the record. */
export type SkipRefusal = 'finished' | 'not-first' | 'not-reached' | 'beyond-end' | 'busy' | 'unordered'

/** How long a hold excludes other skips unless it is renewed. */
export const skipHoldMs = 10_000

/** Begins the member id under which a skip holds a record. */
export const skipHolderPrefix = 'skip:'
export const isSkipHolder = (memberId: string | null): boolean => memberId?.startsWith(skipHolderPrefix) === true

/** The size to which a handler's error is cut for the list of blocked keys. */
export const shareErrorBytesMax = 300

/**
 * A dead letter's header with an offset, a space and a name. The letter is dropped if its partition has one of that
 * name at or after that offset.
 */
export const letterFenceHeader = 'ringmq-dlq-fence'
