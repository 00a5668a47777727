/**
 * Estimates the age of a consumer group's first unread message from the time at which the partition's end offset was
 * seen to pass it. It reads no records and ignores their timestamps, which producers choose. After a restart or a
 * change of coordinator, the age of an existing backlog counts from the first observation.
 */

/** Records that the partition's end offset was `end` whenever it was sampled from `firstMs` to `lastMs`. */
interface Mark {
  readonly end: number
  readonly firstMs: number
  lastMs: number
}

const marksMax = 12

export class PartitionEnds {
  /** The end offsets that the partition was seen to have, oldest and lowest first. */
  #marks: Mark[] = []

  /** Records the current end offset, and drops the history below `unread`, the oldest offset any group needs. */
  observe (end: number, unread: number, nowMs: number): void {
    // If the end offset has decreased, the topic was deleted and created again, so forget its history.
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

  /** Drops the sample that matters least for accuracy: the one that leaves the smallest time gap for its age. */
  #thin (nowMs: number): void {
    const marks = this.#marks
    const costs = marks.slice(1, -1).map((_, index) =>
      (marks[index + 2]!.firstMs - marks[index]!.lastMs) / (nowMs - marks[index]!.lastMs + 1)
    )
    marks.splice(1 + costs.indexOf(Math.min(...costs)), 1)
  }
}
