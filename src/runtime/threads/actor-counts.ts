/** Counts the actors of each thread, so that placing one more does not have to look at all the others. */
import type { ThreadIndex } from '../../base/ids.ts'
import type { ActorSpec } from '../program.ts'

interface Counted {
  readonly thread: ThreadIndex
  readonly spec: ActorSpec
  /** Whether the caller chose the thread. */
  readonly given: boolean
}

export class ActorCounts {
  readonly #actors: number[] = []
  readonly #relatives = new Map<string, number>()

  add ({ thread, given, spec: { family } }: Counted, change: 1 | -1): void {
    if (!given) this.#actors[thread] = this.actors(thread) + change
    if (family === undefined) return
    const count = this.relatives(thread, family) + change
    if (count === 0) this.#relatives.delete(`${thread} ${family}`)
    else this.#relatives.set(`${thread} ${family}`, count)
  }

  /** Returns the number of actors for which the supervisor chose this thread. */
  actors (thread: ThreadIndex): number {
    return this.#actors[thread] ?? 0
  }

  relatives (thread: ThreadIndex, family: string | undefined): number {
    return family === undefined ? 0 : this.#relatives.get(`${thread} ${family}`) ?? 0
  }
}
