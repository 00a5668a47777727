/** Counts the actors of one thread that keep crashing. Restarts would otherwise hide them from /health. */
import type { ActorId } from '../../base/ids.ts'
import type { RuntimeEvent } from '../../runtime/runtime-event.ts'

/** The runtime counts an actor's crashes until it has run for a minute. */
const crashesMin = 3
/** An actor has recovered after this many checks without a crash, which is twice the longest delay of a restart. */
export const recoveryChecks = 10

export class CrashWatchdog {
  readonly #checksLeft = new Map<ActorId, number>()

  observe (event: RuntimeEvent): void {
    if (event.kind === 'actor-crashed' && event.attempt >= crashesMin) this.#checksLeft.set(event.actor, recoveryChecks)
  }

  /** Returns the number of actors that keep crashing. Call it once a second. */
  check (): number {
    for (const [actor, left] of this.#checksLeft) {
      if (left === 0) this.#checksLeft.delete(actor)
      else this.#checksLeft.set(actor, left - 1)
    }
    return this.#checksLeft.size
  }
}
