/**
 * Finds the record that kills its consumers. A record whose lock has expired twice is a *suspect*. Suspects are
 * delivered in groups, without other records, and a group whose locks expire is halved. Only the expiry of a suspect
 * that was alone counts as its own failure.
 */
import { suspectExpiries } from '../../../../protocol/domain/share-suspects.ts'
import { deliveryCountMax, type RecordState, type Transition } from '../record-state.ts'

/** The group size of a former suspect. */
const cleared = -1

export const isSuspect = ({ lockExpiries, groupSize }: RecordState): boolean =>
  lockExpiries >= suspectExpiries && groupSize !== cleared

/** Notes that a lock has ended without an acknowledgement. */
export const lockExpired: Transition = state => {
  const { lockExpiries, groupSize } = state
  if (isSuspect(state) && groupSize <= 1) return state
  return { ...state, lockExpiries: Math.min(deliveryCountMax, lockExpiries + 1), groupSize: (groupSize + 1) >> 1 }
}

/** Clears a suspect whose consumer has lived to release it. Each of its retries would otherwise stop a consumer. */
export const survived: Transition = state => state.groupSize > 0 ? { ...state, groupSize: cleared } : state

/** Notes that a suspect's consumer now works on nothing else. */
export const isolated: Transition = state => state.groupSize > 1 ? { ...state, groupSize: 1 } : state

/** Notes that a suspect's consumer has stopped waiting for it, and starts other records. */
export const accompanied: Transition = state => state.groupSize === 1 ? { ...state, groupSize: 2 } : state

/**
 * Puts a suspect into a group of `count`.
 * @param reportsIsolation  whether the member will say when the suspect is alone. Until then it has company
 */
export const grouped = (count: number, reportsIsolation: boolean): Transition => state => ({
  ...state,
  groupSize: Math.max(count, reportsIsolation ? 2 : 1)
})
