/**
 * Replicas that have taken in the same have the same pending messages: those that the committed entries make. A store
 * that was read from a file is right once it has taken in all that was committed by then.
 */
import { SlotState } from '../../../src/storage/pending/slots.ts'
import type { PendingStore } from '../../../src/storage/pending/store.ts'
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { difference, plainSlotOf, PlainSlots, type PlainSlot } from '../pending-view.ts'

interface Expected {
  readonly slots: PlainSlots
  /** Exclusive: the store is right from there on. */
  readonly from: number
  /** What may have changed since the store was looked at. */
  readonly touched: Set<number>
}

export class SameSlots implements Invariant {
  readonly #violate: Violate
  readonly #expected = new WeakMap<PendingStore, Expected>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  folded (group: GroupView, { broker }: ReplicaView, store: PendingStore): void {
    let expected = this.#expected.get(store)
    if (expected === undefined) {
      const touched = new Set<number>()
      this.#expected.set(
        store,
        expected = {
          slots: new PlainSlots(({ id }) => {
            touched.add(id)
          }),
          from: group.committedEnd,
          touched
        }
      )
    }
    const { slots: { slots }, from, touched } = expected
    if (store.end < from || (!expected.slots.follow(group, store.end) && touched.size === 0)) return
    const wrong = [...touched].map(id => wrongIn(store, id, slots.get(id))).find(found => found !== undefined)
    touched.clear()
    if (wrong !== undefined) {
      this.#violate('SameSlots', `${group.name}: broker ${broker} has taken in all below ${store.end}, and ${wrong}`)
    } else if (store.slots.count !== slots.size) {
      this.#violate(
        'SameSlots',
        `${group.name}: broker ${broker} has taken in all below ${store.end}, and has ${store.slots.count} messages, where ${slots.size} are right`
      )
    }
  }
}

function wrongIn (store: PendingStore, id: number, right: PlainSlot | undefined): string | undefined {
  const slot = store.slots.find(id)
  const found = slot === -1 ? undefined : plainSlotOf(store, slot)
  const wrong = difference(id, found, right)
  if (wrong !== undefined || found === undefined || found.ownId === '') return wrong
  // A replacement owns its id only once it is resolved, and may be in an open transaction.
  if (found.state === SlotState.condition || found.state === SlotState.open) return undefined
  const { jobs } = store.slots
  const isHalf = found.state === SlotState.prepared || found.state === SlotState.inDoubt
  const own = jobs === undefined
    ? (isHalf ? store.slots.findHalf(found.ownId) : store.slots.findByKey(found.ownId))
    : jobs.findByKey(found.tube, found.ownId)
  return own === slot ? undefined : `does not find message ${id} by its own id`
}
