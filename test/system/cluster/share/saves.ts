/** Reads a share group's saves from its coordinator's log, because no request returns them. */
import { join } from 'node:path'
import type { ShareEntry, ShareSaved } from '../../../../src/actors/coordinator/groups/share/entries.ts'
import { decode } from '../../../../src/base/encoding/msgpack.ts'
import { groupPartition } from '../../../../src/protocol/domain/group-partition.ts'
import { groupsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { batchHeaderBytes, isControl, recordCountOf } from '../../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../../src/protocol/record/records.ts'
import type { Cluster } from '../../../support/cluster.ts'
import { storedBatches } from '../replica-logs.ts'

/** Returns the saves that the log still has, oldest first. */
export async function savesOf (cluster: Cluster, group: string): Promise<ShareSaved[]> {
  const { topicId, partitions } = (await cluster.check([groupsTopic.name])).topics[0]!
  const partition = groupPartition(group, partitions.length)
  const { dataDir } = cluster.nodes[await cluster.leaderOf(groupsTopic.name, partition) ?? 0]!
  return savesIn(storedBatches(join(dataDir, 'topics', `${topicId}-${partition}`)), group)
}

export function savesIn (batches: Iterable<Uint8Array>, group: string): ShareSaved[] {
  return Iterator.from(batches)
    .filter(batch => !isControl(batch, 0))
    .flatMap(batch => readRecords(batch.subarray(batchHeaderBytes), recordCountOf(batch, 0)))
    .map(({ value }) => decode<ShareEntry>(value!))
    .filter((entry): entry is ShareSaved => entry.kind === 'share-saved' && entry.id === group)
    .toArray()
}
