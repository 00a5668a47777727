/**
 * The ranges of a log's offsets that are known to hold only intact batches, and no hidden one. Within such a *span*,
 * `sendfile` can pass batches to a client although the broker has not read them.
 *
 * ```
 *  [ span ......... ) hidden [ span .... ) unknown ........ [ span ... )
 * ```
 * Nothing is claimed about other offsets, so forgetting a span is always safe. See docs/internals/storage.md.
 */
import { assert } from '../../base/assert.ts'
import { partitionPoint } from '../../base/collections/partition-point.ts'

/** Ascending pairs of a start offset and an exclusive end. */
export type Spans = readonly number[]

/** Fewer bytes would be copied anyway. */
export const spanBytesMin = 64 * 1024
/** Beyond this number, a log forgets the shorter half of its spans. */
export const spansMax = 1024

export class VisibleSpans {
  #bounds: number[]
  /** The size of the last span, if {@link append} alone has built it. */
  #lastBytes = Infinity

  constructor (spans: Spans = []) {
    this.#bounds = [...spans]
  }

  get count (): number {
    return this.#bounds.length / 2
  }

  get memoryBytes (): number {
    return 8 * this.#bounds.length
  }

  /** Returns the end of the span that contains `offset`, or `offset` if there is none. */
  endOf (offset: number): number {
    const bounds = this.#bounds
    const last = bounds.length - 1
    if (last > 0 && offset >= bounds[last - 1]!) return Math.max(offset, bounds[last]!)
    const above = this.#countBelow(offset + 1)
    return above % 2 === 1 ? bounds[above]! : offset
  }

  /** Records a visible batch that lies after all spans. Hidden batches need no call. */
  append (start: number, end: number, bytes: number): void {
    const bounds = this.#bounds
    const last = bounds.length - 1
    if (last > 0 && bounds[last] === start) {
      bounds[last] = end
      this.#lastBytes += bytes
      return
    }
    if (this.#lastBytes < spanBytesMin) bounds.length -= 2
    bounds.push(start, end)
    this.#lastBytes = bytes
    this.#limit()
  }

  /** Adds spans that may touch or overlap known ones. */
  add (spans: Spans): void {
    for (let i = 0; i < spans.length; i += 2) {
      if (this.endOf(spans[i]!) < spans[i + 1]!) this.#set(spans[i]!, spans[i + 1]!, true)
    }
  }

  /** Makes `[start, end)` unknown. */
  forget (start: number, end: number): void {
    if (start < end) this.#set(start, end, false)
  }

  /** Returns up to `countMax` spans: the last one, which may still grow, and those with the most offsets. */
  longest (countMax = spansMax): number[] {
    const bounds = this.#bounds
    if (this.count <= countMax) return bounds.slice()
    const lengthOf = (index: number): number => bounds[2 * index + 1]! - bounds[2 * index]!
    const lengths = Float64Array.from({ length: this.count - 1 }, (_, index) => lengthOf(index)).sort()
    const lengthMin = lengths.at(1 - countMax)!
    // Of the spans with exactly that length, the oldest give way.
    let surplus = this.count - countMax - lengths.indexOf(lengthMin)
    const kept: number[] = []
    for (let index = 0; index < lengths.length; index++) {
      const isKept = lengthOf(index) > lengthMin || (lengthOf(index) === lengthMin && surplus-- <= 0)
      if (isKept) kept.push(bounds[2 * index]!, bounds[2 * index + 1]!)
    }
    return kept.concat(bounds.slice(-2))
  }

  /** @param countMax  2 or more */
  shrink (countMax: number): void {
    if (this.count > countMax) this.#bounds = this.longest(countMax)
  }

  checkInvariants (logEndOffset: number): void {
    const bounds = this.#bounds
    assert(bounds.every((offset, i) => i === 0 || offset > bounds[i - 1]!), 'spans ascend, and do not touch')
    assert(bounds.length % 2 === 0 && (bounds.at(-1) ?? 0) <= logEndOffset, 'every span ends in the log')
  }

  #set (start: number, end: number, isVisible: boolean): void {
    // An odd number of bounds lies below the offsets of a span. A new bound is needed where the neighbour differs.
    const [from, to] = [this.#countBelow(start), this.#countBelow(end + 1)]
    const differs = (count: number): boolean => (count % 2 === 1) !== isVisible
    this.#bounds.splice(from, to - from, ...differs(from) ? [start] : [], ...differs(to) ? [end] : [])
    this.#lastBytes = Infinity
    this.#limit()
  }

  #limit (): void {
    if (this.count > spansMax) this.shrink(spansMax / 2)
  }

  #countBelow (offset: number): number {
    return partitionPoint(this.#bounds.length, index => this.#bounds[index]! < offset)
  }
}
