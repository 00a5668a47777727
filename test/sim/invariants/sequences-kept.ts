/**
 * A replica of a compacted log knows its producers as if it had seen every original batch. It accepts the next sequence
 * of each, and does not store the last batch of a recent producer again.
 */
import { maxTimestampOf } from '../../../src/protocol/record/record-batch.ts'
import { beginningMs } from '../broker-clock.ts'
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { partitionStateIn } from '../snapshot.ts'

export class SequencesKept implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  stateSeen (group: GroupView, replica: ReplicaView, snapshot: Uint8Array): void {
    // A replica that is catching up may have a gap for a batch, and lack the later ones that were kept instead.
    if (group.cleanTo === 0 || replica.logEnd < group.committedEnd) return
    const { producers } = partitionStateIn(snapshot)
    const written = replica.entries.filter(({ producerId, control }) => producerId >= 0 && !control)
    for (const [id, last] of new Map(written.map(entry => [entry.producerId, entry]))) {
      const { base, end, producerEpoch, baseSequence, batch } = last
      const next = baseSequence + end - base
      const isRecent = maxTimestampOf(batch!, 0) >= beginningMs && !this.#promises.hasAged()
      const where = `${group.name}: broker ${replica.broker}`
      if (producers.check(id, producerEpoch, next, 0).kind === 'out-of-order') {
        this.#violate('SequencesKept', `${where} would reject sequence ${next} of producer ${id}, which is due`)
      } else if (isRecent && producers.check(id, producerEpoch, baseSequence, end - base - 1).kind === 'next') {
        this.#violate('SequencesKept', `${where} would store the batch at ${base} of producer ${id} again`)
      }
    }
  }
}
