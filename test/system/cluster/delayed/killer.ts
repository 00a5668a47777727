/** Kills brokers with kill -9, one after the other, and starts them again. */
import { setTimeout as pause } from 'node:timers/promises'
import type { Stage } from './stage.ts'

const everyMs = [5000, 10_000] as const
const restartMsMax = 1500

export class Killer implements AsyncDisposable {
  readonly #stop = new AbortController()
  readonly #done: Promise<void>

  /**
   * @param pick  chooses the next one, by its index
   * @param pace  by which the usual pauses are multiplied, for a short show
   */
  constructor (stage: Stage, pick: () => Promise<number>, pace = 1) {
    this.#done = this.#run(stage, pick, pace)
    this.#done.catch(() => {}) // `end` tells
  }

  /** Resolves when all brokers run again. @throws when one of them did not start */
  async end (): Promise<void> {
    this.#stop.abort()
    await this.#done
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.end().catch(() => {})
  }

  async #run (stage: Stage, pick: () => Promise<number>, pace: number): Promise<void> {
    const { signal } = this.#stop
    while (await pause(stage.between(...everyMs) * pace, true, { signal }).catch(() => false)) {
      const index = await pick()
      stage.faults++
      await stage.cluster.kill(index)
      await pause(stage.below(restartMsMax))
      const startedAt = performance.now()
      await stage.cluster.start(index)
      stage.options.say(
        `${stage.cluster.nodes[index]!.name} was killed, and ready again ${
          Math.round(performance.now() - startedAt)
        } ms after its start`
      )
    }
  }
}
