/**
 * Whoever starts with a store snapshot, and goes on with the log from where that begins, has the right pending
 * messages: looked at for every file, as few of them are ever read.
 */
import { SnapshotReader } from '../../../src/storage/pending/store-snapshot.ts'
import type { PendingStore } from '../../../src/storage/pending/store.ts'
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { difference, PlainSlots } from '../pending-view.ts'

interface Saved {
  readonly broker: number
  /** Exclusive: it is right from there on. */
  readonly end: number
  readonly parts: readonly Uint8Array[]
}

export class SavedSlots implements Invariant {
  readonly #violate: Violate
  readonly #right = new WeakMap<GroupView, PlainSlots>()
  /** Until something is committed behind their ends, which shows whether they begin in the middle of something. */
  readonly #waiting = new WeakMap<GroupView, Saved[]>()

  readonly #jobs = new WeakSet<GroupView>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  folded (group: GroupView, _replica: ReplicaView, { slots }: PendingStore): void {
    if (slots.jobs !== undefined) this.#jobs.add(group)
  }

  storeSaved (group: GroupView, { broker }: ReplicaView, end: number, parts: readonly Uint8Array[]): void {
    this.#waiting.set(group, [...this.#waiting.get(group) ?? [], { broker, end, parts }])
  }

  moved (group: GroupView): void {
    const waiting = this.#waiting.get(group) ?? []
    const ready = waiting.filter(({ end }) => end < group.committedEnd)
    if (ready.length === 0) return
    this.#waiting.set(group, waiting.filter(saved => !ready.includes(saved)))
    const right = this.#right.get(group) ?? new PlainSlots()
    this.#right.set(group, right)
    right.follow(group)
    for (const { broker, end, parts } of ready) {
      let reader: SnapshotReader | undefined
      for (const bytes of parts) {
        reader = new SnapshotReader(bytes, this.#jobs.has(group), reader)
        while (!reader.step());
      }
      const found = PlainSlots.of(reader!.store, group)
      found.follow(group)
      for (const id of new Set([...found.slots.keys(), ...right.slots.keys()])) {
        const wrong = difference(id, found.slots.get(id), right.slots.get(id))
        if (wrong !== undefined) {
          return this.#violate(
            'SavedSlots',
            `${group.name}: whoever starts with the store snapshot that broker ${broker} has written at ${end} ${wrong}`
          )
        }
      }
    }
  }
}
