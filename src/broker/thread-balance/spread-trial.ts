/**
 * Checks that spreading the load of a broker's only busy connection has raised its rate. One thread still reads all of
 * it, and now passes it through rings, which may cost more than it saves. If so, spreading pauses, and the partitions
 * return to the connection. Each such pause is longer, so that they do not move back and forth.
 *
 * The load of several connections stays spread. If its rate has not risen, its clients want no more, and have gained
 * shorter queues.
 */
import type { LoadBoard } from '../../runtime/threads/load-board.ts'

const gainMin = 1.05
/** A rate that falls below this share means that the load has ended, about which the trial says nothing. */
const endedShare = 0.5
const firstPauseMs = 120_000
const pauseMsMax = 960_000
/** The samples after a move that still show its interruption, and those that then count. */
const [settlingSamples, judgedSamples] = [2, 3]

const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value) / values.length

export class SpreadTrial {
  readonly #board: LoadBoard
  #rates: number[] = []
  #trial: { readonly before: number, after: number[] | undefined } | undefined

  constructor (board: LoadBoard) {
    this.#board = board
  }

  /** Call it with each sample. Returns whether spreading is paused. */
  measure (now: number): boolean {
    const { work: rate, busyConnections } = this.#board.totals
    this.#rates = [this.#rates.at(-1) ?? rate, rate]
    if (busyConnections > 1) this.#trial = undefined
    const { before = 0, after } = this.#trial ?? {}
    if (after?.push(rate) === settlingSamples + judgedSamples) {
      this.#trial = undefined
      const spread = mean(after.slice(settlingSamples))
      if (spread < gainMin * before && spread > endedShare * before) this.#pause(now)
    }
    return busyConnections === 1 && now < this.#board.spreadPause.untilMs
  }

  /** @param moves  resolves when the partitions have moved */
  begin (moves: Promise<void>): void {
    if (this.#board.totals.busyConnections !== 1) return
    // A further step belongs to the same trial.
    const trial = this.#trial = {
      before: this.#trial?.before ?? mean(this.#rates),
      after: undefined as number[] | undefined
    }
    moves.then(() => (trial.after = []))
  }

  #pause (now: number): void {
    const { untilMs, lengthMs } = this.#board.spreadPause
    const nextMs = now - untilMs > pauseMsMax
      ? firstPauseMs
      : Math.min(pauseMsMax, Math.max(firstPauseMs, 4 * lengthMs))
    this.#board.spreadPause = { untilMs: now + nextMs, lengthMs: nextMs }
  }
}
