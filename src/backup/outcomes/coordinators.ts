/** Reads the snapshots of the transaction coordinators, also those of earlier backups with the same history. */
import { type TransactionMetadata, TransactionTable } from '../../actors/coordinator/transactions/transaction-table.ts'
import { keyOf } from '../../backup/assembly/holdings.ts'
import { unlessUnusable } from '../../storage/objects/backup-error.ts'
import { type ListedBackup, readManifest } from '../../backup/catalog.ts'
import type { PartitionCopy } from '../../backup/manifest.ts'
import { getObject } from '../../storage/objects/objects.ts'
import type { Store } from '../../storage/objects/store.ts'
import { transactionsTopic } from '../../protocol/domain/internal-topics.ts'
import { LogEntries } from '../../replication/replica/log-entries.ts'
import { replicaState } from '../salvage/stored-states.ts'
import type { BrokenRuns } from './broken-runs.ts'

const cutsMax = 100

/** Returns the newest transaction of each producer, by producer id. */
export async function readCoordinator (
  store: Store,
  { state }: PartitionCopy
): Promise<Map<number, TransactionMetadata>> {
  const table = new TransactionTable()
  replicaState(new LogEntries(table), await getObject(store, state))
  return new Map(
    table.byId.values().flatMap(metadata =>
      metadata.writer === null ? [] : [[metadata.writer.producerId, metadata] as const]
    )
  )
}

/**
 * Passes to each partition the coordinators of the cuts that its log continues. A broker that was rolled back uses the
 * same numbers for other transactions, so a cut counts only if the log or a later such cut has its last chunk.
 * @param backups  oldest first
 */
export async function narrowByEarlierCuts (
  store: Store,
  backups: readonly ListedBackup[],
  partitions: readonly BrokenRuns[]
): Promise<void> {
  const namesIn = ({ chunks }: PartitionCopy): Set<string> => new Set(chunks.map(({ name }) => name))
  const unsettled = new Map(
    partitions.filter(runs => runs.hasUnknownOutcomeBefore(Infinity))
      .map(runs => [keyOf(runs.log.copy), { runs, chunks: namesIn(runs.log.copy) }])
  )
  for (const backup of backups.slice(-cutsMax).reverse()) {
    if (unsettled.size === 0) return
    const cut = await readManifest(store, backup).catch(unlessUnusable)
    if (cut?.origin !== 'cluster') continue
    const continued: Array<[BrokenRuns, end: number]> = []
    for (const copy of cut.partitions) {
      const known = unsettled.get(keyOf(copy))
      if (known === undefined) continue
      // Even older cuts cannot know the transaction either.
      if (!known.runs.hasUnknownOutcomeBefore(copy.end)) unsettled.delete(keyOf(copy))
      else if (known.chunks.has(copy.chunks.at(-1)?.name ?? '')) {
        known.chunks = known.chunks.union(namesIn(copy))
        continued.push([known.runs, copy.end])
      }
    }
    if (continued.length === 0) continue
    for (const copy of cut.partitions.filter(({ topic }) => topic === transactionsTopic.name)) {
      const byId = await readCoordinator(store, copy).catch(unlessUnusable) ?? new Map<number, TransactionMetadata>()
      for (const [runs, end] of continued) runs.narrowByCut(byId, end)
    }
  }
}
