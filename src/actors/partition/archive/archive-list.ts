/** The extents that say which offsets of a partition are in the archive. They are derived from entries of its log. */
import { assert } from '../../../base/assert.ts'
import type { ArchiveExtent } from '../../../protocol/domain/archive.ts'

interface Entry {
  /** The entry's own offset. */
  readonly at: number
  readonly generation: number
  readonly row: ArchiveExtent
}

/** The extents of one generation. They are contiguous, and the first may begin below the partition's start. */
export interface ArchiveExtents {
  readonly generation: number
  readonly rows: readonly ArchiveExtent[]
  /**
   * The end of the last extent. It stays when that extent expires, so that a replay of its entry cannot bring it back.
   */
  readonly end: number
  /**
   * The offset of the last entry that found no extent before its own, or -1 if an import or salvage made the extents.
   */
  readonly begunAt: number
}

export type ArchiveSnapshot = readonly [committed: ArchiveExtents, uncommitted: readonly Entry[]]

const noExtents = (generation: number): ArchiveExtents => ({ generation, rows: [], end: 0, begunAt: -1 })

export class ArchiveList {
  /** Only these extents allow local files to be deleted. */
  committed: ArchiveExtents
  /** A leader writes an entry only when the previous one is committed, so only a replay leaves many here. */
  #uncommitted: Entry[]
  #known: ArchiveExtents | undefined

  constructor ([committed, uncommitted]: ArchiveSnapshot = [noExtents(0), []]) {
    this.committed = committed
    this.#uncommitted = [...uncommitted]
  }

  /**
   * The extents that reads use. They include the uncommitted ones, because a restart may forget a commit after which
   * files were deleted. Reading them is safe, since only committed batches are uploaded.
   */
  get known (): ArchiveExtents {
    if (this.isSettled) return this.committed
    this.#known ??= this.#uncommitted.reduce(withEntry, this.committed)
    return this.#known
  }

  get isSettled (): boolean {
    return this.#uncommitted.length === 0
  }

  get hasExtents (): boolean {
    return this.known.rows.length > 0
  }

  /** Returns the first archived offset, or Infinity unless the extents reach the log's `visibleStart`. */
  startBefore (visibleStart: number): number {
    const { rows: extents, end } = this.known
    return extents.length > 0 && end >= visibleStart ? extents[0]!.start : Infinity
  }

  add (at: number, generation: number, extent: ArchiveExtent): void {
    this.#uncommitted.push({ at, generation, row: extent })
    this.#known = undefined
  }

  /**
   * Applies the entries below `end`, and drops the extents that end at or below the committed `start`.
   * @param generation  that of the topic's settings, which ends all earlier ones
   */
  commit (end: number, start: number, generation: number): void {
    let next = this.committed.generation < generation ? noExtents(generation) : this.committed
    while ((this.#uncommitted[0]?.at ?? end) < end) next = withEntry(next, this.#uncommitted.shift()!)
    if ((next.rows[0]?.end ?? Infinity) <= start) {
      next = { ...next, rows: next.rows.filter(extent => extent.end > start) }
    }
    if (next !== this.committed) this.#known = undefined
    this.committed = next
  }

  truncate (end: number): void {
    this.#uncommitted = this.#uncommitted.filter(({ at }) => at < end)
    this.#known = undefined
  }

  /**
   * Includes the committed extents even if their entries lie beyond `below`, because the files before it may be gone.
   */
  snapshot (below: number): ArchiveSnapshot {
    return [this.committed, this.#uncommitted.filter(({ at }) => at < below)]
  }

  checkInvariants (logEnd: number): void {
    const { rows: extents, end } = this.known
    assert(
      extents.every((extent, i) => extent.start < extent.end && extent.end === (extents[i + 1]?.start ?? end)),
      'rows have no hole'
    )
    assert(
      this.#uncommitted.every(({ at, row: extent }) => extent.end <= at && at < logEnd),
      'an entry follows its batches'
    )
  }
}

function withEntry (list: ArchiveExtents, { at, generation, row: extent }: Entry): ArchiveExtents {
  if (generation < list.generation || (generation === list.generation && extent.end <= list.end)) return list
  // A leader leaves out offsets only if the start has passed them. An extent that begins earlier replaces the last one.
  const follows = generation === list.generation && extent.start <= list.end && list.rows.length > 0
  const kept = follows ? list.rows.filter(({ start }) => start < extent.start) : []
  return { generation, rows: [...kept, extent], end: extent.end, begunAt: follows ? list.begunAt : at }
}
