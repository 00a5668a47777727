/**
 * Each replica knows of its log's transactions what the log says: which are open, what was aborted, and how many of a
 * producer have ended.
 */
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { transactionsIn, transactionsOf } from '../transaction-view.ts'

export class SameTransactions implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises

  constructor (violate: Violate, promises: Promises) {
    this.#promises = promises
    this.#violate = violate
  }

  stateSeen (group: GroupView, { broker, entries }: ReplicaView, snapshot: Uint8Array): void {
    // Of a log that begins later, only who has ended its transactions in it can be told from it.
    if ((entries[0]?.base ?? 0) > 0) return
    const found = transactionsOf(snapshot)
    const right = transactionsIn(entries, found?.settledEnd ?? 0, found?.filedEnd ?? 0)
    if (found === undefined && right.open.size === 0 && right.numbers.size === 0) return
    const wrong = differenceOf('open', found?.open, right.open) ??
      differenceOf('aborted', found?.aborted, right.aborted) ??
      (this.#promises.hasAged() ? undefined : wrongNumber(found?.numbers, right.numbers))
    if (wrong !== undefined) this.#violate('SameTransactions', `${group.name}: by its log, ${wrong} broker ${broker}`)
  }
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
