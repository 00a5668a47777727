/** Joins the log of a repaired or salvaged partition to its archived history. */
import { isLostExtent } from '../../backup/archived-partition.ts'
import { type AssembledLog, holdingsOf, type Sources } from '../../backup/assembly/assembler.ts'
import { holesIn, keyOf, type LogLoss } from '../../backup/assembly/holdings.ts'
import { type PutChunk, putGaps } from '../../backup/assembly/log-assembly.ts'
import { forEach } from '../../base/overlap.ts'
import { copyTuning } from '../../backup/copy/tuning.ts'
import { lostHistory, spansOf } from '../../backup/history.ts'
import { archivedChunks, type PartitionCopy, snapshotBounds } from '../../backup/manifest.ts'
import type { Offset, Term } from '../../base/ids.ts'
import type { FoundExtents } from './archived-extents.ts'
import { foreignReason } from './forks.ts'

export interface RecoveredLog {
  /** Undefined if nothing is left. */
  readonly copy: Omit<PartitionCopy, 'state'> | undefined
  readonly losses: readonly LogLoss[]
}

/**
 * Lets the archive serve the offsets that the log lacks. A log that ends below the archive grows by a gap, so that no
 * offset is used again. Its own batches stay below its start, because waiting messages have their bodies there.
 */
export async function withExtents (
  { topic, topicId, partition }: AssembledLog,
  { copy, losses }: RecoveredLog,
  { history, last, foreign }: FoundExtents,
  put: PutChunk
): Promise<RecoveredLog> {
  const [end, lastTerm] = [last?.end ?? 0, Math.max(last?.lastTerm ?? 0, copy?.lastTerm ?? 0)] as [Offset, Term]
  const holes = holesIn(losses).filter(hole => hole.start < end)
  const remark = `; the archive has the messages below offset ${end}`
  losses = losses.map(loss => holes.includes(loss.offsets!) ? { ...loss, text: loss.text + remark } : loss)
  const logEnd = copy?.end ?? 0
  if (logEnd < end) {
    const text = `everything from offset ${end} on, and the changes to waiting messages from offset ${logEnd} on`
    losses = [...losses.filter(({ kind }) => kind !== 'partition' && kind !== 'newest'), { kind: 'newest', text }]
    const bounds = snapshotBounds(end, lastTerm)
    const { firstOffset, previousTerm } = copy ?? bounds
    const chunks = copy === undefined ? [] : [...copy.chunks, ...await putGaps({ start: logEnd, end }, lastTerm, put)]
    copy = { topic, topicId, partition, cleanEnd: 0, ...copy, ...bounds, firstOffset, previousTerm, chunks }
  } else if (copy !== undefined && holes.length > 0 && copy.logStart < end) {
    copy = { ...copy, logStart: end, visibleStart: end, visibleEnd: Math.max(copy.visibleEnd, end) as Offset }
  }
  losses = [...losses, ...lostHistory({ topic, topicId, partition }, foreign, foreignReason)]
  if (copy === undefined) return { copy, losses }
  const spans = spansOf({ ...copy, history })
  const extents = spans.map(({ row: extent, chunks }) => ({ row: extent, chunks }))
  return {
    copy: { ...copy, history: extents.length === 0 ? undefined : { ...history!, rows: extents } },
    losses: [...losses, ...lostHistory(copy, spans.filter(isLostExtent), 'are not in any row that was found')]
  }
}

/** Replaces the damaged chunks of a history with equal ones of other backups, and leaves out those that have none. */
export async function withIntactHistory (sources: Sources, { copy, losses }: RecoveredLog): Promise<RecoveredLog> {
  if (copy?.history === undefined) return { copy, losses }
  const { reader } = sources
  const [chunks, names] = [archivedChunks(copy), new Map<string, string>()]
  const lacking = new Set(chunks.map(({ sha256 }) => sha256))
  for (const backup of [undefined, ...sources.backups]) {
    if (lacking.size === 0) break
    const other = backup === undefined ? copy : (await holdingsOf(sources, backup)).get(keyOf(copy))?.copy
    await forEach(archivedChunks(other ?? {}), copyTuning.chunksMax, async chunk => {
      if (!lacking.has(chunk.sha256) || !await reader.isIntact(chunk)) return
      lacking.delete(chunk.sha256)
      names.set(chunk.sha256, chunk.name)
    })
  }
  const extents = copy.history.rows.map(({ row: extent, chunks }) => ({
    row: extent,
    chunks: chunks.flatMap(chunk => lacking.has(chunk.sha256) ? [] : { ...chunk, name: names.get(chunk.sha256)! })
  }))
  const lost = chunks.filter(({ sha256 }) => lacking.has(sha256))
  return {
    copy: { ...copy, history: { ...copy.history, rows: extents } },
    losses: [...losses, ...lostHistory(copy, lost, 'are damaged, unless the archive still has them')]
  }
}
