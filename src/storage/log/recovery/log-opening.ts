/** Opens a log's folder: recovers the files, syncs any unsynced data, and replays the log to its owner. */
import { dirname } from 'node:path'
import { dirtyMarkersOf } from '../journal/journal-format.ts'
import type { SpareFiles } from '../../disk/spare-files.ts'
import type { Clock } from '../../../base/clock.ts'
import type { BlockPool } from '../writing/block-pool.ts'
import { bootHash } from './checkpoint.ts'
import { Checkpointer } from './checkpointer.ts'
import { isFailedRead, isFailedSync } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'
import type { OnGroup } from '../writing/group-writer.ts'
import type { ThreadJournals } from '../journal/thread-journals.ts'
import type { LogConfig } from '../log-config.ts'
import { LogFiles } from '../log-files.ts'
import type { OnLoss } from './log-loss.ts'
import { finishRestart, restartName, type VisibleStartIn } from './log-restart.ts'
import { StateSnapshots } from './state-snapshots.ts'
import { type LogDamage, type RecoveredLog, recoverLog, type SavedTerm } from './recovery.ts'
import { type LogReplay, replayLog } from './replay.ts'
import type { OnExpired } from '../segments/retention.ts'
import type { Cleaner, RoundOutcome } from '../compaction/round.ts'
import { type DamageOptions, type KnownDamage, readDamage } from '../repair/damaged-segments.ts'
import { type Scan, scanFile } from './scan.ts'
import { openSegment, syncSegments } from '../segments/segment-files.ts'
import { SegmentSyncs } from '../segments/segment-syncs.ts'
import { readUnlogged, type UnloggedDeletions } from './unlogged-deletions.ts'
import { Visibility } from '../visibility.ts'

export type Opened<Log> =
  {
    readonly state: 'ready'
    readonly log: Log
    /** Whether the log did not sync every write. If so, a power cut may have lost acknowledged batches. */
    readonly relaxed: boolean
    readonly scannedBytes: number
    readonly cutBytes: number
  } |
  /** A damaged log must not be served; see {@link LogDamage}. */
  { readonly state: 'damaged', readonly damage: LogDamage }

export interface LogOptions extends Pick<DamageOptions, 'onDamage' | 'hasOthers'> {
  /** The log's folder, which is created if it is missing. */
  readonly directory: string
  readonly disk: Disk
  /** The same disk with access to its reserve, for the files that a deletion of segments needs. */
  readonly borrowingDisk?: Disk
  /** Whether all files of the log may use the reserve. */
  readonly alwaysBorrows?: boolean
  readonly pool: BlockPool
  /** Decides whether the checkpoint's file stays open between writes. Without it, the file always does. */
  readonly spares?: SpareFiles | undefined
  readonly clock: Clock
  readonly config: LogConfig
  /** An id that changes with each reboot or remount. Without it, unsynced data is scanned at every start. */
  readonly bootId?: string
  /** The journals through which logs share an fsync. Once a log has used them, always pass them, for recovery. */
  readonly journals?: ThreadJournals | undefined
  readonly onGroup?: OnGroup
  readonly onExpired?: OnExpired
  /**
   * Returns the lowest offset that the log's owner still needs. Segments are kept from there on, even below the log's
   * start offset. The log calls this whenever it could delete or compact segments.
   */
  readonly keptFrom?: () => number
  /** Runs the scans of whole segments. By default they run on this thread, a chunk at a time. */
  readonly scan?: Scan
  /** Runs the slow steps of compaction. By default they run on this thread. */
  readonly cleaner?: Cleaner
  readonly onRound?: (outcome: RoundOutcome) => void
  readonly visibleStartIn?: VisibleStartIn | undefined
  readonly onLoss?: OnLoss
  readonly savedTerm?: SavedTerm
  /** Called when recovery has replaced the files whose sync had failed. */
  readonly onRepaired?: () => void
  /** The log folders where a sync failed and no `.suspect` file could be created; see {@link SegmentSyncs}. */
  readonly unmarked?: Set<string>
}

type OpenedFiles = {
  readonly files: LogFiles
  readonly recovered: RecoveredLog
  readonly unlogged: UnloggedDeletions
  readonly knownDamage: KnownDamage
} | { readonly damage: LogDamage }

/** @throws if I/O fails. Damage is returned as a result instead. */
export async function openFiles (options: LogOptions, replay?: LogReplay): Promise<OpenedFiles> {
  const syncs = new SegmentSyncs(options.disk, options.directory, options.unmarked)
  try {
    return await recoverFiles(options, syncs, replay)
  } catch (error) {
    // Mark the log for repair, because the kernel reports a failure only once and the next attempt to open it would not
    // notice. A failed read counts too, because it may be the first sign of a failed write.
    if (isFailedSync(error) || isFailedRead(error)) await syncs.mark()
    throw error
  }
}

/**
 * Runs recovery at once on a log that has just closed with unsynced batches, to get them onto the disk. They may exist
 * only in the page cache, so a reboot before the log is next opened could lose them.
 *
 * @throws if some of the unsynced batches are not on disk afterwards
 */
