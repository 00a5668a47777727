/**
 * In each partition, each transaction of a producer has one marker, they stand in the order of its transactions, and no
 * batch of an earlier epoch stands behind a marker. A coordinator that was stopped before it had logged a transaction's
 * end repeats the marker, and a partition that has forgotten the idle producer by then writes it again.
 */
import type { Entry, GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'

const forgottenAfterMs = 24 * 3_600_000

interface Progress {
  readonly ended: Map<number, { number: number, epoch: number, isCommit: boolean, atMs: number }>
  /** How many of the committed entries were looked at. */
  seen: number
}

export class OneMarkerPerNumber implements Invariant {
  readonly #violate: Violate
  readonly #progress = new WeakMap<GroupView, Progress>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  moved (group: GroupView): void {
    let progress = this.#progress.get(group)
    if (progress === undefined) this.#progress.set(group, progress = { ended: new Map(), seen: 0 })
    for (; progress.seen < group.committed.length; progress.seen++) {
      this.#check(group, progress.ended, group.committed[progress.seen]!)
    }
  }

  #check (
    group: GroupView,
    ended: Progress['ended'],
    { base, producerId, producerEpoch: epoch, isTransactional, marker, maxTimestamp: atMs = NaN }: Entry
  ): void {
    if (!isTransactional) return
    const last = ended.get(producerId)
    if (last !== undefined && epoch < last.epoch) {
      this.#violate(
        'OneMarkerPerNumber',
        `${group.name}: offset ${base} has epoch ${epoch} of producer ${producerId}, behind a marker of epoch ${last.epoch}`
      )
    }
    if (marker === undefined) return
    const { number, isCommit } = marker
    const isLateRepeat = last?.number === number && last.isCommit === isCommit && atMs - last.atMs >= forgottenAfterMs
    if (last !== undefined && number <= last.number && !isLateRepeat) {
      this.#violate(
        'OneMarkerPerNumber',
        `${group.name}: offset ${base} ends transaction ${marker.number} of producer ${producerId}, and ${last.number} has ended before`
      )
    }
    ended.set(producerId, { number, epoch, isCommit, atMs })
  }
}
