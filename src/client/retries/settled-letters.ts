/**
 * Tracks which dead letters are settled, meaning redriven or dropped. Records in a log cannot be changed, so a list
 * of the settled offsets is appended to the letters' partition, in the same transaction that redrives them:
 *
 * ```
 *  orders.billing.dlq, partition 0:   17 letter | 18 letter | 20 letter | 21 letter | 23 list "17-18,21"
 * ```
 */
import { partitionPoint } from '../../base/collections/partition-point.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'

/**
 * The header of a record that is not a dead letter, but lists the offsets of letters that were redriven or dropped. Its
 * value is `redrive` or `drop`.
 */
export const settledHeader = 'ringmq-dlq-settled'

/** An inclusive range of offsets in which every dead letter was resent or dropped. Not every offset holds one. */
interface Range {
  readonly first: number
  last: number
}

/**
 * Builds a list such as `17-18,21` of the dead letters in one partition that were resent for processing or dropped.
 * Offsets must be added in ascending order.
 */
export class SettledList {
  readonly #ranges: Range[] = []
  #isInterrupted = true

  add (offset: number): void {
    if (this.#isInterrupted) this.#ranges.push({ first: offset, last: offset })
    else this.#ranges.at(-1)!.last = offset
    this.#isInterrupted = false
  }

  /** Makes the next {@link add} begin a new range. Call it for a dead letter that must be left out of the list. */
  interrupt (): void {
    this.#isInterrupted = true
  }

  toString (): string {
    return this.#ranges.map(({ first, last }) => first === last ? String(first) : `${first}-${last}`).join()
  }
}

export class SettledLetters {
  /** The offset ranges of the redriven or dropped dead letters in each partition, sorted and disjoint. */
  readonly #ranges = new Map<number, Range[]>()

  /** Collects the offsets of redriven and dropped letters from the records of a dead-letter topic. */
  static async among (messages: AsyncIterable<ConsumedMessage>): Promise<SettledLetters> {
    const settled = new SettledLetters()
    const found = new Map<number, Range[]>()
    for await (const message of messages) {
      if (!isSettledList(message)) continue
      const ranges = [...String(message.value).matchAll(/(\d+)(?:-(\d+))?/g)].map(([, first, last = first]) => ({
        first: Number(first),
        last: Number(last)
      }))
      found.set(message.partition, (found.get(message.partition) ?? []).concat(ranges))
    }
    for (const [partition, ranges] of found) settled.#ranges.set(partition, merged(ranges))
    return settled
  }

  has ({ partition, offset }: Pick<ConsumedMessage, 'partition' | 'offset'>): boolean {
    const ranges = this.#ranges.get(partition) ?? []
    const range = ranges[partitionPoint(ranges.length, index => ranges[index]!.last < offset)]
    return range !== undefined && range.first <= offset
  }
}

export const isSettledList = ({ headers }: ConsumedMessage): boolean => Object.hasOwn(headers, settledHeader)

/** Sorts and merges offset ranges. Overlaps occur because a range may include dead letters handled earlier. */
function merged (ranges: Range[]): Range[] {
  const apart: Range[] = []
  for (const range of ranges.sort((a, b) => a.first - b.first)) {
    const before = apart.at(-1)
    if (before !== undefined && range.first <= before.last) before.last = Math.max(before.last, range.last)
    else apart.push(range)
  }
  return apart
}
