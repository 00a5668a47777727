/**
 * When a worker has postponed a job with `holdKey`, no other job of its tube and key is reserved until that job is due,
 * or is kicked, reserved or ended. Only a claim that the same leader got before it acknowledged the hold may get one.
 *
 * It goes by what the workers have asked for, and not by the stored flag.
 */
import { RowState } from '../../../src/storage/pending/rows.ts'
import { baseTimestampOf } from '../../../src/protocol/record/record-batch.ts'
import type { TimedStep } from '../committed-steps.ts'
import { isUnfinished, outcomeOf, parentOf } from '../flow-view.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import type { PlainRow } from '../pending-view.ts'
import type { AttemptEnded } from '../workflow-observations.ts'

export class KeysStayHeld implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  /** By token, when it was first sent. */
  readonly #claimedMs = new Map<number, number>()
  /** The holds that workers have asked for, by job and token. */
  readonly #requested = new Set<string>()
  /** By job. */
  readonly #holds = new Map<number, { readonly row: PlainRow, readonly term: number }>()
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
    for (const { id, row, after } of step.entries) {
      if (row === undefined || row.tube === '') continue
      if (after?.state !== RowState.job || after.due !== row.due) this.#holds.delete(id)
      if (row.state !== RowState.reserved) {
        if (after?.state === RowState.reserved) this.#checkReserved(group, step, id, after)
      } else if (after?.state === RowState.job && this.#requested.has(`${id}/${after.token}`)) {
        // The row keeps the token only if its worker has ended the reservation.
        this.#holds.set(id, { row: after, term: step.entry.term })
      }
    }
  }

  #checkReserved (group: GroupView, { entry, rows }: TimedStep, id: number, { tube, token, optional }: PlainRow): void {
    for (const [holder, { row, term }] of this.#holds) {
      // It may have been due by a clock that was put back since.
      const dateMs = Math.max(
        baseTimestampOf(entry.hidden!, 0),
        this.#promises.putBackFromMs(group.leaders.get(entry.term)!)
      )
      if (row.tube !== tube || row.optional.key !== optional.key || row.due <= dateMs) continue
      if (isBoundToEnd(holder, row, rows)) continue
      const acknowledgedMs = this.#acknowledgedMs.get(`${holder}/${row.token}`) ?? Infinity
      if (term === entry.term && (this.#claimedMs.get(token) ?? 0) < acknowledgedMs) continue
      this.#violate('KeysStayHeld', `job ${id} is reserved ${row.due - dateMs} ms before job ${holder} frees its key`)
    }
  }
}

/** A job stops being delayed as soon as it is replaced or its flow is cancelled. Its own entry follows later. */
function isBoundToEnd (id: number, row: PlainRow, rows: TimedStep['rows']): boolean {
  const { debounceId } = row.optional
  if (debounceId === undefined) return outcomeOf(parentOf(rows, row)) === 'cancelled'
  return rows.entries().some(([otherId, other]) =>
    otherId > id && isUnfinished(other) && other.tube === row.tube && other.optional.debounceId === debounceId
  )
}
