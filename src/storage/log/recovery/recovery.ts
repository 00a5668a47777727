/**
 * Determines how much of a log is valid when it is opened.
 *
 * ```
 *  segment 0 … n-1        newest segment
 *  [ closed: trusted ]    [ below the checkpoint | after it: scanned, every checksum ] torn | zeros
 *                                                                                     ^ truncated here
 * ```
 * Closed segments were synced before the next one received writes, so they are trusted. In flush mode `os` the roll
 * does not wait for that sync, so the scan begins in the segment that holds the checkpoint's durable offset.
 *
 * Invalid bytes are a torn tail, and are truncated, only if they lie above the checkpoint and nothing shows that their
 * write had finished. Anything else is damage, and the log is not opened, unless other replicas have the damaged
 * batches. After a clean close the file ends where the checkpoint says, and nothing is scanned.
 *
 * No checksum covers a batch's offset or term, and either can win an election. So offsets must be contiguous. Below the
 * checkpoint, terms must be those of `leader-epochs`. Above it they must ascend, up to the replica's saved term.
 */
import { basename, join } from 'node:path'
import { assert } from '../../../base/assert.ts'
import type { Offset, Term } from '../../../base/ids.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  leaderEpochOf,
  nextOffsetOf
} from '../../../protocol/record/record-batch.ts'
import { groupBytesMax } from '../writing/appender.ts'
import { type Disk, ignoreDiskFull, withFile } from '../../disk/disk.ts'
import { readAt, readChecked } from '../../disk/checked-file.ts'
import { checkpointPath, type FoundCheckpoint, type LogPoint, readCheckpoint } from './checkpoint.ts'
import { type Cleaned, cleanedName, neverCleaned, readCleaned } from '../compaction/cleaned-file.ts'
import { LeaderEpochs } from '../leader-epochs.ts'
import { type LogLoss, type LossOptions, reportLoss } from './log-loss.ts'
import { OffsetIndex } from '../segments/offset-index.ts'
import { type Scan, type ScanRequest, type ScanResult, walkBatches } from './scan.ts'
import {
  cutFile,
  cutIndexes,
  hasIndexes,
  removeSegments,
  saveIndexes,
  readOffsetIndex,
  readTimeIndex
} from '../segments/segment-files.ts'
import { finishSwaps } from '../compaction/segment-swap.ts'
import { recreateLost } from '../repair/lost-segments.ts'
import { skipHoles } from '../repair/skipped-holes.ts'
import { Segment, segmentPath } from '../segments/segment.ts'
import { TimeIndex } from '../segments/time-index.ts'

export const epochsFormatVersion = 1

export function epochsPath (directory: string): string {
  return join(directory, 'leader-epochs')
}

/** Tells the operator why a log must not be served. */
export interface LogDamage {
  readonly segmentBase: Offset
  readonly position: number
  /** The first offset that is missing or invalid. */
  readonly offset: Offset
  readonly reason: string
}

export interface RecoveredLog {
  /** Set if the folder has no segment. The log is then empty, and its files have yet to be created. */
  readonly isNew?: true
  readonly segments: Segment[]
  readonly epochs: LeaderEpochs
  readonly checkpoint: FoundCheckpoint | undefined
  readonly cleaned: Cleaned
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
  /** The number of bytes that were scanned to verify the log. */
  readonly scannedBytes: number
  /** The number of bytes truncated from a torn tail. It is 0 if they were all zeros, or are reported in `loss`. */
  readonly cutBytes: number
  readonly loss: LogLoss | undefined
  /** The segments whose files were missing. */
  readonly lost?: readonly LogDamage[]
  /** The first damage in the newest data, which the log was opened with. */
  readonly skipped?: LogDamage | undefined
}

export interface RecoveryOptions extends LossOptions {
  /** The files in the log's folder. */
  readonly names: readonly string[]
  readonly indexIntervalBytes: number
  readonly boot: number
  readonly scan: Scan
  readonly wallMs: number
  readonly hasOthers?: boolean | undefined
  readonly savedTerm?: SavedTerm | undefined
}

/**
 * Returns the term that the replica has saved with its vote. A restored or new log has none.
 * @param wanted  the result may be outdated if it is at least this term
 */
export type SavedTerm = (wanted: Term) => Promise<Term | undefined>

/** What the checksummed files say about the log's terms. */
interface KnownTerms {
  readonly epochs: LeaderEpochs
  /** The list is reliable below this offset. Its later entries may describe batches that were truncated. */
  readonly listedEnd: Offset
  /** The highest term that the list has named. */
  readonly listedMax: Term
}

