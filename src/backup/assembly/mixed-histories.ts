/** Recognizes a backup that a rollback separates from the survivors, or from a later backup. */
import { attributesOf, crcOf, isControl, leaderEpochOf, maxTimestampOf } from '../../protocol/record/record-batch.ts'
import { unlessUnusable } from '../../storage/objects/backup-error.ts'
import type { Range } from '../../storage/objects/batches.ts'
import type { CheckedReader } from './checked-reader.ts'
import { isThinned } from './compacted-pieces.ts'
import { type HeldLog, type Holdings, nameOf, piecesOf, rangeOf, recordedEnd } from './holdings.ts'

/** Names a log of the other sources that cannot have the backup's history. */
export async function findContradiction (
  reader: CheckedReader,
  others: readonly Holdings[],
  backup: Holdings
): Promise<string | undefined> {
  for (const [key, saved] of backup) {
    for (const other of others.flatMap(holdings => holdings.get(key) ?? [])) {
      if (await contradicts(reader, saved, other).catch(unlessUnusable) !== true) continue
      return `${nameOf(other.source)} in ${saved.copy.topic} partition ${saved.copy.partition}`
    }
  }
  return undefined
}

/** Histories never join again, so it is enough to compare the last messages that both copies reach. */
export async function contradicts (reader: CheckedReader, saved: HeldLog, other: HeldLog): Promise<boolean> {
  const { source, copy, losses } = other
  const { end, lastTerm } = saved.copy
  const cannotLag = source.kind === 'backup' && source.name > saved.source.name && losses?.length === 0
  if (cannotLag && (copy.end < end || copy.lastTerm < lastTerm)) return true
  const lastBatchesOf = async (log: HeldLog, range: Range): Promise<Uint8Array[]> => {
    const piece = piecesOf(log, range).at(-1)
    return piece === undefined ? [] : (await reader.batchesIn(piece)).filter(batch => !isThinned(batch))
  }
  const unproven = { start: recordedEnd(saved, other), end: copy.end }
  const batches = await lastBatchesOf(saved, unproven)
  const ours = batches.findLast(batch => !isControl(batch, 0)) ?? batches.at(-1)
  if (ours === undefined) return false
  const [theirs] = await lastBatchesOf(other, rangeOf(ours))
  if (theirs === undefined || crcOf(ours, 0) === crcOf(theirs, 0)) return false
  // A survivor that lags may end with batches that were never committed, but those precede the backup.
  if (leaderEpochOf(ours, 0) !== leaderEpochOf(theirs, 0)) {
    return copy.lastTerm >= lastTerm || maxTimestampOf(theirs, 0) > saved.source.createdMs
  }
  // Compaction changes the attributes of a committed transaction's batches.
  return !isControl(ours, 0) && attributesOf(ours, 0) === attributesOf(theirs, 0)
}
