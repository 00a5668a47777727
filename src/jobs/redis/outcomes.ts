/** Collects each topic's outcomes of one event loop turn, so that they share a script with its next claim. */
import { TurnBatch } from '../queue/turn-batch.ts'
import { type Argument, bytesOf } from './request.ts'
import type { Claimed, Recall, RedisTopics } from './topics.ts'

export class RedisOutcomes {
  readonly #topics: RedisTopics
  /** Has only the topics whose outcomes wait. */
  readonly #batches = new Map<string, TurnBatch<Argument[], number>>()

  constructor (topics: RedisTopics) {
    this.#topics = topics
  }

  /** Takes and returns what the Lua function `storeOutcome` does. */
  add (topic: string, words: Argument[]): Promise<number> {
    let batch = this.#batches.get(topic)
    if (batch === undefined) {
      batch = new TurnBatch(async outcomes => (await this.#send(topic, 0, '', outcomes))[0])
      this.#batches.set(topic, batch)
    }
    return batch.add(words, bytesOf(words))
  }

  flush (topic: string): void {
    this.#batches.get(topic)?.flush()
  }

  claim (topic: string, count: number, token: string, onLost: (recall: Recall) => void): Promise<Claimed> {
    const calls = this.#batches.get(topic)?.take() ?? []
    const response = this.#send(topic, count, token, calls.map(({ input }) => input), onLost)
    response.then(
      ([answers]) => calls.forEach(({ resolve }, index) => resolve(answers[index]!)),
      error => calls.forEach(({ reject }) => reject(error))
    )
    return response
  }

  #send (
    topic: string,
    count: number,
    token: string,
    outcomes: readonly Argument[][],
    onLost?: (recall: Recall) => void
  ): Promise<Claimed> {
    this.#batches.delete(topic)
    const words: Argument[] = [count, token]
    for (const outcome of outcomes) words.push(outcome.length, ...outcome)
    return this.#topics.runAt('claim', this.#topics.baseOf(topic), words, onLost) as Promise<Claimed>
  }
}
