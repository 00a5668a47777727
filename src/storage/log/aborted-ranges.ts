/**
 * An index of the offset ranges of aborted transactions, of which there may be up to 100,000. Each read of committed
 * messages looks up the ranges that overlap its offsets.
 *
 * ```
 *  page  [ 3–9  5–6  7–40 ]   reach 40      ordered by first offset; reach is the page's highest marker
 *  page  [ 41–44  42–43 ]     reach 44
 * ```
 * A lookup skips the pages that end before the requested offsets, so a long transaction does not slow down the search
 * for others.
 */
import type { AbortedRange } from './aborted-range.ts'

/** Each aborted transaction takes three numbers: its producer id, first offset, and the offset of its abort record. */
const width = 3
const pageNumbersMax = width * 256

interface Page {
  readonly numbers: number[]
  reach: number
}

export class AbortedRanges {
  #pages: Page[] = []

  get count (): number {
    return this.#pages.reduce((sum, { numbers }) => sum + numbers.length / width, 0)
  }

  add ({ producerId, first, marker }: AbortedRange): void {
    const index = Math.max(0, this.#pages.findLastIndex(({ numbers }) => numbers[1]! < first))
    const page = this.#pages[index]
    if (page === undefined) {
      this.#pages.push({ numbers: [producerId, first, marker], reach: marker })
      return
    }
    const { numbers } = page
    let at = numbers.length
    while (at > 0 && numbers[at - 2]! > first) at -= width
    if (numbers.length === pageNumbersMax) {
      // The page is full. Most new ranges sort after all others in the page, so they can start a new page without
      // splitting this one.
      if (at === numbers.length) {
        this.#pages.splice(index + 1, 0, { numbers: [producerId, first, marker], reach: marker })
        return
      }
      const rest = numbers.splice(at)
      this.#pages.splice(index + 1, 0, { numbers: rest, reach: reachOf(rest) })
      page.reach = reachOf(numbers)
    }
    numbers.splice(at, 0, producerId, first, marker)
    page.reach = Math.max(page.reach, marker)
  }

  /**
   * Returns the ranges that overlap `[start, end)`, ordered by first offset.
   *
   * @param max  limits the number of ranges. If there are more, the returned `end` is lowered to the first offset of
   *   the first omitted range. Ranges that begin at or before `start` are always included.
   */
  touching (
    start: number,
    end: number,
    max: number
  ): { readonly ranges: readonly AbortedRange[], readonly end: number } {
    const ranges: AbortedRange[] = []
    for (const { numbers, reach } of this.#pages) {
      if (numbers[1]! >= end) break
      if (reach < start) continue
      for (let i = 0; i < numbers.length; i += width) {
        const first = numbers[i + 1]!
        const marker = numbers[i + 2]!
        if (first >= end) break
        if (marker < start) continue
        if (ranges.length >= max && first > start) return { ranges, end: first }
        ranges.push({ producerId: numbers[i]!, first, marker })
      }
    }
    return { ranges, end }
  }

  /** Removes the ranges that end before `offset`. */
  forgetBefore (offset: number): void {
    this.#pages = this.#pages.flatMap(page => {
      if (page.reach < offset) return []
      const numbers = page.numbers.filter((_, i) => page.numbers[i - i % width + 2]! >= offset)
      return numbers.length === page.numbers.length ? [page] : [{ numbers, reach: page.reach }]
    })
  }

  /** Returns the ranges in order, flattened to three numbers each: producer id, first offset, abort record offset. */
  toNumbers (): number[] {
    return this.#pages.flatMap(({ numbers }) => numbers)
  }

  /** @param numbers  as {@link toNumbers} returns them */
  static from (numbers: readonly number[]): AbortedRanges {
    const ranges = new AbortedRanges()
    for (let i = 0; i < numbers.length; i += pageNumbersMax) {
      const page = numbers.slice(i, i + pageNumbersMax)
      ranges.#pages.push({ numbers: page, reach: reachOf(page) })
    }
    return ranges
  }
}

function reachOf (numbers: readonly number[]): number {
  let reach = -1
  for (let i = 2; i < numbers.length; i += width) reach = Math.max(reach, numbers[i]!)
  return reach
}
