/** What one partition has acknowledged and promised, and the comparison with what it serves after a fault. */
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { batchOf, type ReadRecord } from '../../broker/requests.ts'

export interface SegmentFile {
  readonly base: number
  readonly bytes: Buffer
}

/** Offsets that are lost. The end is exclusive. */
export interface Loss {
  readonly fromOffset: number
  readonly endOffset: number
}

export interface Verdict {
  readonly faults: string[]
  /** The number of acknowledged records that are gone, whether promised or not. */
  readonly lostCount: number
  /** The loss that the files proved, and that the broker must therefore report. */
  readonly shown: Loss | undefined
  /** The first offset that was lost although the file system stayed mounted. The broker must report that too. */
  readonly evictedFrom?: number
}

/** The length of a batch's offset and length, and the position after its term. */
const [prefixBytes, termEnd] = [12, 16]

export class Ledger {
  /** The records that were acknowledged or served, in their order. */
  #known: ReadRecord[] = []
  /** Known records whose offsets have been acknowledged again since the last comparison. */
  #displaced: ReadRecord[] = []
  readonly #sent = new Set<string>()
  /** The records below this offset must survive a power loss. */
  #promisedEnd = 0

  get end (): number {
    return (this.#known.at(-1)?.offset ?? -1) + 1
  }

  /** Returns a value that has not been sent before. */
  newValue (bytes: number): string {
    const value = ''.padEnd(bytes, `${this.#sent.size} `)
    this.#sent.add(value)
    return value
  }

  acknowledge (offset: number, value: string): void {
    while (offset < this.end) this.#displaced.unshift(this.#known.pop()!)
    this.#known.push({ offset, value })
  }

  promise (end = this.end): void {
    this.#promisedEnd = Math.max(this.#promisedEnd, end)
  }

  /**
   * Judges all that the partition serves, and continues from there.
   * @param files  the segments as the broker found them, if the page cache was lost. Otherwise nothing may be missing,
   *   unless `mayEvict` is set: after write errors, the kernel may evict the failed pages at any time.
   */
  compare (served: ReadRecord[], files?: readonly SegmentFile[], mayEvict = false): Verdict {
    const values = new Map(served.map(({ offset, value }) => [offset, value]))
    const lost = this.#known.filter(({ offset, value }) => values.get(offset) !== value)
    const displaced = this.#displaced.splice(0)
    const evicted = files === undefined ? [...displaced, ...lost] : displaced
    const broken = [...displaced, ...lost].filter(record =>
      record.offset < this.#promisedEnd || (!mayEvict && evicted.includes(record))
    )
    this.#known = served
    if (files !== undefined) this.#promisedEnd = this.end
    const faults: string[] = []
    if (broken.length > 0) faults.push(`the promised offsets ${broken[0]!.offset} to ${broken.at(-1)!.offset} are lost`)
    if (lost.some(({ offset }) => offset < this.end)) faults.push(`offset ${lost[0]!.offset} is lost before the end`)
    if (served.some(({ value }) => !this.#sent.has(value))) faults.push('a record was served that was never sent')
    if (new Set(values.values()).size < served.length) faults.push('a record was served twice')
    return {
      faults,
      lostCount: displaced.length + lost.length,
      shown: shownLoss(lost, files ?? []),
      ...evicted.length > 0 && { evictedFrom: evicted[0]!.offset }
    }
  }
}

/** A log that merely ends early looks complete. A later segment proves a loss, and so does a later whole batch. */
function shownLoss (lost: readonly ReadRecord[], files: readonly SegmentFile[]): Loss | undefined {
  const last = files.at(-1)
  if (lost.length === 0 || last === undefined) return undefined
  const shown = lost.findLast(record => record.offset < last.base || holds(last, record))
  return shown && { fromOffset: lost[0]!.offset, endOffset: shown.offset + 1 }
}

function holds ({ bytes }: SegmentFile, { offset, value }: ReadRecord): boolean {
  const batch = batchOf([value])
  stamp(batch, 0, offset, 0)
  const at = bytes.indexOf(batch.subarray(0, prefixBytes))
  return at >= 0 && bytes.subarray(at + termEnd, at + batch.length).equals(batch.subarray(termEnd))
}
