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
  /** How many of its locks ended by expiry or with a session, up to {@link lapsesMax}. */
  readonly lapses: number
  /** The holder of the lock, if there is one. */
  readonly memberId: string | null
  /** The monotonic time at which the lock or the back-off ends, or 0 if there is neither. */
  readonly until: number
  /** When this leader first saw the record fail, or Infinity. */
  readonly failedAt: number
  /** Whether an earlier leader granted the lock. */
  readonly isInherited: boolean
  readonly isRenewed: boolean
  /** No part of the state: the encoder's note of where it last listed this object, which saves a lookup per run. */
  savedIndex: number
}

/** The protocol has 16 signed bits for the count. */
export const deliveryCountMax = 32_767
/** A record with this many lapses may be what kills its consumers. */
export const lapsesMax = 2

export const undelivered: RecordState = {
  deliveryCount: 0,
  lapses: 0,
  memberId: null,
  until: 0,
  failedAt: Infinity,
  isInherited: false,
  isRenewed: false,
  savedIndex: 2
}

/** Recognized by its identity. */
export const finished: RecordState = { ...undelivered, savedIndex: 1 }

export const unlocked = (state: RecordState): RecordState => ({
  ...state,
  memberId: null,
  until: 0,
  isInherited: false,
  isRenewed: false
})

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
