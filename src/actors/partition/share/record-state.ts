/**
 * The delivery state of a record. States are immutable, and records that were treated alike share one object, so 500
 * acquired records cost one allocation and are saved as one run.
 *
 * ```
 *  available --acquire--> locked --accept, reject, last failure--> finished
 *      ^                    |
 *      +---- backing off <--+ release; an expired lock skips the back-off
 * ```
 */
export interface RecordState {
  readonly deliveryCount: number
  /** How many of its locks ended by expiry or with a session, except while it was a suspect that ran alone. */
  readonly lockExpiries: number
  /** How often a member has given it back with a wait. */
  readonly postponements: number
  /** The size of a suspect's group, or 0 before it has one. Only turns/suspects.ts changes it. */
  readonly groupSize: number
  /** The holder of the lock, if there is one. */
  readonly memberId: string | null
  /** The monotonic time at which the lock or the back-off ends, or 0 if there is neither. */
  readonly until: number
  /** The date at which the back-off ends even if {@link until} has not come, or 0. */
  readonly dueDateMs: number
  /**
   * The end of the lock's own duration, or 0 if it can get no more. From then on, the lock lasts only while its holder
   * is a member of the group.
   */
  readonly firmUntil: number
  /** The last lock that expired, until its holder acknowledges it. */
  readonly expired: ExpiredLock | null
  /** When the record first failed, or Infinity. The time from its last save to a change of leader is left out. */
  readonly failedAt: number
  /** Whether an earlier leader granted the lock. */
  readonly isInherited: boolean
  readonly isRenewed: boolean
  /** Whether the holder has opened a new session since it got the lock. */
  readonly isOfOldSession: boolean
  /** No part of the state: the encoder's note of where it last listed this object, which saves a lookup per run. */
  savedIndex: number
}

export interface ExpiredLock {
  readonly memberId: string
  /** While this is the record's count too, no other member has had the record since. */
  readonly deliveryCount: number
  /**
   * The end of the *bar*, or 0 after it. A barred member does not get the record, because an acknowledgement names no
   * delivery, and the one for this lock would end the next.
   */
  readonly barredUntil: number
}

/** The protocol has 16 signed bits for the count. */
export const deliveryCountMax = 32_767

export const undelivered: RecordState = {
  deliveryCount: 0,
  lockExpiries: 0,
  postponements: 0,
  groupSize: 0,
  memberId: null,
  until: 0,
  dueDateMs: 0,
  firmUntil: 0,
  expired: null,
  failedAt: Infinity,
  isInherited: false,
  isRenewed: false,
  isOfOldSession: false,
  savedIndex: 2
}

/** Recognized by its identity. */
export const finished: RecordState = { ...undelivered, savedIndex: 1 }

export const unlocked = (state: RecordState): RecordState => ({
  ...state,
  memberId: null,
  until: 0,
  dueDateMs: 0,
  firmUntil: 0,
  isInherited: false,
  isOfOldSession: false,
  isRenewed: false
})

/** Returns the time until the lock or the back-off ends, which is not positive if there is neither. */
export const remainingMsOf = ({ until, dueDateMs }: RecordState, now: number, dateMs: number): number =>
  dueDateMs === 0 ? until - now : Math.min(until - now, dueDateMs - dateMs)

/** Whether the record has a lock that this leader has granted. */
export const isOwnLock = ({ memberId, isInherited }: RecordState): boolean => memberId !== null && !isInherited

/** Whether the record has been delivered before its present lock, if it has one. */
export const isRetry = ({ deliveryCount, memberId, postponements }: RecordState): boolean =>
  deliveryCount > (memberId === null ? 0 : 1) || postponements > 0

/** Whether the record has failed or was postponed, so that its key may stand still for long. */
export const isStuck = ({ failedAt, postponements }: RecordState): boolean => failedAt !== Infinity || postponements > 0

/** Returns the member whose lock has expired, unless the record has been delivered again. */
export const lastHolderOf = ({ memberId, expired, deliveryCount }: RecordState): string | null =>
  memberId === null && expired?.deliveryCount === deliveryCount ? expired.memberId : null

export const barredMemberOf = ({ expired }: RecordState): string | null =>
  expired !== null && expired.barredUntil !== 0 ? expired.memberId : null

export const unbarred: Transition = state => ({ ...state, expired: { ...state.expired!, barredUntil: 0 } })

/** Ends a lock as if the record had not been delivered. */
export const givenBack: Transition = state => ({ ...unlocked(state), deliveryCount: state.deliveryCount - 1 })

export type Transition = (state: RecordState) => RecordState

/** Remembers the last result of a transition, so that neighbours with the same state get the same new one. */
export function shared (transition: Transition): Transition {
  let from: RecordState | undefined
  let to = finished
  return state => {
    if (state !== from) to = transition(from = state)
    return to
  }
}
