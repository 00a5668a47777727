/**
 * When a worker has postponed a job with `holdKey`, no other job of its tube and key is reserved until that job is due,
 * or is kicked, reserved or ended. Only a claim that the same leader got before it acknowledged the hold may get one.
 *
 * It goes by what the workers have asked for, and not by the stored flag.
 */
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { baseTimestampOf } from '../../../src/protocol/record/record-batch.ts'
import type { TimedStep } from '../committed-steps.ts'
import { isUnfinished, outcomeOf, parentOf } from '../flow-view.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import type { PlainSlot } from '../pending-view.ts'
import type { AttemptEnded } from '../workflow-observations.ts'

export class KeysStayHeld implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  /** By token, when it was first sent. */
  readonly #claimedMs = new Map<number, number>()
  /** The holds that workers have asked for, by job and token. */
  readonly #requested = new Set<string>()
  /** By job. */
  readonly #holds = new Map<number, { readonly slot: PlainSlot, readonly term: number }>()
  /** By job and token. */
  readonly #acknowledgedMs = new Map<string, number>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  claimSent (token: number, nowMs: number): void {
    if (!this.#claimedMs.has(token)) this.#claimedMs.set(token, nowMs)
  }

  attemptEnded ({ id, token, holdKey }: AttemptEnded): void {
    if (holdKey === true) this.#requested.add(`${id}/${token}`)
  }

  holdAcknowledged (id: number, token: number, nowMs: number): void {
    if (!this.#acknowledgedMs.has(`${id}/${token}`)) this.#acknowledgedMs.set(`${id}/${token}`, nowMs)
  }

  stepped (group: GroupView, step: TimedStep): void {
    for (const { id, slot, after } of step.entries) {
      if (slot === undefined || slot.tube === '') continue
      if (after?.state !== SlotState.job || after.due !== slot.due) this.#holds.delete(id)
      if (slot.state !== SlotState.reserved) {
        if (after?.state === SlotState.reserved) this.#checkReserved(group, step, id, after)
      } else if (after?.state === SlotState.job && this.#requested.has(`${id}/${after.token}`)) {
        // The slot keeps the token only if its worker has ended the reservation.
        this.#holds.set(id, { slot: after, term: step.entry.term })
      }
    }
  }

  #checkReserved (
    group: GroupView,
    { entry, slots }: TimedStep,
    id: number,
    { tube, token, optional }: PlainSlot
  ): void {
    for (const [holder, { slot, term }] of this.#holds) {
      // It may have been due by a clock that was put back since.
      const dateMs = Math.max(
        baseTimestampOf(entry.hidden!, 0),
        this.#promises.putBackFromMs(group.leaders.get(entry.term)!)
      )
      if (slot.tube !== tube || slot.optional.key !== optional.key || slot.due <= dateMs) continue
      if (isBoundToEnd(holder, slot, slots)) continue
      const acknowledgedMs = this.#acknowledgedMs.get(`${holder}/${slot.token}`) ?? Infinity
      if (term === entry.term && (this.#claimedMs.get(token) ?? 0) < acknowledgedMs) continue
      this.#violate('KeysStayHeld', `job ${id} is reserved ${slot.due - dateMs} ms before job ${holder} frees its key`)
    }
  }
}

/** A job stops being delayed as soon as it is replaced or its flow is cancelled. Its own entry follows later. */
function isBoundToEnd (id: number, slot: PlainSlot, slots: TimedStep['slots']): boolean {
  const { debounceId } = slot.optional
  if (debounceId === undefined) return outcomeOf(parentOf(slots, slot)) === 'cancelled'
  return slots.entries().some(([otherId, other]) =>
    otherId > id && isUnfinished(other) && other.tube === slot.tube && other.optional.debounceId === debounceId
  )
}
