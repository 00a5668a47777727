/** The transactions of a log by plain rules: what each replica's own view of them is compared with. */
import { decode } from '../../src/base/encoding/msgpack.ts'
import type { Entry } from './group-view.ts'
import { ownerIn } from './snapshot.ts'

export interface TransactionsSeen {
  /** `PRODUCER from OFFSET`. */
  readonly open: ReadonlySet<string>
  /**
   * `PRODUCER from OFFSET to OFFSET`, of those whose marker counts for good, and is not left to the files of closed
   * segments.
   */
  readonly aborted: ReadonlySet<string>
  /** By producer: the number of its last transaction that has ended. */
  readonly numbers: ReadonlyMap<number, number>
}

type Saved = readonly [
  settledEnd: number,
  transactions: readonly number[],
  aborted: readonly number[],
  filedEnd: number
]
type SavedProducer = readonly [
  id: number,
  epoch: number,
  timestamp: number,
  batches: readonly number[],
  floor?: readonly number[],
  ended?: readonly number[]
]

/**
 * @param settledEnd  exclusive: markers below count for good
 * @param filedEnd    exclusive: what was aborted below is in files
 */
export function transactionsIn (entries: readonly Entry[], settledEnd: number, filedEnd: number): TransactionsSeen {
  const open = new Map<number, number>()
  const aborted = new Set<string>()
  const numbers = new Map<number, number>()
  for (const { base, producerId, isTransactional, marker } of entries) {
    if (marker !== undefined) {
      // Readers of committed messages get no abort marker, also where nothing was written.
      if (!marker.isCommit && base < settledEnd && base >= filedEnd) {
        aborted.add(`${producerId} from ${open.get(producerId) ?? base} to ${base}`)
      }
      open.delete(producerId)
      numbers.set(producerId, marker.number)
    } else if (isTransactional && !open.has(producerId)) open.set(producerId, base)
  }
  return { open: new Set(Array.from(open, ([producerId, first]) => `${producerId} from ${first}`)), aborted, numbers }
}

/**
 * What a partition's snapshot says, with the offset below which its markers count for good; undefined: of no
 * transaction.
 */
export function transactionsOf (
  snapshot: Uint8Array
): TransactionsSeen & { readonly settledEnd: number, readonly filedEnd: number } | undefined {
  const [form, producers, , transactions] = ownerIn(snapshot)
  if (form !== 'partition-2') return undefined
  const [settledEnd, fields, ranges, filedEnd] = transactions as Saved
  const open = new Set<string>()
  for (let i = 0; i < fields.length; i += 5) if (fields[i + 3] === -1) open.add(`${fields[i]} from ${fields[i + 2]}`)
  const aborted = new Set<string>()
  for (let i = 0; i < ranges.length; i += 3) aborted.add(`${ranges[i]} from ${ranges[i + 1]} to ${ranges[i + 2]}`)
  const [, ...known] = decode<[number, ...SavedProducer[]]>(producers as Uint8Array)
  const numbers = new Map(
    known.flatMap(([id, , , , , ended = []]): Array<[number, number]> => ended.length === 0 ? [] : [[id, ended[0]!]])
  )
  return { settledEnd, filedEnd, open, aborted, numbers }
}
