/**
 * Estimates how old a group's first unread message is, without reading it: from the times at which the partition's end
 * was seen to pass that offset. The timestamps of records, which producers choose, play no part. After a restart or a
 * change of the coordinator, an older backlog counts from the first reading.
 */

/** The partition ended at `end` in all readings from `firstMs` to `lastMs`. */
interface Mark {
  readonly end: number
  readonly firstMs: number
  lastMs: number
}

const marksMax = 12

export class PartitionEnds {
  /** By ascending end and time. */
  #marks: Mark[] = []

  /** @param unread  the lowest offset that any group has yet to read; earlier marks are dropped */
  observe (end: number, unread: number, nowMs: number): void {
    // A lower end belongs to a topic that was created again.
    if (end < (this.#marks.at(-1)?.end ?? 0)) this.#marks = []
    const marks = this.#marks
    if (marks.at(-1)?.end === end) marks.at(-1)!.lastMs = nowMs
    else marks.push({ end, firstMs: nowMs, lastMs: nowMs })
    while (marks.length > 1 && marks[1]!.end <= unread) marks.shift()
    if (marks.length > marksMax) this.#thin(nowMs)
  }

  ageMs (offset: number, nowMs: number): number {
    const index = this.#marks.findIndex(({ end }) => end > offset)
    if (index < 0) return 0
    const [before, after] = [this.#marks[index - 1], this.#marks[index]!]
    if (before === undefined) return nowMs - after.firstMs
    const share = (offset + 1 - before.end) / (after.end - before.end)
    return nowMs - (before.lastMs + share * (after.firstMs - before.lastMs))
  }

  /** Removes the mark whose neighbours are closest for their age, which keeps the relative error small. */
  #thin (nowMs: number): void {
    const marks = this.#marks
    const costs = marks.slice(1, -1).map((_, index) =>
      (marks[index + 2]!.firstMs - marks[index]!.lastMs) / (nowMs - marks[index]!.lastMs + 1)
    )
    marks.splice(1 + costs.indexOf(Math.min(...costs)), 1)
  }
}