class DamageError extends Error {
  readonly damage: LogDamage

  constructor (damage: LogDamage) {
    super(damage.reason)
    this.damage = damage
  }
}

/**
 * Recovers the log's folder, which may be missing, and returns the log or its damage.
 * @throws if I/O fails
 */
export async function recoverLog (options: RecoveryOptions): Promise<RecoveredLog | { readonly damage: LogDamage }> {
  try {
    return await recover(options)
  } catch (error) {
    if (error instanceof DamageError) return { damage: error.damage }
    throw error
  }
}

async function recover (options: RecoveryOptions): Promise<RecoveredLog> {
  const { disk, directory, names } = options
  const bases = await finishSwaps(options, names)
  if (bases.length === 0) return await newLog(options)

  const checkpoint = await readCheckpoint(disk, directory, options.boot)
  const lost = await recreateLost(options, bases, checkpoint?.state.logStartOffset)
  const epochs = await readEpochs(options, bases, checkpoint)
  const trusted = checkpoint?.trusted
  const newest = bases.at(-1)!
  if (trusted !== undefined && trusted.segmentBase > newest) {
    throw new DamageError({
      segmentBase: newest,
      position: 0,
      offset: newest,
      reason: `segment ${trusted.segmentBase} of the checkpoint is missing`
    })
  }
  const scanFrom = trusted === undefined ? newest : Math.min(newest, trusted.segmentBase)
  const known = { epochs, listedEnd: trusted?.offset ?? newest, listedMax: epochs.lastTerm }
  epochs.truncate(known.listedEnd)
  const segments: Segment[] = []
  let logEndOffset = bases[0]!
  let scannedBytes = 0
  let cutBytes = 0
  let loss: LogLoss | undefined
  let skipped: LogDamage | undefined
  for (const [index, base] of bases.entries()) {
    const stat = (await disk.stat(segmentPath(directory, base, 'log')))!
    const notedMs = checkpoint?.state.written.segmentBase === base ? checkpoint.state.firstMs : undefined
    const segment = new Segment(base, Math.min(stat.modifiedMs, notedMs ?? Infinity))
    segment.fileId = stat.id
    segments.push(segment)
    const next = bases[index + 1]
    if (next !== undefined && base < scanFrom && await hasIndexes(disk, directory, base)) {
      segment.close(stat.size)
      segment.coldEnd = stat.size
      segment.maxTimestamp = undefined
      continue
    }
    const found = await recoverSegment(options, segment, stat.size, checkpoint, known, next)
    scannedBytes += found.scannedBytes
    logEndOffset = found.endOffset
    skipped ??= found.skipped
    if (base >= scanFrom) epochs.correct(found.terms)
    if (found.endOffset === next) {
      // If the disk is too full for the indexes, readers scan the segment instead, and the next start tries again.
      await saveIndexes(disk, directory, segment).catch(ignoreDiskFull)
      if (stat.size > segment.size) await cutFile(disk, segmentPath(directory, base, 'log'), segment.size)
      segment.close(segment.size)
      continue
    }
    // The log ends in this segment. In flush modes `os` and `interval`, a power loss can tear any unsynced segment.
    assert(logEndOffset >= (trusted?.segmentBase === base ? trusted.offset : 0), 'recovery cuts nothing that it trusts')
    const later = bases.slice(index + 1)
    const tailBytes = stat.size - segment.size
    const end = { offset: logEndOffset, segmentBase: base, segmentSize: segment.size }
    loss = await reportLoss(options, { end, tailBytes, later, checkpoint, names })
    if (found.isMisstamped === true && loss === undefined) await options.onLoss?.(undefined)
    if (found.isTorn && loss === undefined) cutBytes = tailBytes
    for (const one of later.toReversed()) await removeSegments(disk, directory, [new Segment(one, 0)])
    // Trim the index files, because they may describe lost batches whose positions new batches will take.
    if (found.wasScanned && hasAnyIndex(names)) await cutIndexes(disk, directory, segment, segment.indexSaved)
    if (tailBytes > 0) await cutFile(disk, segmentPath(directory, base, 'log'), segment.size)
    break
  }
  epochs.truncate(logEndOffset)
  const logStartOffset = Math.max(bases[0]!, Math.min(checkpoint?.state.logStartOffset ?? 0, logEndOffset)) as Offset
  const cleaned = names.includes(cleanedName) ? await readCleaned(disk, directory) : neverCleaned
  const faults = { cutBytes, loss, lost, skipped }
  return { segments, epochs, checkpoint, cleaned, logStartOffset, logEndOffset, scannedBytes, ...faults }
}

