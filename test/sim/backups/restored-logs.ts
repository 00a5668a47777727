/**
 * Gives each restored partition the original's committed batches up to the cut as its history. The invariants of every
 * other run then hold the new cluster to it: its batches, tables, pending messages and transactions.
 *
 * LogMatching: every founder's log reaches the end of the backup, and continues only with the same markers.
 */
import type { PartitionCopy } from '../../../src/backup/manifest.ts'
import { internalTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { gapBatch } from '../../../src/protocol/record/gap-batch.ts'
import { noteCleanup, typeOf } from '../compaction-view.ts'
import type { Entry, GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class RestoredLogs implements Invariant {
  readonly #violate: Violate
  /** The groups that no founder has opened yet. */
  readonly #unopened = new Set<GroupView>()
  readonly #internal = new Set<GroupView>()
  /** The end of each log after the restore. */
  readonly #ends = new Map<GroupView, number>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  inherit (group: GroupView, original: GroupView, { topic, end, logStart }: PartitionCopy): void {
    commit(group, original.committed.filter(({ base }) => base < end).map(withoutMembers))
    group.restoredEnd = end
    group.start = group.removedEnd = logStart
    for (const entry of group.committed) noteCleanup(group, entry)
    this.#unopened.add(group)
    if (internalTopic(topic) !== undefined) this.#internal.add(group)
  }

  opened (group: GroupView, { broker, entries, logEnd }: ReplicaView, before: ReplicaView | undefined): void {
    // An internal topic gets further replicas if the new cluster is larger, and those begin empty.
    if (logEnd === 0 && group.committedEnd > 0 && this.#internal.has(group)) return
    // A restore creates the job queue if the backup has none, with one entry that no leader has written.
    const isNewQueue = group.committedEnd + group.leaders.size === 0 && logEnd === 1 && isAdded(entries[0]!)
    if (isNewQueue) this.#internal.add(group)
    if (this.#unopened.delete(group) || isNewQueue) {
      commit(group, entries.filter(entry => entry.base >= group.restoredEnd && isAdded(entry)))
      this.#ends.set(group, group.committedEnd)
    }
    const end = this.#ends.get(group)
    if (end === undefined || before !== undefined || logEnd === end) return
    this.#violate('LogMatching', `${group.name}: broker ${broker} has restored up to ${logEnd} instead of ${end}`)
  }

  /** Whether each partition has had a leader. */
  get haveResumed (): boolean {
    return this.#unopened.size === 0 && this.#ends.keys().every(({ leaders }) => leaders.size > 0)
  }
}

/** A restore appends the markers of open transactions, and the entry that skips job ids. */
const isAdded = (entry: Entry): boolean => entry.marker !== undefined || typeOf(entry) === ControlType.put

function commit (group: GroupView, entries: readonly Entry[]): void {
  group.committed.push(...entries)
  group.committedIn.push(...entries.map(({ term }) => term))
}

/** A restore replaces the batches that name the original cluster's members with gaps. */
function withoutMembers (entry: Entry): Entry {
  if (typeOf(entry) !== ControlType.configuration) return entry
  return { ...entry, batch: gapBatch({ offset: entry.base, endOffset: entry.end, term: entry.term, forgottenMax: -1 }) }
}
