/** Records the log compaction metrics of a thread's partitions. */
import { Partition } from '../../actors/partition/partition.ts'
import { type MetricRow, metrics } from '../../runtime/metrics/metrics.ts'
import type { RoundOutcome } from '../../storage/log/compaction/round.ts'
import type { Actor } from '../../runtime/actor.ts'

/** Updates the gauges. @param actors  the actors of all partitions of the thread */
export function measureCompaction (row: MetricRow, actors: Iterable<Actor>): void {
  let [dirtyShare, tombstones, awaitingMember] = [0, 0, 0]
  for (const actor of actors) {
    const status = actor instanceof Partition ? actor.compactionStatus : undefined
    if (status === undefined) continue
    dirtyShare = Math.max(dirtyShare, status.dirtyShare)
    tombstones += status.tombstones
    if (status.awaitsMember) awaitingMember++
  }
  row.set(metrics.compactionDirtyRatio, dirtyShare)
  row.set(metrics.compactionTombstones, tombstones)
  row.set(metrics.compactionAwaitingMember, awaitingMember)
}

export function countRound (row: MetricRow, outcome: RoundOutcome, wallMs: number): void {
  if (outcome.state === 'stopped') return
  if (outcome.state !== 'done') return row.add(metrics.compactionFailedRounds)
  row.add(metrics.compactionRounds)
  row.add(metrics.compactionSeconds, outcome.tookMs / 1000)
  // Compaction can enlarge a log, because a removed batch leaves a placeholder that may be larger than the batch. Count
  // that as 0, because a counter must never decrease.
  row.add(metrics.compactionRemovedBytes, Math.max(0, outcome.bytesBefore - outcome.bytesAfter))
  row.set(metrics.compactionLastRound, wallMs / 1000)
}
