/** Reads from the archive what no replica has intact. */
import { isGap } from '../../protocol/record/gap-batch.ts'
import { baseOffsetOf, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import { getIndex } from '../../storage/objects/archive-index.ts'
import { batchesOf, type Range } from '../../storage/objects/batches.ts'
import { getObject } from '../../storage/objects/objects.ts'
import type { Store } from '../../storage/objects/store.ts'

/**
 * Returns an extent's batches from the range's start to the end of one chunk, or undefined if there are none. They end
 * before a gap, which stands for entries that only the log has, such as delayed messages.
 */
export async function archivedBatches (archive: Store, folder: string, index: string, range: Range) {
  const { chunks } = await getIndex(archive, folder, index)
  const chunk = chunks.find(({ start, end }) => start <= range.start && range.start < end)
  if (chunk === undefined) return undefined
  const taken: Uint8Array[] = []
  for (const batch of batchesOf(await getObject(archive, { ...chunk, name: folder + chunk.name }))) {
    if (nextOffsetOf(batch, 0) <= range.start) continue
    if (isGap(batch, 0) || baseOffsetOf(batch, 0) >= range.end) break
    taken.push(batch)
  }
  return taken.length === 0 ? undefined : Buffer.concat(taken)
}
