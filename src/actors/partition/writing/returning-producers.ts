/**
 * Tracks idempotent producers that may have written to a deleted topic of the same name. They continue their old
 * sequence in the new topic, and librdkafka fails permanently if that is rejected as out of order.
 *
 * Kafka 4.3 lets a producer start at any sequence number, which can lose a batch (KAFKA-15591): if the first of two
 * batches is rejected during an election and the second is stored, the first can never follow. This class therefore
 * accepts a batch only when it is retried. Clients retry in order, so any earlier batch has arrived by then.
 *
 * | batches as they arrive | result |
 * |---|---|
 * | 7, 8, retry of 7, retry of 8 | 7 and 8 are rejected once, then stored |
 * | 7 is rejected elsewhere, 8, retry of 7, retry of 8 | both are rejected; the next retry of 7 is stored |
 * | 8, the retry of 7 is rejected for another reason, retry of 8 | the rejection clears the entry, so 8 is rejected |
 * | 8, another term begins, retry of 8 | rejected: entries are valid for one term |
 */
import { BoundedMap } from '../../../base/collections/bounded.ts'

/** The most producers that are tracked while the partition waits for their retry. The oldest is forgotten first. */
const waitingMax = 10_000

export class ReturningProducers {
  readonly #idEnd: number
  /** By producer id, the lowest sequence number among the rejected batches. Only that batch's retry is accepted. */
  readonly #lowest = new BoundedMap<number, number>(waitingMax)

  /** @param idEnd  producers with this id or a higher one started after the last deletion of a topic */
  constructor (idEnd: number) {
    this.#idEnd = idEnd
  }

  has (producerId: number): boolean {
    return producerId < this.#idEnd
  }

  /** Tracks the lowest sequence number that the producer has sent, and accepts only a retry of that batch. */
  accepts (producerId: number, baseSequence: number): boolean {
    const lowest = this.#lowest.get(producerId) ?? Infinity
    if (baseSequence === lowest) return this.#lowest.delete(producerId)
    this.#lowest.set(producerId, Math.min(lowest, baseSequence))
    return false
  }

  /**
   * Forgets the lowest sequence number seen from a producer. Call it when a batch is rejected for a reason other than
   * its sequence: that batch may have had a still lower number, and must not be overtaken.
   */
  forget (producerId: number): void {
    this.#lowest.delete(producerId)
  }

  deposed (): void {
    this.#lowest.clear()
  }
}
