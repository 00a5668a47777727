/**
 * The delivery budget that all partitions of a thread share in one event loop turn: a few milliseconds of work. Even
 * when a million messages are due at once, clients of other topics get their responses in between.
 */
const workMax = 1 << 20
/** The fixed cost of a message, expressed in bytes. */
const messageWork = 1024

export class TurnShare {
  /**
   * The total number of bytes that the thread's partitions have ever reserved in a {@link WriteWindow}, to deliver
   * pending messages or to copy them out of old segments.
   */
  takenBytes = 0
  /** The part of `takenBytes` that is not durable yet. */
  inFlightBytes = 0
  readonly #turn: () => number
  readonly #workMax: number
  #lastTurn = -1
  #left = 0

  /** @param turn  returns the number of the thread's current turn */
  constructor (turn: () => number, bytesMax = workMax) {
    this.#turn = turn
    this.#workMax = bytesMax
  }

  /** Whether this turn's budget is used up, so that further deliveries must wait for the next turn. */
  get isSpent (): boolean {
    const turn = this.#turn()
    if (turn !== this.#lastTurn) this.#left = this.#workMax
    this.#lastTurn = turn
    return this.#left <= 0
  }

  /** Charges the delivery of one message to this turn's budget. */
  spend (bytes: number): void {
    this.#left -= messageWork + bytes
  }
}
