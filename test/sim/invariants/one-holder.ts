/**
 * While a worker has a job nobody else has it: until it says what becomes of it, or its time is over.
 * The time begins when the reservation is committed.
 */
import type { JobHeld } from '../job-observations.ts'
import { Changed } from '../../../src/storage/pending/entries.ts'
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { CommittedSlots, type Counted } from '../pending-view.ts'

export class OneHolder implements Invariant {
  readonly #violate: Violate
  readonly #holds = new Map<string, JobHeld[]>()
  readonly #promises: Promises
  readonly #slots = new CommittedSlots((_group, counted) => this.#committed(counted))
  /** By job and token. */
  readonly #byToken = new Map<string, JobHeld>()
  /** By job and token, when the reservation was first committed. */
  readonly #reservedMs = new Map<string, number>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  moved (group: GroupView): void {
    this.#slots.follow(group)
  }

  jobHeld (held: JobHeld): void {
    const reservation = `${held.id}/${held.token}`
    this.#byToken.set(reservation, held)
    held.untilMs = Math.max(held.untilMs, (this.#reservedMs.get(reservation) ?? 0) + held.ttrMs)
    const key = `${held.place}/${held.id}`
    const { fromMs } = held
    // An answer that comes late says nothing of the present.
    const others = (this.#holds.get(key) ?? []).filter(({ token, untilMs }) => token !== held.token && untilMs > fromMs)
    const other = others[0]
    if (other !== undefined && held.untilMs > fromMs) {
      return this.#violate(
        'OneHolder',
        `${held.place}: ${held.worker} got job ${held.id}, which ${other.worker} has until ${
          (other.untilMs / 1000).toFixed(3)
        }`
      )
    }
    this.#holds.set(key, [...others, held])
  }

  #committed ({ type, id, state, token, which, slot }: Counted): void {
    if (type !== ControlType.change || (which & Changed.state) === 0 || state === SlotState.done) return
    const nowMs = this.#promises.nowMs()
    const held = slot?.state === SlotState.reserved ? this.#byToken.get(`${id}/${slot.token}`) : undefined
    if (held !== undefined && held.untilMs > nowMs) {
      const earlyMs = Math.round(held.untilMs - nowMs)
      this.#violate('OneHolder', `${held.place}: job ${id} is taken from ${held.worker} ${earlyMs} ms too early`)
    }
    const reservation = `${id}/${token}`
    if (state === SlotState.reserved && !this.#reservedMs.has(reservation)) this.#reservedMs.set(reservation, nowMs)
  }
}
