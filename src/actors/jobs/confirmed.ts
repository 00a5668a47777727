/** Answers that are true only if this replica still leads: they wait until others have said so, and until the store has taken in what was committed before. */
import type { PendingReplica } from '../pending/ports.ts'
import type { Outbox } from '../../runtime/actor.ts'

interface Waiting {
  readonly round: number
  readonly end: number
  readonly answer: () => void
}

export class Confirmed {
  readonly #replica: PendingReplica
  #waiting: Waiting[] = []

  constructor (replica: PendingReplica) {
    this.#replica = replica
  }

  get count (): number {
    return this.#waiting.length
  }

  add (out: Outbox, answer: () => void): void {
    this.#waiting.push({ round: this.#replica.readIndex(out), end: this.#replica.highWatermark, answer })
    // Who has nobody to ask knows it at once.
    out.turnEnd()
  }

  /** @param end  exclusive: the store has taken this in */
  advance (end: number): void {
    while (
      this.#waiting.length > 0 && this.#waiting[0]!.round <= this.#replica.confirmedRound &&
      this.#waiting[0]!.end <= end
    ) this.#waiting.shift()!.answer()
  }

  stop (): void {
    this.#waiting = []
  }
}
