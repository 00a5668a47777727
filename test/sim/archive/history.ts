/** What the archive of one partition should hold, by plain rules over its committed log and the committed metadata. */
import { sizeOf } from '../../../src/storage/objects/objects.ts'
import type { ArchiveExtent } from '../../../src/protocol/domain/archive.ts'
import { controlRecordOf } from '../../../src/protocol/record/control-record.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { maxTimestampOf } from '../../../src/protocol/record/record-batch.ts'
import { typeOf } from '../compaction-view.ts'
import type { Entry, GroupView } from '../group-view.ts'

export interface TopicFacts {
  readonly name: string
  /** Infinity once the topic is deleted. */
  generation: number
  /** The date at which each generation ended. */
  readonly endedMs: number[]
  /** The settings that it was created with. */
  readonly config: Readonly<Record<string, string>>
  /** Its own limits, or else the agreed defaults. Infinity means no limit. */
  retentionMs: number
  retentionBytes: number
}

export interface Upload {
  readonly generation: number
  readonly row: ArchiveExtent
  /** The start that the entry sets. */
  readonly offset: number
}

export interface Start {
  readonly offset: number
  /** The date of its commit. */
  readonly wallMs: number
  readonly endsExtent: boolean
}

const decoded = new WeakMap<Entry, Upload>()

export function uploadOf (entry: Entry): Upload | undefined {
  if (typeOf(entry) !== ControlType.archived) return undefined
  if (!decoded.has(entry)) decoded.set(entry, controlRecordOf(entry.batch!) as unknown as Upload)
  return decoded.get(entry)
}

export const startSetBy = (entry: Entry): number => entry.deletesBefore ?? uploadOf(entry)?.offset ?? 0

/** Returns the start that the committed entries below `end` have set. */
export const committedStartOf = ({ committed }: GroupView, end = Infinity): number =>
  committed.reduce((start, entry) => entry.end <= end ? Math.max(start, startSetBy(entry)) : start, 0)

export class History {
  readonly group: GroupView
  readonly topic: TopicFacts
  /** The highest offset in any DeleteRecords request so far. */
  deletionEnd = 0
  /** The highest offset in an acknowledged one. */
  deletedEnd = 0
  /** The highest start that any replica's log has had. */
  localStart = 0
  /** Each committed start. */
  readonly starts: Start[] = []
  /** The highest start that an entry or a response has named. */
  checkedStart = 0
  /** Whether its only replica has had a full disk. */
  wasFullAlone = false
  /** Whether a power cut has taken committed batches from its only replica. */
  hasLostTail = false
  #justified = 0

  constructor (group: GroupView, topic: TopicFacts) {
    this.group = group
    this.topic = topic
  }

  get uploads (): Upload[] {
    return this.group.committed.flatMap(entry => uploadOf(entry) ?? [])
  }

  get start (): number {
    return committedStartOf(this.group)
  }

  /** The committed extents of the present generation that have neither expired nor been replaced. */
  get rows (): ArchiveExtent[] {
    const { start } = this
    let extents: ArchiveExtent[] = []
    for (const { generation, row: extent } of this.uploads) {
      const end = extents.at(-1)?.end ?? 0
      if (generation < this.topic.generation || extent.end <= end) continue
      extents = [...extents.filter(other => other.start < extent.start), extent]
    }
    return extents.filter(({ end }) => end > start)
  }

  /** Returns the offset below which messages may be gone by this true date. */
  justifiedStart (wallMs: number): number {
    const { committed, committedEnd, replicas } = this.group
    const { generation, retentionMs, retentionBytes } = this.topic
    const young = committed.find(({ control, batch }) => !control && maxTimestampOf(batch!, 0) >= wallMs - retentionMs)
    // Retention counts the batches that a replica has not committed too.
    const known = new Set(committed.map(({ base, term }) => `${base} ${term}`))
    let bytes = Math.max(
      0,
      ...replicas.values().map(({ entries }) =>
        sizeOf(entries.filter(({ base, term }) => !known.has(`${base} ${term}`)))
      )
    )
    const fitting = committed.findLast(entry => (bytes += entry.bytes) >= retentionBytes)
    const dropped = this.uploads.filter(upload => upload.generation < generation).map(({ row: extent }) => extent.end)
    const ends = [young?.base ?? committedEnd, fitting?.base ?? 0, this.deletionEnd, ...dropped]
    return (this.#justified = Math.max(this.#justified, ...ends))
  }
}
