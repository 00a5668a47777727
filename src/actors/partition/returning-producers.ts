/**
 * Idempotent producers that may have written to a deleted topic of the same name. They continue their old sequence in
 * the new topic, and librdkafka fails for good if that is refused as out of order.
 *
 * Kafka 4.3 accepts any first sequence. That loses an earlier batch which is still in flight (KAFKA-15591): the first
 * of two batches is refused during an election, the second is stored, and the first can never follow. So a batch is
 * accepted here only when it is retried: clients retry in order, and an earlier batch would have arrived before it.
 *
 * | batches as they arrive | result |
 * |---|---|
 * | 7, 8, retry of 7, retry of 8 | 7 and 8 are refused once, then stored |
 * | 7 is refused elsewhere, 8, retry of 7, retry of 8 | both are refused; the next retry of 7 is stored |
 * | 8, the retry of 7 is refused for another reason, retry of 8 | the refusal erases the note of 8, which is refused |
 * | 8, another term begins, retry of 8 | refused: notes hold for one term |
 */

/** Producers that may wait for their retry; with one more, the one that has waited longest starts again. */
const waitingMax = 10_000

export class ReturningProducers {
  readonly #idEnd: number
  /** The lowest sequence that each producer has sent. */
  readonly #lowest = new Map<number, number>()

  /** @param idEnd  exclusive: producers with higher ids started after the last deletion of a topic */
  constructor (idEnd: number) {
    this.#idEnd = idEnd
  }

  has (producerId: number): boolean {
    return producerId < this.#idEnd
  }

  /** Returns whether the batch is the retry of the earliest one that the producer has sent. Otherwise it is noted. */
  accepts (producerId: number, baseSequence: number): boolean {
    const lowest = this.#lowest.get(producerId) ?? Infinity
    if (baseSequence === lowest) return this.#lowest.delete(producerId)
    this.#lowest.set(producerId, Math.min(lowest, baseSequence))
    if (this.#lowest.size > waitingMax) this.#lowest.delete(this.#lowest.keys().next().value!)
    return false
  }

  /** A batch of the producer was refused for another reason than its sequence: it may have been an earlier one. */
  forget (producerId: number): void {
    this.#lowest.delete(producerId)
  }

  deposed (): void {
    this.#lowest.clear()
  }
}
