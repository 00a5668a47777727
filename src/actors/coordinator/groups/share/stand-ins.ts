/**
 * Lends the partitions of share group members that do not fetch to members that do. Locks keep the readers of a
 * partition apart, so a wrong guess costs only a change of assignment, and nothing here is logged. See
 * docs/internals/share-groups.md.
 */
import type { TopicId } from '../../../../base/ids.ts'
import { merged, type NamedPartitions } from '../assigned/partitions.ts'

/** A member counts as absent after this time without a report. Idle leaders report every 5 s. */
const absentMs = 7000
/** A stand-in must have fetched for this long, or members that are all slow would keep trading partitions. */
const steadyMs = 3000
const reviewMs = 500

type Assignment = readonly NamedPartitions[]

interface Reader {
  /** The first and the last report of its fetches since it joined or was absent. */
  sinceMs: number
  heardMs: number
  isStopping: boolean
  /** What the assignor had given it at the last review, and what it should read instead. */
  own: Assignment
  revised: Assignment
}

const isAbsent = ({ isStopping, heardMs }: Reader, now: number): boolean => isStopping || now - heardMs > absentMs
const isSteady = (reader: Reader, now: number): boolean =>
  !isAbsent(reader, now) && reader.heardMs - reader.sinceMs >= steadyMs

export class StandIns {
  readonly #readers = new Map<string, Reader>()
  #reviewAt = 0

  /** Returns what a member should read, given its own partitions. */
  revise (memberId: string, own: Assignment): Assignment {
    const reader = this.#readers.get(memberId)
    return reader?.own === own ? reader.revised : own
  }

  noteFetch (holderId: string, now: number): void {
    // The SDK adds a suffix to its member id after a lost acknowledgement.
    const reader = this.#readers.get(holderId) ?? this.#readers.get(holderId.replace(/-\w{1,3}$/, ''))
    if (reader === undefined) return
    reader.sinceMs = isAbsent(reader, now) ? now : Math.min(reader.sinceMs, now)
    reader.heardMs = now
  }

  /** @param assignments  the assignor's result for all members */
  noteHeartbeat (
    memberId: string,
    isStopping: boolean,
    assignments: ReadonlyMap<string, Assignment>,
    now: number
  ): void {
    const reader = this.#readerOf(memberId, now)
    const hasChanged = reader.own !== assignments.get(memberId) || (isStopping && !reader.isStopping)
    reader.isStopping ||= isStopping
    if (!hasChanged && now < this.#reviewAt) return
    this.#reviewAt = now + reviewMs
    for (const id of this.#readers.keys()) if (!assignments.has(id)) this.#readers.delete(id)
    for (const [id, own] of assignments) Object.assign(this.#readerOf(id, now), { own, revised: own })
    if (this.#readers.values().some(each => isAbsent(each, now))) this.#lend(now)
  }

  #readerOf (memberId: string, now: number): Reader {
    let reader = this.#readers.get(memberId)
    if (reader === undefined) {
      this.#readers.set(memberId, reader = { sinceMs: Infinity, heardMs: now, isStopping: false, own: [], revised: [] })
    }
    return reader
  }

  /** Every subscriber of a topic owns a partition of it, so the owners are also the possible stand-ins. */
  #lend (now: number): void {
    const shares = this.#readers.values().flatMap(reader => reader.own.map(topic => ({ reader, topic })))
    const loans: Array<{ readonly reader: Reader, readonly topic: NamedPartitions }> = []
    const continued = new Set<TopicId>()
    for (const [id, owners] of Map.groupBy(shares, ({ topic }) => topic.id)) {
      const staying = owners.filter(({ reader }) => !reader.isStopping)
      if (staying.length === 0) continue
      continued.add(id)
      const present = staying.filter(({ reader }) => !isAbsent(reader, now))
      const steady = present.filter(({ reader }) => isSteady(reader, now))
      // Without a steady member, only the partitions that would have no member at all are lent.
      const [keepers, standIns] = steady.length > 0 ? [present, steady] : [staying, staying]
      const partitionsOf = (some: typeof owners): Set<number> => new Set(some.flatMap(({ topic }) => topic.partitions))
      for (const [at, partition] of [...partitionsOf(owners).difference(partitionsOf(keepers))].entries()) {
        const { reader, topic } = standIns[at % standIns.length]!
        loans.push({ reader, topic: { ...topic, partitions: [partition] } })
      }
    }
    for (const [reader, lent] of Map.groupBy(loans, ({ reader }) => reader)) {
      reader.revised = merged([...reader.own, ...lent.map(({ topic }) => topic)])
    }
    // Other absent members keep their partitions, because only a fetch can show that they are back.
    for (const reader of this.#readers.values()) {
      if (reader.isStopping) reader.revised = reader.own.filter(({ id }) => !continued.has(id))
    }
  }
}
