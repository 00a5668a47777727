/** Finds the state that a client's batch would add to a partition, and asks whether the replicas have memory for it. */
import { isTransactional, producerIdOf, recordCountOf } from '../../../protocol/record/record-batch.ts'
import type { MemoryRefusal, ReplicaMemory } from '../../common/state-memory.ts'
import type { PartitionState } from '../partition-state.ts'

/** @param drains  whether the topic takes the retries or dead letters of a consumer */
export function batchRefusal (
  records: Uint8Array,
  { producers, transactions, dedup }: PartitionState,
  memory: ReplicaMemory,
  drains = false
): MemoryRefusal | undefined {
  const id = producerIdOf(records, 0)
  if (id >= 0 && !producers.hasSequence(id)) {
    const refusal = memory.refusal('producers', { table: producers, held: producers.size, added: 1, drains })
    if (refusal !== undefined) return refusal
  }
  if (isTransactional(records, 0)) {
    if (transactions === undefined || transactions.openEpoch(id) !== undefined) return undefined
    // A transaction that commits leaves nothing behind, so only the earlier ones count.
    const held = transactions.openCount + transactions.abortedCount
    return memory.refusal('transactions', { table: transactions, held, added: 0, drains })
  }
  const growth = dedup?.growthBy(recordCountOf(records, 0))
  return growth && memory.refusal('deduplication keys', { ...growth, table: dedup!, drains })
}
