/**
 * What the partitions of a thread deliver in one loop turn, all together: some milliseconds' work. When a million messages are due at once,
 * clients of other topics get their answers in between.
 */
const workMax = 1 << 20
/** What a message costs besides its bytes, as if it had so many more. */
const messageWork = 1024

export class TurnShare {
  /** Bytes that the thread's partitions have picked to deliver or carry so far; counted by {@link WriteWindow}. */
  takenBytes = 0
  /** The part of them that is not durable yet. */
  inFlightBytes = 0
  readonly #turn: () => number
  readonly #workMax: number
  #of = -1
  #left = 0

  /** @param turn  counts the thread's turns */
  constructor (turn: () => number, bytesMax = workMax) {
    this.#turn = turn
    this.#workMax = bytesMax
  }

  /** Whether the rest is for the next turn. */
  get isSpent (): boolean {
    const turn = this.#turn()
    if (turn !== this.#of) this.#left = this.#workMax
    this.#of = turn
    return this.#left <= 0
  }

  /** A message is delivered in this turn. */
  spend (bytes: number): void {
    this.#left -= messageWork + bytes
  }
}
