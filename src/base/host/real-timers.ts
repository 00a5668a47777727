/**
 * Timers that run in real time even while a test has replaced the global ones with fakes. Sockets and threads do not
 * follow fake time, so neither must their batches, heartbeats and deadlines. The fakes may be older than this module.
 */
import * as timers from 'node:timers'
import { scheduler } from 'node:timers/promises'

/** Jest, Vitest and Sinon keep each function that they replace on the fake's `clock`. */
export function unfaked<Owner, Name extends keyof Owner & string> (owner: Owner, name: Name): Owner[Name] {
  return (owner[name] as { clock?: Record<string, Owner[Name]> }).clock?.[`_${name}`] ?? owner[name]
}

/** The fakes of node:test are bound private methods. They do not reveal the functions that they replace. */
export const isNodeTestFake = ({ name }: { readonly name: string }): boolean => name.startsWith('bound #')

// node:test fakes the method of the object, and not that of its class.
const realWait = Object.getPrototypeOf(scheduler).wait ?? scheduler.wait

/** Resolves after `ms`, or rejects when the signal is aborted. With `ref: false`, the process may end meanwhile. */
export function realDelay (ms: number, options?: { signal?: AbortSignal | undefined, ref?: boolean }): Promise<void> {
  return realWait.call(scheduler, Math.max(0, ms), options)
}

/** Stands in for a timer of Node.js, if node:test has replaced those before this module was loaded. */
class SchedulerTimer {
  readonly #fire: () => void
  readonly #ms: number
  readonly #repeats: boolean
  #hasRef = true
  #waiting: AbortController | undefined

  constructor (fire: () => void, ms: number, repeats: boolean) {
    this.#fire = fire
    this.#ms = ms
    this.#repeats = repeats
    this.refresh()
  }

  refresh (): this {
    this.close()
    const { signal } = this.#waiting = new AbortController()
    realDelay(this.#ms, { signal, ref: this.#hasRef }).then(() => {
      if (signal.aborted) return
      if (this.#repeats) this.refresh()
      this.#fire()
    }, () => {})
    return this
  }

  unref (): this {
    this.#hasRef = false
    return this.refresh()
  }

  close (): void {
    this.#waiting?.abort()
  }
}

const schedule = (repeats: boolean) => (fire: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) =>
  new SchedulerTimer(() => fire(...args), ms, repeats)
const clear = (timer: SchedulerTimer | undefined): void => timer?.close()

function real<Name extends keyof typeof timers> (name: Name, standIn: unknown): typeof timers[Name] {
  return isNodeTestFake(timers[name] as () => void) ? standIn as typeof timers[Name] : unfaked(timers, name)
}

export const realTimers = {
  setTimeout: real('setTimeout', schedule(false)),
  clearTimeout: real('clearTimeout', clear),
  setInterval: real('setInterval', schedule(true)),
  clearInterval: real('clearInterval', clear),
  setImmediate: real('setImmediate', schedule(false)) as (fire: () => void) => NodeJS.Immediate,
  clearImmediate: real('clearImmediate', clear),
  nextTick: unfaked(process, 'nextTick').bind(process) as (fire: () => void) => void,
  queueMicrotask: unfaked(globalThis, 'queueMicrotask').bind(undefined)
}

/** Resolves in the next turn of the event loop. */
export const nextTurn = (): Promise<void> => new Promise(resolve => realTimers.setImmediate(resolve))

/** Like `AbortSignal.timeout`, which node:test fakes too. */
export function timeoutSignal (ms: number): AbortSignal {
  const late = new AbortController()
  const abort = (): void => late.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'))
  realTimers.setTimeout(abort, ms).unref()
  return late.signal
}