/**
 * Reads the leader epoch file, which lists the first offset of each Raft term. It overrules the batches below the
 * checkpoint, unless version 0.1 wrote it: the checkpoint then lacks `firstMs`.
 *
 * A missing file is rebuilt too if the log starts at offset 0. Otherwise the term before the first batch cannot be
 * recovered, so the log counts as damaged. An operator can accept that loss by deleting the checkpoint.
 */
async function readEpochs (
  options: RecoveryOptions,
  bases: readonly Offset[],
  checkpoint: FoundCheckpoint | undefined
): Promise<LeaderEpochs> {
  const { disk, directory } = options
  const end = checkpoint?.trusted ?? { segmentBase: bases.at(-1)!, segmentSize: 0 }
  const saved = await readChecked(disk, epochsPath(directory), epochsFormatVersion)
  if (saved !== undefined) {
    const epochs = LeaderEpochs.decode(saved)
    if (checkpoint === undefined || checkpoint.state.firstMs !== undefined) return epochs
    // Do not check leftover segments below the log start, because the file may no longer list their Raft terms.
    const first = bases.findLast(base => base <= checkpoint.state.logStartOffset) ?? bases[0]!
    const suspect = await contradicted(options, epochs, bases.filter(base => base >= first), end)
    if (suspect.length === 0) return epochs
    const read = new LeaderEpochs(epochs.entries)
    // Re-read the terms from the batch headers. No checksum covers that field, so if the terms ever decrease, the
    // headers are damaged and the saved list is kept.
    return await readTerms(options, read, suspect, end) === undefined ? read : epochs
  }
  const lost = (segmentBase: Offset, position: number, offset: Offset): DamageError => new DamageError({
    segmentBase,
    position,
    offset,
    reason: 'leader-epochs is missing or damaged, and the terms cannot be rebuilt from the batches'
  })
  if (bases[0]! > 0 && checkpoint !== undefined) throw lost(bases[0]!, 0, bases[0]!)
  const epochs = new LeaderEpochs()
  const gap = await readTerms(options, epochs, bases, end)
  if (gap !== undefined) throw lost(gap.segmentBase, gap.segmentSize, gap.offset)
  return epochs
}

/**
 * Returns the segments for which the leader epoch list may be wrong: the first segment whose first batch contradicts
 * the list, the segment before it, and all later ones.
 *
 * Version 0.1 had two bugs that left wrong lists. If a log was truncated at the start of a segment and then
 * got batches of an older term, the list kept the truncated term. And rebuilding a closed segment's lost index dropped
 * the terms of all later segments. Terms only grow, so checking each listed term's first and last segment detects both.
 */
async function contradicted (
  { disk, directory }: RecoveryOptions,
  epochs: LeaderEpochs,
  bases: readonly Offset[],
  end: { readonly segmentBase: Offset, readonly segmentSize: number }
): Promise<readonly Offset[]> {
  const isRight = async (base: Offset): Promise<boolean> => {
    const term = await firstTerm(disk, segmentPath(directory, base, 'log'))
    return term === undefined || term === epochs.termAt(base)
  }
  const known = bases.filter(base => base < end.segmentBase || (base === end.segmentBase && end.segmentSize > 0))
  const terms = known.map(base => epochs.termAt(base))
  const sampled = known.filter((_, index) =>
    index === 0 || index === known.length - 1 || terms[index] !== terms[index - 1] || terms[index] !== terms[index + 1]
  )
  for (const base of sampled) {
    if (await isRight(base)) continue
    for (const [index, one] of known.entries()) if (!await isRight(one)) return known.slice(Math.max(0, index - 1))
  }
  return []
}

async function firstTerm (disk: Disk, path: string): Promise<Term | undefined> {
  return await withFile(await disk.open(path, 'read'), async file => {
    const header = new Uint8Array(batchHeaderBytes)
    return await readAt(file, header, 0) < batchHeaderBytes ? undefined : leaderEpochOf(header, 0) as Term
  })
}

/**
 * Corrects `epochs`, the list of where each Raft term starts, by reading these segments' batches up to `end`.
 * @returns the point at which the batches became invalid, if that is before `end`
 */
