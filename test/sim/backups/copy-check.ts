/**
 * Compares one partition of a backup with the log as it was first committed. A run restores only one of its backups,
 * but checks all of them in this way.
 *
 * - BackupIsPrefix: the copy holds only committed batches, and all that were committed before the cut and not deleted.
 * - SameTable: a compacted copy gives the table that the partition had at the copy's end.
 * - BodyThere: the copy holds the body of every message and job that was pending at its end.
 */
import type { PartitionCopy } from '../../../src/backup/manifest.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { MemoryStore } from '../../backup/memory-store.ts'
import { committedRecords, differenceOf, markersOf, originalsOf, tableOf, typeOf } from '../compaction-view.ts'
import { entriesIn } from '../entries.ts'
import { type Entry, entryAt, type GroupView } from '../group-view.ts'
import { PlainSlots } from '../pending-view.ts'
import type { Count } from './pipeline.ts'

export const folderOf = ({ topicId, partition }: PartitionCopy): string => `${topicId}-${partition}`

/** A coordinator's snapshot does not count Raft's own batches at the end of its log. */
const raftTypes: readonly number[] = [ControlType.leaderChange, ControlType.configuration]

export interface CopyFacts {
  readonly copy: PartitionCopy
  readonly store: MemoryStore
  readonly group: GroupView
  /** The end of the committed batches when the cut began. */
  readonly endMin: number
  readonly count: Count
}

/** Returns what is wrong with a copy, by invariant. */
export function problemsOf (facts: CopyFacts): Record<string, string | undefined> {
  const { copy, store } = facts
  const stored = copy.chunks.flatMap(({ name }) => {
    const { bytes } = store.objects.get(name)!
    const entries = entriesIn(bytes, bytes.length, true)
    return typeof entries === 'number' ? [] : entries.filter(({ end }) => end > copy.firstOffset)
  })
  return {
    BodyThere: lostBody(facts, stored),
    BackupIsPrefix: wrongPrefix(facts, stored),
    SameTable: wrongTable(facts, stored)
  }
}

function wrongPrefix ({ copy, group, endMin }: CopyFacts, stored: readonly Entry[]): string | undefined {
  const { topic, firstOffset, logStart, end } = copy
  const missed = group.committed.find(entry => entry.base >= end && !raftTypes.includes(typeOf(entry)))?.base ??
    Infinity
  if (missed < endMin) return `it ends at ${end}, but offset ${missed} was committed before the cut`
  if (end > group.committedEnd) return `it ends at ${end}, beyond the committed batches`
  if (!topic.startsWith('__') && logStart > Math.max(group.start, group.removedEnd)) {
    return `it starts at ${logStart}, although no replica has deleted that much`
  }
  let next = firstOffset as number
  for (const entry of stored) {
    if (Math.max(entry.base, firstOffset) !== next) break
    const original = entryAt(group.committed, entry.base)
    const isSame = original?.term === entry.term && (original.crc === entry.crc || originalsOf(group, entry))
    if (!isSame) return `its batch at ${entry.base} of term ${entry.term} is not the committed one`
    next = entry.end
  }
  return next === end ? undefined : `it has no batch at ${next}`
}

function wrongTable ({ copy, group, count }: CopyFacts, stored: readonly Entry[]): string | undefined {
  if (group.cleanTo === 0) return undefined
  const tableIn = (log: readonly Entry[]) => tableOf(committedRecords(log, markersOf(log)), group.start, copy.end)
  count('tables-checked')
  return differenceOf(tableIn(stored), tableIn(group.committed.filter(({ base }) => base < copy.end)))
}

function lostBody ({ copy, group, count }: CopyFacts, stored: readonly Entry[]): string | undefined {
  const places = new Map<number, number>()
  const pending = new PlainSlots(({ type, id, entry }) => {
    if (type === ControlType.put || type === ControlType.relocated) places.set(id, entry.base)
  })
  pending.follow(group, copy.end)
  count('bodies-checked', pending.slots.size)
  const lost = pending.slots.keys().find(id => entryAt(stored, places.get(id)!)?.hidden === undefined)
  return lost === undefined ? undefined : `it lacks the body of message ${lost}, at ${places.get(lost)}`
}
