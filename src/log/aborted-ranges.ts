/**
 * Aborted ranges, found by what they touch: each read of committed messages asks for those of some offsets, among up to 100,000.
 *
 * ```
 *  page  [ 3–9  5–6  7–40 ]   reach 40      by first offset; reach: the highest marker in it
 *  page  [ 41–44  42–43 ]     reach 44
 * ```
 * Pages that end before what is asked for are passed over. A transaction that was open for long does not make the search for others slower.
 */
import type { AbortedRange } from './aborted-range.ts'

/** Numbers of a range: producer id, first offset, marker. */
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
      // Most are added at the end: full pages stay full.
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
   * Returns the ranges that have something between `start` and `end`, by their first offsets.
   *
   * @param end  exclusive
   * @param max  with more of them, `end` in the answer is lower: the first one that was left out begins there. Those that begin at `start` or before are always in it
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

  /** Forgets the ranges that end before `offset`. */
  forgetBefore (offset: number): void {
    this.#pages = this.#pages.flatMap(page => {
      if (page.reach < offset) return []
      const numbers = page.numbers.filter((_, i) => page.numbers[i - i % width + 2]! >= offset)
      return numbers.length === page.numbers.length ? [page] : [{ numbers, reach: page.reach }]
    })
  }

  /** Three numbers for each range, by first offset: producer id, first offset, marker. */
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
