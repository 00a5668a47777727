/**
 * Each replica knows of its log's transactions what the log says: which are open, what was aborted, and how many of a
 * producer have ended.
 *
 * Compaction may take decided transactions out of a log, but never the marker of a batch or a snapshot that needs it.
 */
import { markersOf } from '../compaction-view.ts'
import { type Entry, entryAt, type GroupView, type ReplicaView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { transactionsIn, transactionsOf, type TransactionsSeen } from '../transaction-view.ts'

export class SameTransactions implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises

  constructor (violate: Violate, promises: Promises) {
    this.#promises = promises
    this.#violate = violate
  }

  stateSeen (group: GroupView, replica: ReplicaView, snapshot: Uint8Array): void {
    const { broker, entries } = replica
    if (group.cleanTo > 0) return this.#checkCompacted(group, replica, snapshot)
    // Of a log that begins later, only who has ended its transactions in it can be told from it.
    if ((entries[0]?.base ?? 0) > 0) return
    const found = transactionsOf(snapshot)
    const right = transactionsIn(entries, found?.settledEnd ?? 0, found?.filedEnd ?? 0)
    if (found === undefined && right.open.size === 0 && right.numbers.size === 0) return
    // Files with pending messages stay below the start of the log, where no reader needs aborted ranges.
    const readable = (ranges: Iterable<string> = []): Set<string> =>
      new Set([...ranges].filter(range => Number(range.split(' to ')[1]) >= group.start))
    const wrong = differenceOf('open', found?.open, right.open) ??
      differenceOf('aborted', readable(found?.aborted), readable(right.aborted)) ??
      (this.#promises.hasAged() ? undefined : wrongNumber(found?.numbers, right.numbers))
    if (wrong !== undefined) this.#violate('SameTransactions', `${group.name}: by its log, ${wrong} broker ${broker}`)
  }

  swapped (group: GroupView, replica: ReplicaView, purged: readonly Entry[], snapshots: readonly number[]): void {
    this.#checkMarkers(group, replica)
    if (purged.length === 0) return
    for (const [base, marker] of markersOf(group.committed)) {
      const snapshot = snapshots.find(offset => base < offset && offset <= marker.base)
      if (snapshot === undefined || !purged.some(({ base }) => base === marker.base)) continue
      this.#fail(group, replica, `has purged the marker at ${marker.base}, which its snapshot at ${snapshot} needs`)
    }
  }

  /** Each batch that is still transactional has its own marker, if the log reaches that far. */
  #checkMarkers (group: GroupView, replica: ReplicaView): void {
    const found = markersOf(replica.stored)
    for (const [base, marker] of markersOf(replica.entries)) {
      if (base < group.start || entryAt(replica.stored, base)?.isTransactional !== true) continue
      if (found.get(base)?.base === marker.base) continue
      this.#fail(group, replica, `has a transactional batch at ${base} without its marker at ${marker.base}`)
    }
  }

  /**
   * A replica may have seen any part of a transaction that compaction has removed since. So it knows at most what the
   * original log says, and at least what its files say.
   */
  #checkCompacted (group: GroupView, replica: ReplicaView, snapshot: Uint8Array): void {
    this.#checkMarkers(group, replica)
    const { entries, stored } = replica
    if ((entries[0]?.base ?? 0) > 0 || group.start > 0) return
    const found = transactionsOf(snapshot)
    const [most, least] = [entries, stored].map(log =>
      transactionsIn(log, found?.settledEnd ?? 0, found?.filedEnd ?? 0)
    ) as [TransactionsSeen, TransactionsSeen]
    for (const what of ['open', 'aborted'] as const) {
      const known = found?.[what] ?? new Set()
      const [wrong, missing] = [uncovered(known, most[what]), uncovered(least[what], known)]
      if (wrong !== undefined) this.#fail(group, replica, `wrongly takes producer ${wrong} for ${what}`)
      if (missing !== undefined) this.#fail(group, replica, `does not know that producer ${missing} is ${what}`)
    }
  }

  #fail (group: GroupView, { broker }: ReplicaView, what: string): void {
    this.#violate('SameTransactions', `${group.name}: broker ${broker} ${what}`)
  }
}

/**
 * Returns one of `parts` for which `wholes` has no transaction with the same producer and marker that begins no later.
 */
function uncovered (parts: ReadonlySet<string>, wholes: ReadonlySet<string>): string | undefined {
  const parse = (text: string): number[] => text.split(/ from | to /).map(Number)
  const known = [...wholes].map(parse)
  return [...parts].find(part => {
    const [producerId, first, marker] = parse(part)
    return !known.some(whole => whole[0] === producerId && whole[1]! <= first! && whole[2] === marker)
  })
}

function differenceOf (
  what: string,
  found: ReadonlySet<string> = new Set(),
  right: ReadonlySet<string>
): string | undefined {
  const missing = right.difference(found)
  const wrong = found.difference(right)
  return missing.size + wrong.size === 0
    ? undefined
    : `these are ${what}: ${[...missing].join(', ')}; and these are not: ${
      [...wrong].join(', ')
    }; the other way round for`
}

/** Whoever was forgotten has none. */
function wrongNumber (
  found: ReadonlyMap<number, number> = new Map(),
  right: ReadonlyMap<number, number>
): string | undefined {
  const wrong = [...right].find(([producerId, number]) => found.get(producerId) !== number)
  return wrong === undefined
    ? undefined
    : `producer ${wrong[0]} has ended transaction ${wrong[1]}, and ${found.get(wrong[0])} for`
}
