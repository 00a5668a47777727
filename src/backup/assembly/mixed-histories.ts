/** Finds the logs that a salvage has taken from a backup with another history than a survivor's. */
import { attributesOf, crcOf, isControl, leaderEpochOf } from '../../record/record-batch.ts'
import { unlessUnusable } from '../backup-error.ts'
import type { Range } from '../batches.ts'
import type { Loss } from '../losses.ts'
import { type AssembledLog, holdingsOf, type Sources } from './assembler.ts'
import type { CheckedReader } from './checked-reader.ts'
import { isThinned } from './compacted-pieces.ts'
import { recordedEnd } from './history.ts'
import { type HeldLog, type Holdings, nameOf, piecesOf, rangeOf } from './holdings.ts'

/** Such logs are kept, because they also hold the common history, and the survivor may be the one that was undone. */
export async function mixedHistories (sources: Sources, logs: readonly AssembledLog[]): Promise<Loss[]> {
  const bySource = Map.groupBy(logs, ({ winner }) => winner?.chosen.source.name)
  const losses: Loss[] = []
  for (const backup of sources.backups.filter(({ id }) => bySource.has(id))) {
    const witness = await findContradiction(sources, await holdingsOf(sources, backup))
    if (witness === undefined) continue
    const text = `it may hold writes that a rollback has undone, because backup ${backup.id} contradicts ${witness}`
    for (const { topic, partition } of bySource.get(backup.id)!) losses.push({ kind: 'newest', topic, partition, text })
  }
  return losses
}

async function findContradiction ({ reader, survivors }: Sources, backup: Holdings): Promise<string | undefined> {
  for (const [key, saved] of backup) {
    for (const surviving of survivors.flatMap(holdings => holdings.get(key) ?? [])) {
      if (await contradicts(reader, saved, surviving).catch(unlessUnusable) !== true) continue
      return `${nameOf(surviving.source)} in ${saved.copy.topic} partition ${saved.copy.partition}`
    }
  }
  return undefined
}

/** Histories never join again, so it is enough to compare the last messages that both copies reach. */
async function contradicts (reader: CheckedReader, saved: HeldLog, surviving: HeldLog): Promise<boolean> {
  const lastBatchesOf = async (log: HeldLog, range: Range): Promise<Uint8Array[]> => {
    const piece = piecesOf(log, range).at(-1)
    return piece === undefined ? [] : (await reader.batchesIn(piece)).filter(batch => !isThinned(batch))
  }
  const unproven = { start: recordedEnd(saved, surviving), end: surviving.copy.end }
  const batches = await lastBatchesOf(saved, unproven)
  const ours = batches.findLast(batch => !isControl(batch, 0)) ?? batches.at(-1)
  if (ours === undefined) return false
  const [theirs] = await lastBatchesOf(surviving, rangeOf(ours))
  if (theirs === undefined || crcOf(ours, 0) === crcOf(theirs, 0)) return false
  // A survivor that lags may end with batches that were never committed.
  if (leaderEpochOf(ours, 0) !== leaderEpochOf(theirs, 0)) return surviving.copy.lastTerm >= saved.copy.lastTerm
  // Compaction changes the attributes of a committed transaction's batches.
  return !isControl(ours, 0) && attributesOf(ours, 0) === attributesOf(theirs, 0)
}
