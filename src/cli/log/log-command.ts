/** `log inspect` lists the batches in a partition's files and reports damage. It never writes. */
import { statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { Disk } from '../../storage/disk/disk.ts'
import { RealDisk } from '../../storage/disk/real-disk.ts'
import { type LogPoint, readCheckpoint } from '../../storage/log/recovery/checkpoint.ts'
import { cleanedName, neverCleaned, readCleaned } from '../../storage/log/compaction/cleaned-file.ts'
import {
  listJournals,
  type DirtyMarkerName,
  dirtyMarkerPath,
  dirtyMarkersOf
} from '../../storage/log/journal/journal-format.ts'
import { offsetOfName, segmentPath } from '../../storage/log/segments/segment.ts'
import { LogReport, type ReportFlags } from './log-report.ts'
import { CliError, exitCode, notFoundError, usageError } from '../failure.ts'
import { printResult } from '../terminal/output.ts'
import { type SegmentFile, walkSegment } from './segment-walk.ts'
import { isStdoutClosed } from '../terminal/stdout.ts'
import { plural } from '../terminal/table.ts'

export interface InspectFlags extends ReportFlags {
  readonly records?: boolean
}

export async function inspectLog (path: string, flags: InspectFlags): Promise<void> {
  const disk = new RealDisk()
  const { directory, durable, markers, bases, chosen } = await findSegments(disk, path)
  const report = new LogReport(flags, flags.records === true ? await import('../messages/record-view.ts') : undefined)
  let end: number | undefined
  for (const base of chosen) {
    const file = await fileOf(disk, directory, base, durable, bases.at(-1)!)
    if (file === undefined) {
      end = undefined
      continue
    }
    report.begin(file)
    if (end !== undefined && base < end && bases.includes(end)) {
      report.note('compaction has merged this file into an earlier one; the broker removes it')
      continue
    }
    if (end !== undefined && end !== base) report.damage(`offsets ${end} to ${base - 1} are missing before this file`)
    if (durable?.segmentBase === base && file.size < durable.segmentSize) {
      report.damage(`the file has ${file.size} bytes, but had ${durable.segmentSize}`)
    }
    const marker = markers.find(({ segmentBase }) => segmentBase === base)
    const isJournaled = marker !== undefined && await reportJournal(disk, directory, marker, report)
    end = await walkSegment(disk, { ...file, isJournaled }, report)
    if (isStdoutClosed()) return
  }
  if (chosen === bases && durable !== undefined && durable.segmentBase > bases.at(-1)!) {
    report.damage(`the file that begins with offset ${durable.segmentBase} is missing`)
  }
  if (chosen === bases) await reportCleaned(disk, directory, report)
  await report.flush()
  printResult(flags, report.summary)
  if (report.damages > 0) {
    throw new CliError(`${path} is damaged in ${plural(report.damages, 'place')}`, exitCode.damaged)
  }
}

/** Reports that a segment's newest records may be only in a write-ahead journal. Returns whether it exists. */
async function reportJournal (
  disk: Disk,
  directory: string,
  marker: DirtyMarkerName,
  report: LogReport
): Promise<boolean> {
  const folder = join(directory, '..', '..', 'meta')
  const text = `the newest records may be only in journal ${marker.journalId}`
  const exists = (await listJournals(disk, folder)).has(marker.journalId)
  if (exists) report.note(`${text} in ${folder}`)
  // A broker that has just stopped deletes first the `.ticket` file that refers to the journal, and then the journal.
  // So a missing journal means damage only if that file still exists.
  else if (await disk.stat(dirtyMarkerPath(directory, marker)) !== undefined) {
    report.damage(`${text}, which is missing from ${folder}`)
  }
  return exists
}

async function reportCleaned (disk: Disk, directory: string, report: LogReport): Promise<void> {
  const path = join(directory, cleanedName)
  const status = await disk.stat(path)
  if (status === undefined) return
  report.begin({ path, size: status.size })
  const cleaned = await readCleaned(disk, directory)
  if (cleaned === neverCleaned) report.note('the file is invalid, so the broker compacts the log from its start')
  else report.cleaned(cleaned)
}

interface Segments {
  readonly directory: string
  /** The durable end of the log according to the checkpoint, or undefined if that is unknown. */
  readonly durable: LogPoint | undefined
  readonly markers: readonly DirtyMarkerName[]
  /** The base offsets of all segments in the folder, oldest first. */
  readonly bases: readonly number[]
  /** The base offsets of the segments to inspect. */
  readonly chosen: readonly number[]
}

/** @throws CliError  the path is not a segment or a folder with segments */
async function findSegments (disk: Disk, path: string): Promise<Segments> {
  const status = statSync(path, { throwIfNoEntry: false })
  if (status === undefined) throw notFoundError(`there is no file or folder ${path}`)
  const directory = status.isDirectory() ? path : dirname(path)
  // A running broker keeps writing. Read the checkpoint first, so that it never points beyond the segments read next.
  const durable = (await readCheckpoint(disk, directory, 0))?.state.durable
  const names = await disk.list(directory)
  const markers = dirtyMarkersOf(names)
  const bases = names.map(name => offsetOfName(name, 'log')).filter(base => base !== undefined)
  if (status.isDirectory()) {
    if (bases.length > 0) return { directory, durable, markers, bases, chosen: bases }
    const [partition] = names.includes('topics') ? await disk.list(join(path, 'topics')) : []
    throw usageError(
      `${path} has no segments; name the folder of a partition${
        partition === undefined ? '' : `, such as ${join(path, 'topics', partition)}`
      }`
    )
  }
  const base = offsetOfName(basename(path), 'log')
  if (base === undefined) {
    throw usageError(
      `${path} is not a segment; a segment is named after its base offset in 20 digits, such as ${
        basename(segmentPath('', 0, 'log'))
      }`
    )
  }
  return { directory, durable, markers, bases, chosen: [base] }
}

/** Returns undefined if the broker has deleted the segment since it was listed. */
async function fileOf (
  disk: Disk,
  directory: string,
  base: number,
  durable: LogPoint | undefined,
  newest: number
): Promise<SegmentFile | undefined> {
  const path = segmentPath(directory, base, 'log')
  const status = await disk.stat(path)
  if (status === undefined) return undefined
  const [openBase, openSize] = durable === undefined ? [newest, 0] : [durable.segmentBase, durable.segmentSize]
  return {
    path,
    base,
    id: status.id,
    size: status.size,
    openFrom: base < openBase ? Infinity : base === openBase ? openSize : 0
  }
}
