/**
 * The body of each pending message can be read on each replica: its files are kept as long as it lives. A replica that
 * was restarted passes once more through times at which messages were pending that have ended since, and whose files
 * are gone: it is looked at from its log's end on.
 */
import { placeToRead } from '../../../src/actors/partition/pending/slot-bodies.ts'
import { isBody } from '../../../src/storage/pending/body.ts'
import { unpack } from '../../../src/storage/pending/packs.ts'
import type { PendingStore } from '../../../src/storage/pending/store.ts'
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { filesOf } from '../models/journaled-log.ts'

export class BodyThere implements Invariant {
  readonly #violate: Violate
  /** Where the files of a store's log began when its bodies were looked at. */
  readonly #seen = new WeakMap<PendingStore, { first: number, end: number }>()
  /** Where a replica's log ended when its store was first heard of in this run. */
  readonly #ends = new WeakMap<ReplicaView['log'], number>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  folded (
    group: GroupView,
    { broker, log }: ReplicaView,
    store: PendingStore,
    read: (segment: number) => Uint8Array
  ): void {
    // A replica that begins its log anew gives all files up, and then hears of it: only leaders read bodies.
    if (log.rejection === 'truncating') return
    const { slots, end } = store
    const known = this.#ends.get(log)
    if (known === undefined) this.#ends.set(log, log.logEndOffset)
    if (end < (known ?? log.logEndOffset)) return
    const first = log.segments[0]?.base ?? 0
    const seen = this.#seen.get(store)
    this.#seen.set(store, { first, end })
    // What was there stays there as long as no file goes.
    const from = seen?.first === first ? seen.end : 0
    const files = new Map<number, Uint8Array>()
    for (let slot = 0; slot < slots.end; slot++) {
      if (slots.state(slot) === 0 || slots.id(slot) < from) continue
      const { segment, position, bytes, packed } = placeToRead(slots, slot)
      // As for any read, the log first writes its deferred groups. If that fails, it reopens instead of reading.
      try {
        filesOf(log).deferred!.flushForRead()
      } catch {
        return
      }
      const file = files.get(segment) ?? read(segment)
      files.set(segment, file)
      const stored = file.subarray(position, position + bytes)
      const body = packed === undefined ? stored : unpack(stored, packed.codec, packed.bodyBytes)[packed.index]
      if (body === undefined || !isBody(body)) {
        return this.#violate(
          'BodyThere',
          `${group.name}: broker ${broker} cannot read the body of message ${
            slots.id(slot)
          } at ${position} of segment ${segment}`
        )
      }
    }
  }
}
