/**
 * When a log is opened, its list of terms says of each batch what the batch itself says: Raft compares logs by that
 * list.
 */
import type { Offset } from '../../../src/base/ids.ts'
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class TermsAgree implements Invariant {
  readonly #violate: Violate

  constructor (violate: Violate) {
    this.#violate = violate
  }

  opened (group: GroupView, { broker, log, entries }: ReplicaView): void {
    for (const { base, term } of entries) {
      const said = log.termAt(base as Offset)
      if (said === term) continue
      this.#violate(
        'TermsAgree',
        `${group.name}: broker ${broker} opens its log, and takes offset ${base} for one of term ${said}; the batch is of term ${term}`
      )
      return
    }
  }
}
