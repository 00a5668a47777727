/**
 * Keeps the extents of one history. A cluster that was put back uses offsets again, and the uploads that it has undone
 * stay in the archive. Those of deposed leaders overlap the others too, but hold the same batches.
 *
 * If two uploads differ, the later one wins. But it never replaces an extent of the chosen log.
 *
 * An upload that differs from the chosen log is left out, and so are all uploads that follow it. The exception is a
 * survivor's log that ends in an earlier term.
 */
import { isThinned } from '../../backup/assembly/compacted-pieces.ts'
import { overlap, rangeOf } from '../../backup/assembly/holdings.ts'
import type { ArchiveIndex } from '../../protocol/domain/archive.ts'
import { baseOffsetOf, crcOf, isControl, leaderEpochOf, maxTimestampOf } from '../../protocol/record/record-batch.ts'
import { batchesOf, type Range } from '../../storage/objects/batches.ts'

export interface Copy extends Range {
  /** Returns the chunks in order. A lost one reads as undefined. */
  readonly chunks: () => Promise<ReadonlyArray<Range & { readonly read: () => Promise<Uint8Array | undefined> }>>
}

export interface Candidate extends Copy {
  /** The extent, with those of its chunks that a backup holds. */
  readonly held: ArchiveIndex
  /** Only the chosen log's extents are certain to be of its history. */
  readonly source: 'chosen log' | 'other log' | 'index' | 'chunk'
  /** When the store received it. NaN if the store lacks it. */
  readonly modifiedMs: number
}

export interface ChosenLog extends Copy {
  /** A survivor may end with batches of this term that were never committed. It is Infinity for a backup. */
  readonly doubtedTerm: number
}

export const foreignReason = 'have uploads of another history, as after a rollback, which are left out'

/** Returns the candidates that fit the log and each other, and the offsets of those that do not. */
export async function oneHistory (candidates: readonly Candidate[], log: ChosenLog | undefined) {
  const kept = new Set(candidates.toSorted((a, b) => a.start - b.start))
  const heads: Candidate[] = []
  const foreign: Range[] = []
  const leaveOut = async (from: number, winner?: Candidate): Promise<void> => {
    for (const one of kept) {
      if (isCertain(one) || one.end <= from || (winner !== undefined && !seemsOlder(one, winner))) continue
      kept.delete(one)
      // Both histories share the beginning of an extent that one of them has extended.
      const isShared = one.start < from && (await one.chunks()).some(({ end }) => end === from)
      if (isShared) heads.push({ ...one, end: from })
      foreign.push({ start: isShared ? from : one.start, end: one.end })
    }
  }
  let open: Candidate[] = []
  for (const one of kept) {
    open = open.filter(other => overlap(one, other))
    for (const other of open) {
      if (!kept.has(one) || !kept.has(other) || (isCertain(one) && isCertain(other))) continue
      if (one.held.row.index === other.held.row.index || await findDifference(one, other) === undefined) continue
      const winner = replaces(one, other) ? one : replaces(other, one) ? other : undefined
      // Without a winner, nothing tells which of the two the later extents continue.
      await leaveOut((winner ?? one).start, winner)
    }
    open.push(one)
  }
  for (const one of kept) if (log !== undefined && await contradicts(log, one)) await leaveOut(one.start)
  return { kept: [...heads, ...kept], foreign: foreign.sort((a, b) => a.start - b.start) }
}

const isCertain = ({ source }: Candidate): boolean => source === 'chosen log'

/** Neither date is enough alone: a copy of the store changes the first, and producers choose the second. */
const seemsOlder = (a: Candidate, b: Candidate): boolean =>
  a.modifiedMs < b.modifiedMs || a.held.row.newestMs < b.held.row.newestMs

const replaces = (a: Candidate, b: Candidate): boolean => !isCertain(b) && seemsOlder(b, a) && !seemsOlder(a, b)

async function contradicts (log: ChosenLog, extent: Candidate): Promise<boolean> {
  const found = isCertain(extent) ? undefined : await findDifference(log, extent)
  if (found === undefined) return false
  const wasUncommitted = log.doubtedTerm < leaderEpochOf(found.theirs, 0) &&
    maxTimestampOf(found.ours, 0) <= extent.held.row.newestMs
  return !wasUncommitted
}

/** Histories never join again, so it is enough to compare the last chunks in which both copies have messages. */
async function findDifference (one: Copy, other: Copy) {
  if (!overlap(one, other)) return undefined
  const [ownChunks, otherChunks] = await Promise.all([one.chunks(), other.chunks()])
  for (const own of ownChunks.toReversed()) {
    for (const chunk of otherChunks.filter(chunk => overlap(chunk, own)).reverse()) {
      const [ownBytes, bytes] = await Promise.all([own.read(), chunk.read()])
      if (ownBytes === undefined || bytes === undefined) continue
      const messages = [...batchesOf(ownBytes)].filter(batch =>
        !isControl(batch, 0) && !isThinned(batch) && [one, chunk].every(range => overlap(rangeOf(batch), range))
      )
      if (messages.length === 0) continue
      const crcs = new Map(batchesOf(bytes).map(batch => [baseOffsetOf(batch, 0), crcOf(batch, 0)]))
      const ours = messages.find(batch => crcs.get(baseOffsetOf(batch, 0)) !== crcOf(batch, 0))
      return ours && { ours, theirs: batchesOf(bytes).find(batch => overlap(rangeOf(batch), rangeOf(ours)))! }
    }
  }
  return undefined
}
