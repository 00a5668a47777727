/**
 * Makes a new backup from the intact parts of a damaged one. Backups share their chunks, so without this one damaged
 * file could leave a store with no backup that can be restored.
 */
import type { RandomSource } from '../../base/prng.ts'
import { gapBatch } from '../../record/gap-batch.ts'
import { leaderEpochOf } from '../../record/record-batch.ts'
import { BackupError } from '../../backup/backup-error.ts'
import type { Loss } from '../../backup/losses.ts'
import { type Chunk, isCut, type Manifest, type PartitionCopy } from '../../backup/manifest.ts'
import { chunkName, newBackupId } from '../../backup/names.ts'
import { getObject, putObject } from '../../backup/objects.ts'
import type { Store } from '../../backup/stores/store.ts'
import { publish } from './publish.ts'

/**
 * Puts a gap in place of each damaged chunk, and omits each partition whose snapshot is damaged.
 * @param damaged  the names of the damaged and missing objects
 */
export async function repairBackup (
  store: Store,
  manifest: Manifest,
  damaged: ReadonlySet<string>,
  random: RandomSource
): Promise<Manifest> {
  if (damaged.has(manifest.metadata.name)) {
    throw new BackupError('damaged', `the metadata of backup ${manifest.id} is damaged; choose another backup`)
  }
  const losses: Loss[] = []
  const partitions: PartitionCopy[] = []
  for (const copy of manifest.partitions) {
    if (damaged.has(copy.state.name)) {
      losses.push({ kind: 'partition', topic: copy.topic, partition: copy.partition, text: 'everything' })
      continue
    }
    const chunks: Chunk[] = []
    for (const chunk of copy.chunks) chunks.push(damaged.has(chunk.name) ? await storeGap(copy, chunk) : chunk)
    partitions.push({ ...copy, chunks })
  }
  // The id sorts directly after the original's, so that old data does not become the store's newest backup.
  const id = newBackupId(manifest.createdMs + 1, random)
  return await publish(store, { ...manifest, id, origin: 'repair', partitions, losses, keepsCut: isCut(manifest) })

  async function storeGap (copy: PartitionCopy, { start, end }: Chunk): Promise<Chunk> {
    const text = `offsets ${start} to ${end - 1} are damaged`
    losses.push({ kind: 'offsets', topic: copy.topic, partition: copy.partition, offsets: { start, end }, text })
    // Terms must never fall within a log, so the gap takes the term of the next intact batch.
    const next = copy.chunks.find(chunk => chunk.start >= end && !damaged.has(chunk.name))
    const term = next === undefined ? copy.lastTerm : leaderEpochOf(await getObject(store, next), 0)
    const gap = gapBatch({ offset: start, endOffset: end, term, forgottenMax: -1 })
    return { ...await putObject(store, chunkName(manifest.clusterId, copy, start, end, random), [gap]), start, end }
  }
}
