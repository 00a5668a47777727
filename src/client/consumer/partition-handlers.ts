/** Counts the running handlers of one partition, so that it can be given up while other partitions continue. */
import { setMaxListeners } from 'node:events'
import { type WorkContext, workContext } from '../attempts/contexts.ts'
import { untilAborted } from '../timers.ts'
import type { Reading } from './reading.ts'

const overByContext = new WeakMap<WorkContext, AbortSignal>()

/** Returns {@link PartitionHandlers.over} for a handler's context, which does not show that signal to the program. */
export const overOf = (context: WorkContext): AbortSignal => overByContext.get(context)!

export class PartitionHandlers {
  readonly context: WorkContext
  /** Like those of the {@link Reading}, but both are also aborted by {@link release}. */
  readonly ending: AbortSignal
  readonly over: AbortSignal
  /** Whether no further handler may start. It is a field, because reading a signal costs more than a fast handler. */
  isReleased = false
  readonly #released = new AbortController()
  readonly #expired: AbortSignal
  readonly #idle = Promise.withResolvers<void>()
  #running = 0

  constructor ({ cutoff, ending, over, expired, refuse }: Reading) {
    this.context = workContext({ cutoff }, refuse)
    this.ending = AbortSignal.any([ending, this.#released.signal])
    this.over = AbortSignal.any([over, this.#released.signal])
    overByContext.set(this.context, this.over)
    this.#expired = expired
    setMaxListeners(0, this.over, this.ending, expired) // each handler or partition may add listeners
  }

  enter (): void {
    this.#running++
  }

  leave (): void {
    if (--this.#running === 0 && this.isReleased) this.#idle.resolve()
  }

  /** Starts no further handler, and resolves when the running ones have ended or `close` has timed out. */
  async release (): Promise<void> {
    this.isReleased = true
    this.#released.abort()
    if (this.#running > 0) await untilAborted(this.#idle.promise, this.#expired)
  }
}
