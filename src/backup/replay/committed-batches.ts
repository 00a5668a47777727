/** Reads from a backup the batches of one partition that a consumer of committed messages would get. */
import { baseOffsetOf, isControl, isTransactional, producerIdOf } from '../../protocol/record/record-batch.ts'
import { isMarker, markerOf } from '../../protocol/record/transaction-marker.ts'
import type { Outcomes, PartitionCopy } from '../manifest.ts'
import { amender, storedBatches } from '../apply-outcomes.ts'
import type { Store } from '../../storage/objects/store.ts'

/**
 * Yields the batches in order. The first may begin below the log start. A transaction's outcome comes after its
 * batches, so a partition with transactions is downloaded twice.
 */
export async function* committedBatches (
  store: Store,
  copy: PartitionCopy,
  outcomes: Outcomes | undefined,
  committing: () => Promise<readonly number[]>
): AsyncGenerator<Uint8Array> {
  const amend = amender(outcomes)
  async function* batchesFrom (offset: number): AsyncGenerator<Uint8Array> {
    for await (const batches of storedBatches(store, copy, offset)) yield* amend(batches)
  }
  const transactions = new TransactionNumbers()
  let committed: Bits | undefined
  for await (const batch of batchesFrom(copy.logStart)) {
    if (isMarker(batch, 0)) transactions.end(producerIdOf(batch, 0))
    if (isControl(batch, 0)) continue
    if (isTransactional(batch, 0)) {
      committed ??= await findCommitted(
        batchesFrom(baseOffsetOf(batch, 0)),
        async () => outcomes?.committed ?? await committing()
      )
      if (!committed.has(transactions.join(producerIdOf(batch, 0)))) continue
    }
    yield batch
  }
}

async function findCommitted (
  batches: AsyncIterable<Uint8Array>,
  committing: () => Promise<readonly number[]>
): Promise<Bits> {
  const transactions = new TransactionNumbers()
  const committed = new Bits()
  const end = (producerId: number, isCommit: boolean): void => {
    const number = transactions.end(producerId)
    if (number !== undefined && isCommit) committed.add(number)
  }
  for await (const batch of batches) {
    if (isMarker(batch, 0)) end(producerIdOf(batch, 0), markerOf(batch).isCommit)
    else if (isTransactional(batch, 0)) transactions.join(producerIdOf(batch, 0))
  }
  if (transactions.hasOpen) { for (const producerId of await committing()) end(producerId, true) }
  return committed
}

/** Numbers transactions in the order of their first batches, so that one bit can hold the outcome of each. */
class TransactionNumbers {
  readonly #open = new Map<number, number>()
  #count = 0

  get hasOpen (): boolean {
    return this.#open.size > 0
  }

  join (producerId: number): number {
    if (!this.#open.has(producerId)) this.#open.set(producerId, this.#count++)
    return this.#open.get(producerId)!
  }

  end (producerId: number): number | undefined {
    const number = this.#open.get(producerId)
    this.#open.delete(producerId)
    return number
  }
}

class Bits {
  #bytes = Buffer.alloc(0)

  add (index: number): void {
    const at = Math.floor(index / 8)
    if (at >= this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 2 * at + 1)
    this.#bytes[at]! |= 1 << index % 8
  }

  has (index: number): boolean {
    return ((this.#bytes[Math.floor(index / 8)] ?? 0) & 1 << index % 8) !== 0
  }
}
