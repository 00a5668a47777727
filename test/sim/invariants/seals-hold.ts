/**
 * A sealed log is committed, and gets nothing more in its term. If a new leader reports its end without an entry of its
 * own, no replica has a longer log of an earlier term that could still be elected.
 */
import type { Offset } from '../../../src/base/ids.ts'
import type { Entry, GroupView, Moving, ReplicaView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'

/** No entry of these terms lies at or beyond `end`. */
interface FinalEnd {
  readonly end: number
  readonly firstTerm: number
  readonly lastTerm: number
}

export class SealsHold implements Invariant {
  readonly #violate: (message: string) => void
  readonly #promises: Promises
  readonly #ends = new WeakMap<GroupView, FinalEnd[]>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = message => violate('SealsHold', message)
    this.#promises = promises
  }

  sealed (group: GroupView, term: number, end: number): void {
    if (this.#promises.alwaysSynced && end > Math.max(group.committedEnd, group.restoredEnd)) {
      this.#violate(`${group.name}: term ${term} is sealed at ${end}, but committed only up to ${group.committedEnd}`)
    }
    this.#add(group, { end, firstTerm: term, lastTerm: term })
  }

  moved (group: GroupView, { role, term, hasInherited, highWatermark: end, log }: ReplicaView, before: Moving): void {
    if (role !== 'leader' || before.role === 'leader' || !hasInherited || !this.#promises.alwaysSynced) return
    this.#add(group, { end, firstTerm: log.termAt(end - 1 as Offset)!, lastTerm: term - 1 })
  }

  appended (group: GroupView, replica: ReplicaView, entry: Entry): void {
    for (const final of this.#ends.get(group) ?? []) this.#check(replica, entry, final)
  }

  #add (group: GroupView, final: FinalEnd): void {
    this.#ends.set(group, [...this.#ends.get(group) ?? [], final])
    for (const replica of group.replicas.values()) {
      for (const entry of replica.entries) this.#check(replica, entry, final)
    }
  }

  #check ({ group, broker }: ReplicaView, { base, term }: Entry, { end, firstTerm, lastTerm }: FinalEnd): void {
    if (base < end || term < firstTerm || term > lastTerm) return
    this.#violate(`${group.name}: broker ${broker} has offset ${base} of term ${term}, which was said to end at ${end}`)
  }
}
