/**
 * Replicas that have taken in the same have the same pending messages: those that the committed entries make. A store
 * that was read from a file is right once it has taken in all that was committed by then.
 */
import { RowState } from '../../../src/storage/pending/rows.ts'
import type { PendingStore } from '../../../src/storage/pending/store.ts'
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { difference, plainRowOf, PlainRows, type PlainRow } from '../pending-view.ts'

interface Expected {
  readonly rows: PlainRows
  /** Exclusive: the store is right from there on. */
  readonly from: number
  /** What may have changed since the store was looked at. */
  readonly touched: Set<number>
}

export class SameRows implements Invariant {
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
          rows: new PlainRows(({ id }) => {
            touched.add(id)
          }),
          from: group.committedEnd,
          touched
        }
      )
    }
    const { rows: { rows }, from, touched } = expected
    if (store.end < from || (!expected.rows.follow(group, store.end) && touched.size === 0)) return
    const wrong = [...touched].map(id => wrongIn(store, id, rows.get(id))).find(found => found !== undefined)
    touched.clear()
    if (wrong !== undefined) {
      this.#violate('SameRows', `${group.name}: broker ${broker} has taken in all below ${store.end}, and ${wrong}`)
    } else if (store.rows.count !== rows.size) {
      this.#violate(
        'SameRows',
        `${group.name}: broker ${broker} has taken in all below ${store.end}, and has ${store.rows.count} messages, where ${rows.size} are right`
      )
    }
  }
}

function wrongIn (store: PendingStore, id: number, right: PlainRow | undefined): string | undefined {
  const row = store.rows.find(id)
  const found = row === -1 ? undefined : plainRowOf(store, row)
  const wrong = difference(id, found, right)
  if (wrong !== undefined || found === undefined || found.ownId === '') return wrong
  // A replacement owns its id only once it is resolved, and may be in an open transaction.
  if (found.state === RowState.signal || found.state === RowState.open) return undefined
  const { jobs } = store.rows
  const isHalf = found.state === RowState.prepared || found.state === RowState.inDoubt
  const own = jobs === undefined
    ? (isHalf ? store.rows.findHalf(found.ownId) : store.rows.findByKey(found.ownId))
    : jobs.findByKey(found.tube, found.ownId)
  return own === row ? undefined : `does not find message ${id} by its own id`
}
