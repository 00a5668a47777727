/** A leader whose disk has been far below the floor for some seconds delivers nothing, so that the rest stays free. */
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { Entry, GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { readEntries } from '../pending-view.ts'

/** A broker may act on a measurement of its disk for two seconds. */
const noticeMs = 2500
/** Deliveries whose messages are being read are finished, however long that takes. */
const openMax = 2

interface Shortage {
  readonly sinceMs: number
  readonly deliveries: Map<GroupView, number>
}

export class DeliveriesWait implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  /** By broker. */
  readonly #shortages = new Map<number, Shortage>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  appended (group: GroupView, { broker, role, term }: ReplicaView, entry: Entry): void {
    if (!this.#promises.isBelowFloor(broker)) {
      this.#shortages.delete(broker)
      return
    }
    const nowMs = this.#promises.nowMs()
    const shortage = this.#shortages.get(broker) ?? { sinceMs: nowMs, deliveries: new Map<GroupView, number>() }
    this.#shortages.set(broker, shortage)
    const isDelivery = entry.hidden !== undefined &&
      readEntries(entry, 0).some(({ type }) => type === ControlType.deliver)
    if (!isDelivery || role !== 'leader' || term !== entry.term || nowMs < shortage.sinceMs + noticeMs) return
    const count = (shortage.deliveries.get(group) ?? 0) + 1
    shortage.deliveries.set(group, count)
    if (count > openMax) this.#violate('DeliveriesWait', `${group.name}: broker ${broker} goes on filling its disk`)
  }
}
