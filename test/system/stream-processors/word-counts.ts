/** Compares the counts that a program writes to a topic with the words that it was sent. */
import assert from 'node:assert/strict'
import type { Rig } from './rig.ts'
import { follow } from './traffic.ts'

export class WordCounts {
  readonly #rig: Rig
  readonly #sent = new Map<string, number>()
  readonly #counted = new Map<string, number>()
  /** The sum of the newest counts. */
  total = 0

  /** Fails the trial as soon as a word's count falls, repeats or exceeds what was sent. */
  constructor (rig: Rig, topic: string) {
    this.#rig = rig
    follow(rig, rig.client, topic, ({ key, value }) => {
      const [count, before, sent] = [Number(value), this.#counted.get(key!) ?? 0, this.#sent.get(key!) ?? 0]
      assert.ok(count > before && count <= sent, `${key} was sent ${sent} times, and counted ${before}, then ${value}`)
      this.#counted.set(key!, count)
      this.total += count - before
    })
  }

  /** The distinct words that were sent. */
  get words (): string[] {
    return [...this.#sent.keys()]
  }

  /** The number of words that were sent but are not counted yet. */
  get backlog (): number {
    return this.#sent.values().reduce((sum, count) => sum + count, 0) - this.total
  }

  /** Records words that are about to be sent. */
  expect (words: readonly string[]): void {
    for (const word of words) this.#sent.set(word, (this.#sent.get(word) ?? 0) + 1)
  }

  /** Waits until the program has counted more words than were sent before the call, which proves that it runs. */
  async overtake (): Promise<void> {
    await this.#rig.grows('words counted', () => this.total, this.backlog + 1)
  }

  /** Waits until every count is exact. */
  async areExact (): Promise<void> {
    await this.#rig.eventually(() => {
      const wrong = [...this.#sent].filter(([word, sent]) => this.#counted.get(word) !== sent)
      const examples = wrong.slice(0, 5).map(([word, sent]) => `${word} is ${this.#counted.get(word)}, not ${sent}`)
      assert.equal(wrong.length, 0, `${wrong.length} counts are wrong: ${examples.join('; ')}`)
    })
  }
}
