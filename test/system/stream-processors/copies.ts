/** Sends numbers to the topic `numbers`, and checks that a program copies them in order to the topic `copies`. */
import assert from 'node:assert/strict'
import { endOffsets } from './offsets.ts'
import { type Rig, waitMsMax } from './rig.ts'
import { follow } from './traffic.ts'

const partitions = 3
const numbersPerRound = 30

type Guarantee = 'exactly-once' | 'at-least-once'

export class Copies {
  readonly #rig: Rig
  readonly #guarantee: Guarantee
  /** The number that is due next from each partition. */
  readonly #next = Array.from({ length: partitions }, (_, partition) => partition)
  #sent = 0
  #repeats = 0
  /** The offset after the last copy that was checked. */
  #position = 0

  private constructor (rig: Rig, guarantee: Guarantee) {
    this.#rig = rig
    this.#guarantee = guarantee
    follow(rig, rig.client, 'copies', ({ value, offset }) => {
      this.#check(value ?? '')
      this.#position = offset + 1
    })
  }

  /**
   * Creates the topics. The trial fails as soon as a copy is unknown, out of order or repeated. A program that promises
   * only `at-least-once` may repeat numbers of the current round, which it has not committed yet.
   */
  static async open (rig: Rig, guarantee: Guarantee): Promise<Copies> {
    await rig.client.admin().createTopic({ name: 'numbers', partitions })
    await rig.client.admin().createTopic({ name: 'copies', partitions: 1 })
    for (const topic of ['numbers', 'copies']) await rig.cluster.isHealthy(topic, waitMsMax)
    return new Copies(rig, guarantee)
  }

  get summary (): string {
    return `${this.#sent} messages copied in order with ${this.#repeats} repeats`
  }

  /** Starts a round. */
  async send (): Promise<void> {
    const numbers = Array.from({ length: numbersPerRound }, () => this.#sent++)
    await this.#rig.client.producer().sendBatch(
      numbers.map(number => ({ topic: 'numbers', partition: number % partitions, value: String(number) }))
    )
  }

  /** Waits until every number has been copied. */
  async areComplete (): Promise<void> {
    await this.#rig.eventually(async () => {
      const missing = Math.min(...this.#next)
      assert.equal(missing, this.#sent, `${missing} has not been copied`)
      if (this.#guarantee === 'exactly-once') return
      // A repeat must be read in its own round.
      assert.equal((await endOffsets(this.#rig, ['copies'])).get('copies/0'), this.#position)
    })
  }

  #check (value: string): void {
    const number = Number(value)
    assert.ok(/^\d+$/.test(value) && number < this.#sent, `the message "${value}" was copied, but never sent`)
    const next = this.#next[number % partitions]!
    if (this.#guarantee === 'at-least-once' && number < next && number >= this.#sent - numbersPerRound) {
      this.#repeats++
      return
    }
    assert.equal(number, next, `${number} was copied when ${next} was due`)
    this.#next[number % partitions] = next + partitions
  }
}