async function readTerms (
  { disk, directory }: RecoveryOptions,
  epochs: LeaderEpochs,
  bases: readonly Offset[],
  end: { readonly segmentBase: Offset, readonly segmentSize: number }
): Promise<LogPoint | undefined> {
  let before = 0
  for (const base of bases) {
    if (base > end.segmentBase) break
    const path = segmentPath(directory, base, 'log')
    const size = base === end.segmentBase ? end.segmentSize : (await disk.stat(path))!.size
    let known = 0
    let offset = base
    await walkBatches(disk, path, 0, size, (bytes, at, position) => {
      const term = leaderEpochOf(bytes, at) as Term
      const start = baseOffsetOf(bytes, at) as Offset
      if (term < before || start < offset) return false
      if (term !== before) epochs.correct([{ term, start }])
      before = term
      offset = nextOffsetOf(bytes, at) as Offset
      known = position + batchBytesOf(bytes, at)
      return true
    })
    if (known < size) return { segmentBase: base, segmentSize: known, offset }
  }
  return undefined
}

/** Returns an empty log for a folder that is missing, or in which a creation was interrupted before the segment. */
async function newLog (options: RecoveryOptions): Promise<RecoveredLog> {
  const { disk, directory, names } = options
  const checkpoint = names.length > 0 ? await readCheckpoint(disk, directory, options.boot) : undefined
  if (checkpoint !== undefined && checkpoint.trusted.offset > 0) {
    const { segmentBase, offset } = checkpoint.trusted
    throw new DamageError({
      segmentBase,
      position: 0,
      offset: 0 as Offset,
      reason: `no segment is left, but the checkpoint ends at offset ${offset}`
    })
  }
  // These would describe an earlier log, or an earlier attempt may have left them torn.
  for (const path of [join(directory, cleanedName), epochsPath(directory), checkpointPath(directory)]) {
    if (names.includes(basename(path))) await disk.remove(path)
  }
  return {
    isNew: true,
    segments: [new Segment(0 as Offset, options.wallMs)],
    epochs: new LeaderEpochs(),
    checkpoint: undefined,
    cleaned: neverCleaned,
    logStartOffset: 0 as Offset,
    logEndOffset: 0 as Offset,
    scannedBytes: 0,
    cutBytes: 0,
    loss: undefined
  }
}

const hasAnyIndex = (names: readonly string[]): boolean => names.some(name => name.endsWith('index'))

interface SegmentEnd extends Pick<ScanResult, 'endOffset' | 'terms' | 'isMisstamped'> {
  readonly wasScanned: boolean
  readonly scannedBytes: number
  readonly isTorn: boolean
  readonly skipped?: LogDamage | undefined
}

const noTerms: ScanResult['terms'] = []

/**
 * Invalid bytes are either an interrupted last write or real damage. A valid batch far enough after them proves damage,
 * and this function returns that distance in bytes.
 *
 * A killed process leaves a prefix of its last write, so without a reboot any later batch is proof. After a power loss,
 * the parts of one write may survive in any combination, but the next write began only once that one was synced. So a
 * batch further away than the size limit of a write is proof. The flush modes `interval` and `os` do not sync between
 * writes, so there nothing after the synced point is proof.
 */
function proofDistance (checkpoint: FoundCheckpoint | undefined): number {
  if (checkpoint?.state.ordered === false) return Infinity
  return checkpoint?.sameBoot === true ? 1 : groupBytesMax
}

