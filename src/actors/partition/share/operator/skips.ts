/** Serves the steps with which an operator skips a key's first record. See docs/internals/share-groups.md. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { isSkipHolder, skipHoldMs, type SkipRefusal } from '../../../../protocol/domain/share-skip.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { Dispatcher } from '../dispatcher.ts'
import { shareLimits } from '../limits.ts'
import { emptyShareReplies, type ShareSkip, type ShareSkipped } from '../messages.ts'
import type { ShareEvents } from '../io.ts'
import { finished, type RecordState, unlocked } from '../record-state.ts'
import type { LastErrors } from './last-errors.ts'

interface Hold {
  /** The state that cancelling restores. It is unknown if an earlier leader granted the hold. */
  readonly before?: RecordState | undefined
  readonly renewedAt: number
}

type Outcome = Partial<Pick<ShareSkipped, 'refusal' | 'headOffset' | 'deliveryCount' | 'hasLapsed' | 'lastError'>>

const refused = (refusal: SkipRefusal): Outcome => ({ refusal })

export class Skips {
  readonly #events: ShareEvents
  readonly #errors: LastErrors
  /** By the state of the held record. */
  readonly #holds = new WeakMap<RecordState, Hold>()

  constructor (events: ShareEvents, errors: LastErrors) {
    this.#events = events
    this.#errors = errors
  }

  /** Returns the reply, which must wait for a save, or undefined if the log has to be read first. */
  serve (request: ShareSkip, dispatcher: Dispatcher, out: Outbox, now: number): ShareSkipped | undefined {
    const found = request.step === 'retry'
      ? endWaits(request, dispatcher, out, now)
      : findHead(request.offset, dispatcher, out, now)
    if (found === undefined) return undefined
    const outcome = typeof found === 'number' ? this.#apply(request, found, dispatcher, now) : found
    // Even a refusal is true only if this state is still the group's, which a save proves.
    dispatcher.window.isUnsaved = true
    const { kind, correlation } = request
    return { ...emptyShareReplies[kind], correlation, errorCode: ErrorCode.NONE, ...outcome }
  }

  #apply (request: ShareSkip, slot: number, { window, locks }: Dispatcher, now: number): Outcome {
    const { groupId, memberId, offset, step } = request
    const state = window.stateAt(slot)
    const hold = this.#holdOf(state, now)
    const isOwn = state.memberId === memberId
    const isForeign = hold !== undefined && !isOwn
    if (isForeign && now < hold.renewedAt + skipHoldMs) return refused('busy')
    if (step === 'finish') {
      locks.replace(slot, finished)
      this.#events.skipped(groupId, offset, 'operator')
    } else if (step === 'hold') {
      // The hold lasts at least as long as the lock that it replaces, so that no second member overlaps with the first.
      const until = Math.max(now + skipHoldMs, state.until, state.expired?.barredUntil ?? 0)
      const held = { ...unlocked(state), memberId, until, expired: null }
      this.#holds.set(held, { before: isOwn ? hold!.before : state, renewedAt: now })
      // Only the latest of several abandoned holds is kept.
      if (isForeign) this.#holds.set(state, { renewedAt: hold.renewedAt })
      locks.replace(slot, held)
    } else if (isOwn && hold!.before !== undefined) locks.replace(slot, hold!.before)
    const { deliveryCount, lockExpiries } = state
    return { deliveryCount, hasLapsed: isForeign || lockExpiries > 0, lastError: this.#errors.of(offset) ?? null }
  }

  #holdOf (state: RecordState, now: number): Hold | undefined {
    if (isSkipHolder(state.memberId) && !this.#holds.has(state)) this.#holds.set(state, { renewedAt: now })
    return this.#holds.get(state)
  }
}

/** Returns the offset's slot if it is the first of its key, or else a refusal, or undefined until a read has ended. */
function findHead (offset: number, dispatcher: Dispatcher, out: Outbox, now: number): number | Outcome | undefined {
  const { window, scan, reader } = dispatcher
  if (offset >= Math.max(window.end, reader.readableEnd())) return refused('beyond-end')
  while (window.scanOffset <= offset && !scan.isFull && scan.canContinue) if (!scan.step(out, now)) return undefined
  if (offset >= window.end) return refused('not-reached')
  if (window.stateOf(offset) === finished) return findParked(offset, dispatcher, out, now)
  const slot = window.slotFrom(offset)
  if (window.isHead(slot) || (offset === window.scanOffset && scan.awaitsMissingLock)) return slot
  return offset < window.scanOffset ? behindHead(window.chains.keyAt(slot), dispatcher) : refused('not-reached')
}

/** Only its key tells whether an offset without a slot is parked or finished. */
function findParked (offset: number, dispatcher: Dispatcher, out: Outbox, now: number): Outcome | undefined {
  const { window, window: { parked }, scan, reader } = dispatcher
  if (!parked.mayHold(offset)) return refused('finished')
  if (offset >= reader.readableEnd()) return refused('not-reached')
  const chunk = reader.find(offset) ?? reader.load(offset, shareLimits.rereadBytes, out, now)
  if (chunk === undefined) return undefined
  const index = chunk.indexFrom(offset)
  const exists = index < chunk.count && chunk.offsetAt(index) === offset
  if (!exists || !parked.holds(offset, chunk.keyAt(index))) return refused('finished')
  if (!scan.isOrdered) return refused('not-reached')
  // A parked key without slots is about to get its head, once the slots of a saved state are scanned.
  while (window.scanOffset < window.end && scan.canContinue) if (!scan.step(out, now)) break
  return behindHead(chunk.keyAt(index), dispatcher)
}

function behindHead (hash: number, { window }: Dispatcher): Outcome | undefined {
  for (let slot = window.firstSlot; slot < window.slotEnd; slot++) {
    if (!window.isHead(slot) || window.chains.keyAt(slot) !== hash) continue
    return { refusal: 'not-first', headOffset: window.offsetAt(slot) }
  }
  return undefined
}

/**
 * Lets an operator have waiting records delivered now. Their counts stay as they are, and so do all locks. Returns
 * undefined if the log has to be read first. A repeated request may end the record's next wait too.
 */
function endWaits (
  { offset, keyHashes }: ShareSkip,
  { window, scan }: Dispatcher,
  out: Outbox,
  now: number
): Pick<ShareSkipped, 'refusal' | 'retried'> | undefined {
  if (keyHashes !== undefined) {
    if (!scan.isOrdered) return { refusal: 'unordered' }
    // A saved state has no keys.
    while (window.scanOffset < window.end && scan.canContinue) if (!scan.step(out, now)) return undefined
  }
  let retried = 0
  for (let slot = window.firstSlot; slot < window.touchedEnd; slot++) {
    const state = window.stateAt(slot)
    if (state.memberId !== null || state.until === 0 || (offset >= 0 && window.offsetAt(slot) !== offset)) continue
    if (keyHashes !== undefined && !(window.isHead(slot) && keyHashes.includes(window.chains.keyAt(slot)))) continue
    window.set(slot, unlocked(state))
    retried++
  }
  return { refusal: null, retried }
}
