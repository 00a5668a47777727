/** A pause of a tube is acknowledged only when an entry with its length is committed. */
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { baseTimestampOf } from '../../../src/protocol/record/record-batch.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import type { TubePaused } from '../job-observations.ts'
import { CommittedSlots, type Counted } from '../pending-view.ts'

/** The batch gets its timestamp a moment after the pause got its end. */
const toleranceMs = 40

export class PauseIsCommitted implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #slots = new CommittedSlots((_group, counted) => this.#note(counted))
  readonly #committed: Array<{ readonly tube: string, readonly pauseMs: number, readonly atMs: number }> = []

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  moved (group: GroupView): void {
    this.#slots.follow(group)
  }

  tubePaused ({ tube, pauseMs, requestedMs }: TubePaused): void {
    const since = this.#committed.filter(one => one.tube === tube && one.atMs >= requestedMs)
    if (since.some(one => Math.abs(one.pauseMs - pauseMs) <= toleranceMs)) return
    this.#violate('PauseIsCommitted', `a pause of ${pauseMs} ms of tube ${tube} is acknowledged and not committed`)
  }

  #note (counted: Counted): void {
    const { type, due, entry, slot } = counted
    const pause = type === ControlType.put ? counted : type === ControlType.change ? slot : undefined
    if (pause?.state !== SlotState.pause) return
    const pauseMs = due - baseTimestampOf(entry.hidden!, 0)
    this.#committed.push({ tube: pause.tube, pauseMs, atMs: this.#promises.nowMs() })
  }
}
