/** Counts the running handlers of one partition, so that it can be given up while other partitions continue. */
import { setMaxListeners } from 'node:events'
import { untilAborted } from '../timers.ts'
import type { Reading, WorkContext } from './reading.ts'

const overByContext = new WeakMap<WorkContext, AbortSignal>()

/** Returns {@link PartitionHandlers.over} for a handler's context, which does not show that signal to the program. */
export const overOf = (context: WorkContext): AbortSignal => overByContext.get(context)!

export class PartitionHandlers {
  /** Like those of the {@link Reading}, but `context.signal` and `over` are also aborted by {@link release}. */
  readonly context: WorkContext
  readonly over: AbortSignal
  /** Whether no further handler may start. It is a field, because reading a signal costs more than a fast handler. */
  isReleased = false
  readonly #released = new AbortController()
  readonly #expired: AbortSignal
  readonly #idle = Promise.withResolvers<void>()
  #running = 0

  constructor ({ context, over, expired }: Pick<Reading, 'context' | 'over' | 'expired'>) {
    this.context = { ...context, signal: AbortSignal.any([context.signal, this.#released.signal]) }
    this.over = AbortSignal.any([over, this.#released.signal])
    overByContext.set(this.context, this.over)
    this.#expired = expired
    setMaxListeners(0, this.over, this.context.signal, expired) // each handler or partition may add listeners
  }

  enter (): void {
    this.#running++
  }

  leave (): void {
    if (--this.#running === 0 && this.isReleased) this.#idle.resolve()
  }

  /** Asks the handlers to finish, and resolves when they have or `close` has timed out. */
  async release (): Promise<void> {
    this.isReleased = true
    this.#released.abort()
    if (this.#running > 0) await untilAborted(this.#idle.promise, this.#expired)
  }
}