/** Recovers `segment` up to its last valid batch. `next` is the base offset of the following segment, if any. */
async function recoverSegment (
  options: RecoveryOptions,
  segment: Segment,
  fileSize: number,
  checkpoint: FoundCheckpoint | undefined,
  known: KnownTerms,
  next: Offset | undefined
): Promise<SegmentEnd> {
  const { disk, directory } = options
  const { base } = segment
  const trusted = checkpoint?.trusted
  const here = checkpoint !== undefined && trusted !== undefined && trusted.segmentBase === base
  if (here && fileSize < trusted.segmentSize) {
    throw new DamageError({
      segmentBase: base,
      position: fileSize,
      offset: base,
      reason: `the file has ${fileSize} bytes, but the checkpoint expects ${trusted.segmentSize}`
    })
  }
  if (here) {
    const isSmall = !hasAnyIndex(options.names)
    const index = isSmall ? new OffsetIndex(base) : await readOffsetIndex(disk, directory, base, trusted.segmentSize)
    const timeIndex = isSmall ? new TimeIndex(base) : await readTimeIndex(disk, directory, base, trusted.offset)
    segment.adopt(index, timeIndex)
    if (
      trusted.offset === checkpoint.state.written.offset && fileSize === checkpoint.state.written.segmentSize &&
      fileSize === trusted.segmentSize && next === undefined &&
      index.count === checkpoint.state.indexEntries
    ) {
      segment.maxTimestamp = checkpoint.state.maxTimestamp
      segment.maxTimestampOffset = checkpoint.state.maxTimestampOffset
      segment.endAt(fileSize)
      return { endOffset: trusted.offset, wasScanned: false, scannedBytes: 0, terms: noTerms, isTorn: false }
    }
  }
  let fromPosition = segment.size
  let fromOffset = segment.index!.floorOffset(Infinity as Offset)
  const proof = proofDistance(checkpoint)
  const scanFrom = async (offset: Offset): Promise<Scanned> =>
    await scanRest(options, segment, offset, { toPosition: fileSize, proofDistance: proof }, known)
  let result = await scanFrom(fromOffset)
  if (fromPosition > 0 && result.endPosition === fromPosition) {
    // The index has no checksum, so its last entry may be what is wrong.
    segment.adopt(new OffsetIndex(base), new TimeIndex(base))
    fromPosition = 0
    result = await scanFrom(fromOffset = base)
  }
  const hasHoles = here && options.hasOthers === true && result.endPosition < trusted.segmentSize
  const skipped = hasHoles ? await skipHoles(options, segment, fromOffset, checkpoint, known.epochs) : undefined
  if (skipped !== undefined) result = await scanFrom(trusted!.offset)
  segment.addScanned(result)
  const fail = (reason: string): never => {
    throw new DamageError({ segmentBase: base, position: result.endPosition, offset: result.endOffset, reason })
  }
  const trustedEnd = trusted !== undefined && trusted.segmentBase <= base ? trusted.offset : 0
  if (result.endOffset < trustedEnd || (hasHoles && skipped === undefined)) {
    fail(`no valid batch at offset ${result.endOffset}, but the checkpoint ends at offset ${trustedEnd}`)
  }
  // A follower may append before it has saved a new term, so it ends its log here, and does not vote until it has
  // caught up. An only replica saves its term first. An operator accepts its loss by deleting the checkpoint.
  const isCut = result.mayBeUnsaved === true && options.hasOthers === true
  if (result.isMisstamped === true && !isCut && checkpoint !== undefined) fail('a batch has a wrong offset or term')
  if (result.batchAfterFault && !isCut) fail('invalid bytes are followed by a valid batch')
  // A failed sync can leave holes in a write that was never acknowledged.
  if (result.isChanged === true && !isCut && options.markedEnd === undefined) fail('the last batch has changed')
  const tearable = proof === Infinity && trusted !== undefined && base >= trusted.segmentBase
  if (next !== undefined && (result.fault || result.endOffset !== next) && !tearable) {
    fail(`the segment should reach offset ${next}`)
  }
  return {
    endOffset: result.endOffset,
    wasScanned: true,
    scannedBytes: result.endPosition - fromPosition,
    terms: result.terms,
    isTorn: result.fault,
    ...result.isMisstamped && { isMisstamped: true },
    skipped
  }
}

interface Scanned extends ScanResult {
  /** Whether the scan ends only because a term is above the saved one, which need not be damage. */
  readonly mayBeUnsaved?: boolean
}

/** Scans the segment from its present size on, where the batch at `fromOffset` must begin. */
async function scanRest (
  options: RecoveryOptions,
  segment: Segment,
  fromOffset: Offset,
  range: Pick<ScanRequest, 'toPosition' | 'proofDistance'>,
  { epochs, listedEnd, listedMax }: KnownTerms
): Promise<Scanned> {
  const request: ScanRequest = {
    ...range,
    path: segmentPath(options.directory, segment.base, 'log'),
    fromPosition: segment.size,
    fromOffset,
    refusesGaps: true,
    terms: epochs.entries,
    listedEnd,
    indexIntervalBytes: options.indexIntervalBytes
  }
  const result = await options.scan(request)
  const lastTerm = result.terms.at(-1)?.term ?? listedMax
  if (lastTerm <= listedMax) return result
  const termMax = Math.max(listedMax, await options.savedTerm?.(lastTerm) ?? Infinity)
  if (lastTerm <= termMax) return result
  return { ...await options.scan({ ...request, termMax }), mayBeUnsaved: result.isMisstamped !== true }
}
