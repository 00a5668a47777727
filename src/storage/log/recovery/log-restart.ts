/**
 * Makes a log reset atomic. A file that describes the reset is written durably first and removed last. If startup finds
 * that file, it repeats the whole reset, so a crash leaves either the old log or the new one. A partial reset would be
 * unsafe: a replica that forgot acknowledged log entries or its Raft group's members could help to elect a leader that
 * lacks committed data.
 *
 * `restart` is a checksummed file: offset f64 | term of the entry before it u32 | the owner's state snapshot …
 */
import { join } from 'node:path'
import type { Offset, Term } from '../../../base/ids.ts'
import { readChecked, writeChecked } from '../../disk/checked-file.ts'
import { type CheckpointState, readCheckpoint } from './checkpoint.ts'
import { Checkpointer } from './checkpointer.ts'
import { cleanedName } from '../compaction/cleaned-file.ts'
import type { Disk } from '../../disk/disk.ts'
import { LeaderEpochs } from '../leader-epochs.ts'
import { StateSnapshots } from './state-snapshots.ts'
import { openSegment } from '../segments/segment-files.ts'
import { offsetOfName, Segment } from '../segments/segment.ts'

const formatVersion = 1
const fixedBytes = 12

export interface LogRestart {
  /** The log's new start offset. Everything before this offset is committed on other replicas. */
  readonly offset: Offset
  /** The term of the entry before `offset`. */
  readonly previousTerm: Term
  /** A snapshot of the state that the log's owner has built from all batches before `offset`. */
  readonly states: Uint8Array
  /**
   * The end of the last client-visible batch below `offset`; by default `offset`. The `restart` file stores it only
   * inside `states`, so that earlier versions can still read the file and complete the reset.
   */
  readonly visibleStart?: Offset | undefined
}

/** Reads {@link LogRestart.visibleStart} from a snapshot. Recovery needs it to finish an interrupted log reset. */
export type VisibleStartIn = (states: Uint8Array) => Offset | undefined

/** The name of the file that records a log reset in progress, so that the reset is completed after a crash. */
export const restartName = 'restart'

function restartPath (directory: string): string {
  return join(directory, restartName)
}

export async function noteRestart (
  disk: Disk,
  directory: string,
  { offset, previousTerm, states }: LogRestart
): Promise<void> {
  const bytes = new Uint8Array(fixedBytes + states.length)
  const view = new DataView(bytes.buffer)
  view.setFloat64(0, offset)
  view.setUint32(8, previousTerm)
  bytes.set(states, fixedBytes)
  await writeChecked(disk, restartPath(directory), formatVersion, bytes)
}

/** Reads the unfinished log reset from the `restart` file; undefined if there is none. */
async function notedRestart (disk: Disk, directory: string): Promise<LogRestart | undefined> {
  const bytes = await readChecked(disk, restartPath(directory), formatVersion)
  if (bytes === undefined) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return {
    offset: view.getFloat64(0) as Offset,
    previousTerm: view.getUint32(8) as Term,
    states: bytes.subarray(fixedBytes)
  }
}

/** Durably removes the file that marks a log reset as in progress. The log may accept appends only after this. */
export async function restartDone (disk: Disk, directory: string): Promise<void> {
  await disk.remove(restartPath(directory))
  await disk.syncFolder(directory)
}

/** Removes all segment files, even half-created ones, along with the `.rows` snapshots and the file `cleaned`. */
export async function removeAllSegments (disk: Disk, directory: string): Promise<void> {
  for (const name of await disk.list(directory)) {
    if (['log', 'index', 'timeindex', 'aborted', 'rows'].some(ending => offsetOfName(name, ending) !== undefined)) {
      await disk.remove(join(directory, name))
    }
  }
  await disk.remove(join(directory, cleanedName))
  await disk.syncFolder(directory)
}

/** Completes a log reset that was interrupted. It must run before anything else reads the log's files. */
export async function finishRestart (
  disk: Disk,
  directory: string,
  boot: number,
  visibleStartIn?: VisibleStartIn
): Promise<void> {
  const restart = await notedRestart(disk, directory)
  if (restart === undefined) return
  const { offset, previousTerm, states } = restart
  await removeAllSegments(disk, directory)
  const snapshots = await StateSnapshots.open(disk, directory, -1 as Offset)
  await snapshots.save(offset, states)
  const segment = new Segment(offset, 0)
  await openSegment(disk, directory, segment)
  await segment.file!.close()
  const epochs = new LeaderEpochs()
  epochs.restart(previousTerm, offset)
  const end = { offset, segmentBase: offset, segmentSize: 0 }
  const visibleStart = visibleStartIn?.(states) ?? offset
  const state: CheckpointState = {
    durable: end,
    written: end,
    highWatermark: offset,
    logStartOffset: offset,
    ordered: true,
    maxTimestamp: -1,
    maxTimestampOffset: offset,
    indexEntries: 0,
    visible: { start: visibleStart, end: visibleStart }
  }
  const checkpoints = new Checkpointer(
    disk,
    directory,
    boot,
    (await readCheckpoint(disk, directory, boot))?.sequence ?? 0
  )
  await checkpoints.save(state, epochs, true)
  await checkpoints.close()
  await restartDone(disk, directory)
}
