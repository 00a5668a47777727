/**
 * The tests in this folder are short rounds of the trials of third-party clients. Debezium, Flink and Spark have none,
 * because they need large downloads and minutes of CPU.
 */
import type { Test } from 'tap'
import type { Size } from '../../stream-processors/rig.ts'
import { Results } from '../results.ts'

export const shortSize: Size = { kills: 2, leaderChanges: 1, workers: 1, seed: 1 }

/** Every wait of a trial has its own limit. This one also allows for installations. */
const timeoutMs = 1_800_000

/** Makes each check an assertion. */
export class TapResults extends Results {
  readonly #t: Test

  constructor (t: Test) {
    super()
    this.#t = t
    t.setTimeout(timeoutMs)
  }

  override note (text: string): void {
    this.#t.comment(text)
  }

  protected override report (name: string, _seconds: number, failure: string | undefined): void {
    this.#t.ok(failure === undefined, name, { failure })
  }
}
