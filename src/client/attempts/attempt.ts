/**
 * One call of a handler in a task, a share consumer or a retrying consumer, with its signals and its timer. JavaScript
 * cannot end a function, and a handler that is merely slow must not run beside its retry. So a timeout has two steps:
 *
 * ```
 *  start -- timeout --> `signal` and `cutoff` are aborted -- grace --> the worker stops waiting; the attempt fails
 * ```
 */
import { startProgramTimer } from '../timers.ts'
import { follow } from './followers.ts'

/** Handlers do not see `interrupted`, which is like a consumer's `signal` without the timeout. */
type SignalName = 'signal' | 'cutoff' | 'abandoned' | 'interrupted'
type Members = Record<string | symbol, unknown>

/** Takes the place of a signal in the argument of {@link Attempt.contextOf}. Only `console.log` sees it. */
export const lazySignal = { [Symbol.for('nodejs.util.inspect.custom')]: () => '[AbortSignal]' } as never

export abstract class Attempt {
  /** Set after a failure, because the handler may still be running. The promise settles when the handler ends. */
  unfinished: Promise<unknown> | undefined
  /** From then on, `cutoff` stays as it is. The other signals last until the outcome is stored. */
  protected hasReturned = false
  #controllers: Partial<Record<SignalName, AbortController>> | undefined
  #lasting: Partial<Record<SignalName, AbortSignal>> | undefined
  #overdue: PromiseWithResolvers<never> | undefined
  #cancelTimer: (() => void) | undefined
  #hasEnded = false

  get signal (): AbortSignal {
    return this.signalOf('signal')
  }

  signalOf (name: SignalName): AbortSignal {
    return this.#controllerOf(name).signal
  }

  isAborted (name: SignalName): boolean {
    return this.#controllers?.[name]?.signal.aborted === true
  }

  contextOf<Context extends object> (members: Context): Context {
    return new Proxy(members as Members, new LazySignals(this)) as Context
  }

  /** Calls the handler. The promise rejects without waiting for it once the worker stops waiting. */
  async runWithin (msMax: number, handler: () => unknown): Promise<unknown> {
    this.setTimer(msMax, () => this.timeOut(msMax))
    let running: unknown
    try {
      running = handler()
      return await Promise.race([running, (this.#overdue = Promise.withResolvers<never>()).promise])
    } catch (error) {
      this.unfinished = Promise.allSettled([running])
      throw error
    } finally {
      this.hasReturned = true
    }
  }

  /** Ends the timer, even if the handler hangs, and detaches the signals, which stay as they are. */
  end (): void {
    this.#hasEnded = true
    this.clearTimer()
  }

  /** From now on, `signal` and `abandoned` follow these, to end work that the handler has left running. */
  handOver (lasting: Record<'signal' | 'abandoned', AbortSignal>): void {
    this.#lasting = lasting
    if (this.#controllers?.signal !== undefined) follow(lasting.signal, this.#controllers.signal)
    if (this.#controllers?.abandoned !== undefined) follow(lasting.abandoned, this.#controllers.abandoned)
  }

  /** Takes the first step of a timeout, and sets the timer for the second. */
  protected abstract timeOut (msMax: number): void

  protected abort (reason: unknown, ...names: SignalName[]): void {
    if (this.#hasEnded) return
    for (const name of names) if (name !== 'cutoff' || !this.hasReturned) this.#controllerOf(name).abort(reason)
  }

  protected stopWaiting (reason: unknown): void {
    this.#overdue?.reject(reason)
  }

  protected setTimer (ms: number, fire: () => void): void {
    this.clearTimer()
    if (!this.#hasEnded) this.#cancelTimer = startProgramTimer(ms, fire)
  }

  protected clearTimer (): void {
    this.#cancelTimer?.()
  }

  #controllerOf (name: SignalName): AbortController {
    let controller = this.#controllers?.[name]
    if (controller === undefined) {
      controller = (this.#controllers ??= {})[name] = new AbortController()
      const lasting = this.#lasting?.[name]
      if (lasting !== undefined) follow(lasting, controller)
    }
    return controller
  }
}

/**
 * Creates a context's signals when they are read, because each costs more than a fast handler. Programs copy contexts,
 * so getters would have to be own properties, and defining those is costly too.
 */
class LazySignals implements ProxyHandler<Members> {
  readonly #attempt: Attempt

  constructor (attempt: Attempt) {
    this.#attempt = attempt
  }

  get (members: Members, name: string | symbol): unknown {
    if (members[name] === lazySignal) members[name] = this.#attempt.signalOf(name as SignalName)
    return members[name]
  }

  getOwnPropertyDescriptor (members: Members, name: string | symbol): PropertyDescriptor | undefined {
    this.get(members, name)
    return Object.getOwnPropertyDescriptor(members, name)
  }
}
