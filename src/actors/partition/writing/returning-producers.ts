/**
 * Tracks idempotent producers that may have written to a deleted topic of the same name. They continue their old
 * sequence in the new topic, and librdkafka fails permanently if that is rejected as out of order.
 *
 * Kafka 4.3 accepts any first sequence. That loses an earlier batch which is still in flight (KAFKA-15591): the first
 * of two batches is rejected during an election, the second is stored, and the first can never follow. This class
 * therefore accepts a batch only when it is retried: clients retry in order, so an earlier batch would have arrived
 * before it.
 *
 * | batches as they arrive | result |
 * |---|---|
 * | 7, 8, retry of 7, retry of 8 | 7 and 8 are rejected once, then stored |
 * | 7 is rejected elsewhere, 8, retry of 7, retry of 8 | both are rejected; the next retry of 7 is stored |
 * | 8, the retry of 7 is rejected for another reason, retry of 8 | the rejection clears the entry, so 8 is rejected |
 * | 8, another term begins, retry of 8 | rejected: entries are valid for one term |
 */

/** The maximum number of producers whose retry is awaited. Beyond it, the oldest entry is evicted. */
const waitingMax = 10_000

export class ReturningProducers {
  readonly #idEnd: number
  /** The lowest sequence that each producer has sent. */
  readonly #lowest = new Map<number, number>()

  /** @param idEnd  producers with this id or a higher one started after the last deletion of a topic */
  constructor (idEnd: number) {
    this.#idEnd = idEnd
  }

  has (producerId: number): boolean {
    return producerId < this.#idEnd
  }

  /** Returns whether the batch is the retry of the producer's earliest batch. Otherwise its sequence is recorded. */
  accepts (producerId: number, baseSequence: number): boolean {
    const lowest = this.#lowest.get(producerId) ?? Infinity
    if (baseSequence === lowest) return this.#lowest.delete(producerId)
    this.#lowest.set(producerId, Math.min(lowest, baseSequence))
    if (this.#lowest.size > waitingMax) this.#lowest.delete(this.#lowest.keys().next().value!)
    return false
  }

  /**
   * Clears the producer's entry when one of its batches is rejected for a reason other than its sequence, because that
   * batch may have been an earlier one.
   */
  forget (producerId: number): void {
    this.#lowest.delete(producerId)
  }

  deposed (): void {
    this.#lowest.clear()
  }
}
