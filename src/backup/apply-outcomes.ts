/** Applies what a repair or salvage has decided in place of lost entries. See docs/internals/backup.md. */
import { groupOf } from '../base/ids.ts'
import { gapBatch } from '../protocol/record/gap-batch.ts'
import { baseOffsetOf, leaderEpochOf, nextOffsetOf, producerIdOf, stamp } from '../protocol/record/record-batch.ts'
import { markerBatch } from '../protocol/record/transaction-marker.ts'
import { batchesOf, trimBatches } from '../storage/objects/batches.ts'
import type { Manifest, Outcomes, PartitionCopy, PartitionName } from './manifest.ts'
import { getObject } from '../storage/objects/objects.ts'
import type { Store } from '../storage/objects/store.ts'

/** Returns undefined for the backup of a running cluster, whose coordinators know all outcomes. */
export function outcomesOf ({ outcomes }: Manifest, { topicId, partition }: PartitionName): Outcomes | undefined {
  return outcomes && (outcomes[groupOf(topicId, partition)] ?? { committed: [] })
}

type Batches = IteratorObject<Uint8Array>

/** Returns a function that puts the markers and gaps of `outcomes` in place of stored batches. */
export function amender ({ markers = [], dropped = [] }: Partial<Outcomes> = {}): (batches: Batches) => Batches {
  if (markers.length + dropped.length === 0) return batches => batches
  const markerAt = new Map(markers.map(marker => [marker.offset, marker]))
  const droppedOf = Map.groupBy(dropped, ({ producerId }) => producerId)
  return batches => batches.flatMap(batch => {
    const [offset, term, producerId] = [baseOffsetOf(batch, 0), leaderEpochOf(batch, 0), producerIdOf(batch, 0)]
    let endOffset = nextOffsetOf(batch, 0)
    if (droppedOf.get(producerId)?.some(({ start, end }) => start <= offset && offset < end) === true) {
      return [gapBatch({ offset, endOffset, term, forgottenMax: producerId })]
    }
    if (!markerAt.has(endOffset - 1)) return [batch]
    const backwards: Uint8Array[] = []
    while (endOffset > offset && markerAt.has(endOffset - 1)) {
      const marker = markerBatch({ ...markerAt.get(--endOffset)!, coordinatorTerm: 0 }, -1)
      stamp(marker, 0, endOffset, term)
      backwards.push(marker)
    }
    if (endOffset > offset) backwards.push(trimBatches(batch, { start: offset, end: endOffset }, 'a gap'))
    return backwards.reverse()
  })
}

/** Yields the stored batches of each chunk in turn, beginning with the batch that holds `offset`. */
export async function* storedBatches (
  store: Store,
  { chunks, firstOffset, end }: PartitionCopy,
  offset: number = firstOffset
): AsyncGenerator<Batches> {
  for (const chunk of chunks.filter(chunk => chunk.end > offset)) {
    const bytes = trimBatches(await getObject(store, chunk), { start: firstOffset, end }, chunk.name)
    yield batchesOf(bytes).filter(batch => nextOffsetOf(batch, 0) > offset)
  }
}
