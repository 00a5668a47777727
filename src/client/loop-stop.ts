/**
 * Decides when a closing client stops a reader's loop or a consumer. One that a handler has started must go on while
 * that handler runs, or the handler would take a part of the messages for all of them, and succeed.
 *
 * The client waits for its own handlers anyway. For a *guest*, such as the handler of a job in Redis, it waits only for
 * a limited time. A handler may also follow a topic until the client closes, so a `close` without a timeout lets a loop
 * finish its backlog, and gives it a limited time beyond that. A consumer's `forEach` or `run` gets only that time.
 *
 * A handler's loop never fails for this, because the program may not be awaiting it. The handler is cut off instead.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { sharedByCopies } from '../base/host/copies.ts'
import { RingMQError } from './errors/error.ts'
import { sleep, untilAborted } from './timers.ts'
import { warnOnce } from './warnings.ts'

/** How long a loop may spend in all on waiting and on messages beyond its backlog, and how often that is sampled. */
export const loopGrace = { msMax: 10_000, sampleMs: 100 }

/** A handler, or a call that runs handlers. */
export interface Caller {
  isRunning: boolean
  /** Tells a handler that one of its loops was ended before it, so that it may have missed messages. */
  readonly cutShort?: ((reason: RingMQError) => void) | undefined
  /** Is created by the first loop that waits for the caller. A user's `lib` may lack `PromiseWithResolvers`. */
  whenEnded?: { readonly promise: Promise<void>, readonly resolve: () => void }
}

export interface JobCaller extends Caller {
  /** The handler's task and queue. Closing either of them waits for this handler. */
  readonly owners: readonly object[]
}

/** The job's handler that encloses the running code. */
export const currentJob = sharedByCopies('currentHandler', new AsyncLocalStorage<JobCaller>())

export function endCaller (caller: Caller): void {
  caller.isRunning = false
  caller.whenEnded?.resolve()
}

const untilEnded = (callers: readonly Caller[]): Promise<unknown> =>
  Promise.all(
    callers.filter(one => one.isRunning).map(one => (one.whenEnded ??= Promise.withResolvers<void>()).promise)
  )

export interface LoopCallers {
  readonly own: readonly Caller[]
  readonly guests: readonly Caller[]
  readonly guestMsMax: number
  readonly closers: readonly Caller[]
  /** Whether the loop is outside its backlog while no timeout bounds the wait. */
  readonly usesGrace: () => boolean
}

export class LoopStop {
  /** Aborted when the loop must end. */
  readonly signal: AbortSignal
  readonly #ended = new AbortController()
  #callers: LoopCallers | undefined

  /**
   * Must be followed by {@link end}.
   * @param callersOf  is called when the client has begun to close; it is undefined for a loop outside all handlers
   */
  constructor (draining: AbortSignal, callersOf: (() => LoopCallers) | undefined) {
    this.signal = callersOf === undefined ? draining : this.#ended.signal
    if (callersOf !== undefined) this.#follow(draining, callersOf)
  }

  end (): void {
    this.#ended.abort()
  }

  /**
   * Call it when the client's close has ended the loop, before the program sees that end.
   * @throws RingMQError  CLOSED, if a guest is still running that cannot be told in another way
   */
  tellCallers (): void {
    if (this.#callers === undefined) return
    const { own, guests, closers } = this.#callers
    const reason = new RingMQError('CLOSED', 'the client was closed while a handler was still reading from it')
    for (const caller of [...own, ...guests]) {
      if (caller.isRunning && !closers.includes(caller)) caller.cutShort?.(reason)
    }
    if (guests.some(({ isRunning, cutShort }) => isRunning && cutShort === undefined)) throw reason
  }

  async #follow (draining: AbortSignal, callersOf: () => LoopCallers): Promise<void> {
    // This also lets the program close its other clients first, if it closes them together.
    if (!draining.aborted) await untilAborted(new Promise(() => {}), AbortSignal.any([draining, this.signal]))
    if (this.signal.aborted) return
    const { own, guests, guestMsMax } = this.#callers = callersOf()
    if (guests.length > 0) await Promise.race([untilEnded(guests), sleep(guestMsMax, this.signal)])
    await Promise.race([untilEnded(own), this.#useUpGrace(this.#callers)])
    this.end()
  }

  async #useUpGrace ({ usesGrace }: LoopCallers): Promise<void> {
    for (let usedMs = 0; usedMs < loopGrace.msMax;) {
      await sleep(loopGrace.sampleMs, this.signal)
      if (this.signal.aborted) return
      if (usesGrace()) usedMs += loopGrace.sampleMs
    }
    warnOnce('close has ended a reader or consumer inside a running handler; to wait longer, give close a timeout')
  }
}