export async function salvageFiles (options: LogOptions): Promise<void> {
  const opened = await openFiles(options)
  if ('damage' in opened) throw new Error(`${options.directory} is damaged: ${opened.damage.reason}`)
  await opened.files.close(true, undefined)
  if (opened.recovered.loss !== undefined) throw new Error(`${options.directory} has lost records`)
}

async function recoverFiles (options: LogOptions, syncs: SegmentSyncs, replay?: LogReplay): Promise<OpenedFiles> {
  const { directory, config, borrowingDisk = options.disk } = options
  const disk = options.alwaysBorrows === true ? borrowingDisk : options.disk
  const boot = bootHash(options.bootId)
  // A broker opens thousands of logs, so all steps share one listing, unless a repair changes the folder.
  let names = await disk.list(directory)
  const markedEnd = await syncs.replaceSuspects(names)
  const wasSuspect = markedEnd !== undefined
  const damage = await options.journals?.replay(directory, names)
  if (damage !== undefined) {
    // Deferred groups that the journal has lost leave gaps even after a mere kill. Once the operator has accepted their
    // loss, recovery must cut the log there, as it does after a failed sync.
    await syncs.mark()
    return { damage }
  }
  if (wasSuspect || dirtyMarkersOf(names).length > 0 || names.includes(restartName)) {
    await finishRestart(borrowingDisk, directory, boot, options.visibleStartIn)
    names = await disk.list(directory)
  }
  const recovered = await recoverLog({
    names,
    disk,
    directory,
    indexIntervalBytes: config.indexIntervalBytes,
    // After a failed sync, recover as after a reboot (boot 0), because it can leave the same gaps as a power loss.
    boot: wasSuspect ? 0 : boot,
    markedEnd,
    onLoss: options.onLoss,
    hasOthers: options.hasOthers,
    savedTerm: options.savedTerm,
    scan: options.scan ?? (request => scanFile(disk, request)),
    wallMs: options.clock.wallMs()
  })
  if ('damage' in recovered) return recovered
  const { checkpoint, segments, logEndOffset, isNew = false } = recovered
  const snapshots = await StateSnapshots.open(disk, directory, logEndOffset, 'snapshot', names)
  const storeSnapshots = await StateSnapshots.open(disk, directory, logEndOffset, 'rows', names)
  const first = isNew ? replay?.first?.() : undefined
  let replayDamage: LogDamage | undefined
  if (first !== undefined) replay!.snapshot(first, logEndOffset)
  else if (replay !== undefined) {
    const { missedFrom: offset, damage } = await replayLog(disk, directory, recovered, snapshots, replay)
    if (damage !== undefined && replay.stop !== undefined && options.hasOthers !== true) return { damage }
    replayDamage = damage
    if (offset !== undefined && config.archive?.isEnabled === true) {
      const reason = 'the snapshot that lists the archived segments is missing or damaged'
      return { damage: { segmentBase: segments[0]!.base, position: 0, offset, reason } }
    }
  }
  const unlogged = await readUnlogged(disk, directory, names)
  const { lost = [], skipped } = recovered
  const knownDamage = { saved: await readDamage(disk, directory, names), replayed: replayDamage, lost, skipped }
  const visibility = new Visibility(options, segments, replay?.openTransactions)
  await visibility.load(recovered, config.archive?.isEnabled === true ? replay?.archivedEnd?.() : undefined)
  const checkpoints = new Checkpointer(disk, directory, boot, checkpoint?.sequence ?? 0, options.spares, borrowingDisk)
  // After a crash, the epoch file's name may not be durable yet.
  if (replay?.handedOver?.offset === logEndOffset && !wasSuspect) checkpoints.trustEpochs()
  const files = new LogFiles(
    directory,
    disk,
    options.clock,
    config.flush,
    recovered,
    checkpoints,
    syncs,
    snapshots,
    storeSnapshots,
    visibility,
    options.keptFrom
  )
  try {
    if (isNew) {
      // The segment marks the log as created, so everything else is durable before it. Until then no file is read, so
      // they need no temporary names, and share one sync of the folder.
      await disk.makeFolder(directory)
      if (first !== undefined) await snapshots.create(first)
      await checkpoints.create(files.state())
      await disk.syncFolder(directory)
      await disk.syncFolder(dirname(directory))
    }
    await openSegment(disk, directory, files.writing)
    // A log that still has its first checkpoint may have been interrupted before its segment's name was synced.
    if (checkpoint?.sequence === 1 && logEndOffset === 0) await disk.syncFolder(directory)
    // The previous process may have left data unsynced, if it was killed or used flush mode `os`. Sync that data now.
    if (!wasSuspect && !isNew) await syncSegments(disk, directory, segments, checkpoint, logEndOffset)
    const isOutdated = checkpoint === undefined ? !isNew : checkpoint.state.ordered && config.flush !== 'always'
    if (isOutdated || wasSuspect || recovered.loss !== undefined) await files.saveState()
    if (wasSuspect) {
      await syncs.replaced()
      options.onRepaired?.()
    }
  } catch (error) {
    await files.close(false, undefined)
    throw error
  }
  return { files, recovered, unlogged, knownDamage }
}
