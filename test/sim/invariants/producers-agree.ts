/**
 * When a log is opened, the snapshot of its producers' sequences names batches that stand in it: not those of a tail
 * that was cut.
 */
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { sequencesIn } from '../snapshot.ts'

export class ProducersAgree implements Invariant {
  readonly #violate: Violate

  constructor (violate: Violate) {
    this.#violate = violate
  }

  restored (group: GroupView, replica: ReplicaView, snapshot: Uint8Array): void {
    const first = replica.entries[0]?.base ?? replica.logEnd
    for (const { producerId, baseSequence, baseOffset } of sequencesIn(snapshot)) {
      if (baseOffset < first) continue
      const entry = replica.entryAt(baseOffset)
      if (entry?.producerId === producerId && entry.baseSequence === baseSequence) continue
      this.#violate(
        'ProducersAgree',
        `${group.name}: broker ${replica.broker} opens its log, and knows sequence ${baseSequence} of producer ${producerId} at offset ${baseOffset}, where ${
          entry === undefined ? 'nothing' : 'another batch'
        } stands`
      )
      return
    }
  }
}
