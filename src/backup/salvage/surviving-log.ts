/** Reads one log in the folder of a stopped broker, and takes all of its entries as committed. */
import { PartitionState } from '../../actors/partition/partition-state.ts'
import type { TermRange } from '../../backup/assembly/holdings.ts'
import type { Range } from '../../storage/objects/batches.ts'
import { type LogBounds, snapshotBounds } from '../../backup/manifest.ts'
import type { Offset, Term } from '../../base/ids.ts'
import { readChecked } from '../../storage/disk/checked-file.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import type { ListedHistory } from '../../protocol/domain/cut-steps.ts'
import { readCleaned } from '../../storage/log/compaction/cleaned-file.ts'
import type { JournalReplay } from '../../storage/log/journal/journal-replay.ts'
import { LeaderEpochs } from '../../storage/log/leader-epochs.ts'
import { type CheckpointState, readCheckpoint } from '../../storage/log/recovery/checkpoint.ts'
import { finishRestart } from '../../storage/log/recovery/log-restart.ts'
import { epochsFormatVersion, epochsPath } from '../../storage/log/recovery/recovery.ts'
import { StateSnapshots } from '../../storage/log/recovery/state-snapshots.ts'
import { segmentSpanMax } from '../../storage/log/segments/offset-index.ts'
import { SegmentSyncs } from '../../storage/log/segments/segment-syncs.ts'
import { offsetOfName } from '../../storage/log/segments/segment.ts'
import { isGap } from '../../protocol/record/gap-batch.ts'
import { baseOffsetOf, isHidden, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import type { LogEntries, StateMachine } from '../../replication/replica/log-entries.ts'
import { visibleStartIn } from '../../replication/replica/replica-state.ts'
import { IntactBatches } from './intact-batches.ts'
import { replicaState } from './stored-states.ts'
import { findTear } from './torn-write.ts'

export interface SurvivingFiles {
  readonly disk: Disk
  readonly directory: string
  readonly bases: readonly Offset[]
  /** The bases of the segments that have an index, which may have outlived the segment. */
  readonly indexed: readonly Offset[]
  readonly checkpoint: CheckpointState | undefined
  readonly epochs: LeaderEpochs
  readonly snapshot: { readonly bytes: Uint8Array, readonly offset: Offset } | undefined
  readonly hasLostJournal: boolean
  readonly torn: Range | undefined
}

export interface SurvivingLog {
  readonly bounds: LogBounds
  /** The state with which a replica starts its log at the first offset. */
  readonly state: Uint8Array
  readonly batches: IntactBatches
  readonly lost: readonly Range[]
}

export interface SurvivingPartition extends SurvivingLog {
  readonly owner: PartitionState
  readonly history: ListedHistory | undefined
  readonly cleanEnd: Offset
  /** The replica may have removed tombstones below this offset. */
  readonly purgeEnd: number
  readonly terms: readonly TermRange[]
}

/**
 * Completes the writes that the broker's end has interrupted, as its next start would. Unlike that start, it truncates
 * no damaged segment.
 */
export async function openSurvivingFiles (
  disk: Disk,
  directory: string,
  journals: JournalReplay,
  boot: number
): Promise<SurvivingFiles> {
  await new SegmentSyncs(disk, directory).replaceSuspects(await disk.list(directory))
  const hasLostJournal = await journals.replay(directory) !== undefined
  await finishRestart(disk, directory, 0, visibleStartIn)
  const epochs = await readChecked(disk, epochsPath(directory), epochsFormatVersion)
  const names = await disk.list(directory)
  const bases = names.flatMap(name => offsetOfName(name, 'log') ?? [])
  const checkpoint = await readCheckpoint(disk, directory, boot)
  const snapshot = await (await StateSnapshots.open(disk, directory, Infinity as Offset)).newest()
  return {
    disk,
    directory,
    bases,
    indexed: names.flatMap(name => offsetOfName(name, 'timeindex') ?? offsetOfName(name, 'index') ?? []),
    checkpoint: checkpoint?.state,
    epochs: epochs === undefined ? new LeaderEpochs() : LeaderEpochs.decode(epochs),
    snapshot,
    hasLostJournal,
    // The zeros that a damaged journal leaves stand for acknowledged batches.
    torn: hasLostJournal ? undefined : await findTear(disk, directory, bases.at(-1), checkpoint, snapshot?.offset)
  }
}

/** Reads a partition of a topic or of the job queue. */
export async function readPartition (files: SurvivingFiles): Promise<SurvivingPartition> {
  const { checkpoint, snapshot } = files
  const owner = new PartitionState()
  const state = replicaState(owner, snapshot?.bytes)
  const firstOffset = firstOffsetOf(files, owner)
  if (firstOffset > (snapshot?.offset ?? 0)) owner.missed()
  const savedStart = Math.max(firstOffset, checkpoint?.logStartOffset ?? 0)
  const savedVisible = (checkpoint?.logStartOffset === savedStart ? checkpoint.visible?.start : undefined) ?? savedStart
  let [visibleEnd, hasGaps] = [savedVisible, false]
  const batches = await scan(files, firstOffset, batch => {
    if (baseOffsetOf(batch, 0) >= (snapshot?.offset ?? 0)) state.apply(batch)
    hasGaps ||= isGap(batch, 0)
    if (!isHidden(batch, 0)) visibleEnd = Math.max(visibleEnd, nextOffsetOf(batch, 0))
  })
  const { end } = batches
  const lost = [...lostBefore(files, firstOffset), ...batches.holes, ...lostAfter(files, batches, end)]
  const cleaned = await readCleaned(files.disk, files.directory)
  // A log that has lost this file, or the entry that allowed a purge, must not pass for one with all its tombstones.
  const cleanEnd = cleaned.cleanEnd || (hasGaps ? owner.purgeTo : 0) as Offset
  const mayLackEntry = lost.some(({ end }) => end > (snapshot?.offset ?? 0))
  const purgeEnd = Math.min(cleanEnd, Math.max(owner.purgeTo, mayLackEntry ? cleaned.agedEnd : 0))
  // An extent holds only committed batches, so it counts even if its entry is lost.
  const known = owner.archive?.known
  // The snapshot may cover batches that are lost.
  owner.truncate(end)
  owner.starts.commit(end)
  owner.transactions?.settle(end)
  const logStart = Math.min(end, Math.max(savedStart, owner.starts.committed)) as Offset
  const visibleStart = Math.min(logStart, logStart > savedStart ? visibleEnd : savedVisible) as Offset
  return {
    bounds: {
      firstOffset,
      previousTerm: termBefore(files, batches, firstOffset),
      logStart,
      visibleStart,
      visibleEnd: Math.min(visibleEnd, end) as Offset,
      end,
      lastTerm: termBefore(files, batches, end)
    },
    state: state.snapshot(firstOffset, Math.min(firstOffset, visibleStart) as Offset),
    batches,
    lost,
    owner,
    history: known && { ...known, start: owner.starts.committed, end: visibleStart },
    terms: termsOf(files, batches),
    cleanEnd,
    purgeEnd
  }
}

/**
 * Replays the log of the metadata or of a coordinator into `entries`. It stops at the first lost entry after the
 * snapshot, because later entries may depend on that one.
 */
export async function readStateMachine (
  files: SurvivingFiles,
  entries: LogEntries<unknown, StateMachine<unknown>>
): Promise<SurvivingLog> {
  const state = replicaState(entries, files.snapshot?.bytes)
  let end = entries.appliedEnd
  const batches = await scan(files, files.bases[0] ?? 0 as Offset, batch => {
    if (baseOffsetOf(batch, 0) !== end) return
    end = nextOffsetOf(batch, 0) as Offset
    // Raft's own batches are passed too, so that the snapshot's offset is the log's end.
    entries.apply(batch)
    entries.commit(end)
  })
  const bounds = snapshotBounds(end, termBefore(files, batches, end))
  return { bounds, state: state.snapshot(end), batches, lost: lostAfter(files, batches, end) }
}

/**
 * The log start reveals most missing segments. Jobs and pending messages also need segments below it, of which only the
 * indexes tell. An interrupted deletion can leave those behind too, so they count only where nothing better is known.
 * If the indexes are lost too, nothing tells the loss from a deletion.
 * @param owner  the state of the snapshot
 */
function firstOffsetOf ({ bases, indexed, checkpoint, snapshot }: SurvivingFiles, owner: PartitionState): Offset {
  const [first = 0 as Offset] = bases
  const bodiesFrom = owner.pendingFrom ?? snapshot?.offset ?? 0
  if (checkpoint !== undefined && bodiesFrom >= first) return first
  return indexed.find(base => base < first && first - base <= segmentSpanMax) ?? first
}

async function scan (
  { disk, directory, bases, checkpoint, epochs, torn }: SurvivingFiles,
  firstOffset: Offset,
  visit: (batch: Uint8Array) => void
): Promise<IntactBatches> {
  const batches = new IntactBatches(disk, firstOffset, epochs)
  for (const base of bases) await batches.scan(directory, base, visit, torn?.start)
  // The list of terms is saved with the checkpoint, so it may lack those of later batches.
  const listed = batches.end <= (checkpoint?.written.offset ?? 0) ? epochs.termAt(batches.end - 1 as Offset) : undefined
  if (listed !== undefined) batches.capLastTerm(listed)
  return batches
}

/** A list that lacks the last batch's term is valid only up to the checkpoint, so the batches supply the rest. */
function termsOf ({ epochs, checkpoint }: SurvivingFiles, batches: IntactBatches): TermRange[] {
  const isComplete = epochs.termAt(batches.end - 1 as Offset) === batches.termAt(batches.end - 1)
  const end = Math.min(batches.end, isComplete ? Infinity : checkpoint?.written.offset ?? 0)
  const listed = epochs.entries.map((entry, index, all) => ({
    ...entry,
    end: Math.min(end, all[index + 1]?.start ?? end)
  }))
  return isComplete ? listed : [...listed, ...batches.terms].sort((a, b) => a.term - b.term)
}

/** If the list of terms is lost, the term before the first batch is taken to be that batch's. */
function termBefore ({ epochs }: SurvivingFiles, batches: IntactBatches, offset: Offset): Term {
  if (offset === 0) return 0 as Term
  return batches.termAt(offset - 1) ?? epochs.termAt(offset - 1 as Offset) ?? batches.termAt(offset) ?? 0 as Term
}

/** Returns the offsets below `end` whose segments are missing, although they were never deleted. */
function lostBefore ({ checkpoint }: SurvivingFiles, end: Offset): Range[] {
  const start = checkpoint?.logStartOffset ?? end
  return start < end ? [{ start, end }] : []
}

/** Returns the offsets from `start` on that the log is known to have held. */
function lostAfter ({ checkpoint, bases, torn }: SurvivingFiles, batches: IntactBatches, start: Offset): Range[] {
  const end = Math.max(batches.end, checkpoint?.written.offset ?? 0, bases.at(-1) ?? 0, torn?.end ?? 0)
  return end > start ? [{ start, end }] : []
}
