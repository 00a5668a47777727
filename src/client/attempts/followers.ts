/**
 * Passes the abort of a long-lived signal on to any number of short-lived ones, and keeps only those in memory that
 * something listens to. `AbortSignal.any` promises the same, but in Node.js 22.15 it leaks memory for each signal, and
 * its cleanup takes quadratic time.
 */
import { getEventListeners } from 'node:events'

const sweepSizeMin = 1024
const bySource = new WeakMap<AbortSignal, Followers>()
/** Keeps a controller alive for as long as the program has its signal. */
const controllers = new WeakMap<AbortSignal, AbortController>()

/**
 * A result of `AbortSignal.any` adds no listener to its sources, and only a private field of Node.js shows it. If that
 * field is missing, such a result follows only for as long as the program keeps the signal itself.
 */
const isObserved = (signal: AbortSignal): boolean =>
  getEventListeners(signal, 'abort').length > 0 ||
  Object.getOwnPropertySymbols(signal).some(key =>
    key.description === 'kDependantSignals' && Reflect.get(signal, key)?.size > 0
  )

export function follow (source: AbortSignal, controller: AbortController): void {
  if (controller.signal.aborted) return
  if (source.aborted) return controller.abort(source.reason)
  if (!bySource.has(source)) bySource.set(source, new Followers(source))
  controllers.set(controller.signal, controller)
  bySource.get(source)!.add(controller.signal)
}

class Followers {
  readonly #source: AbortSignal
  readonly #all = new Set<WeakRef<AbortSignal>>()
  readonly #observed = new Set<AbortSignal>()
  #sweepSize = sweepSizeMin
  readonly #collected = new FinalizationRegistry<WeakRef<AbortSignal>>(reference => {
    this.#all.delete(reference)
    if (this.#all.size === 0) this.#source.removeEventListener('abort', this.#abort)
  })

  constructor (source: AbortSignal) {
    this.#source = source
  }

  add (signal: AbortSignal): void {
    if (this.#all.size === 0) this.#source.addEventListener('abort', this.#abort, { once: true })
    const reference = new WeakRef(signal)
    this.#all.add(reference)
    this.#collected.register(signal, reference)
    if (isObserved(signal)) this.#hold(signal)
    // The program may add a listener later, and then drop the signal.
    const value: AbortSignal['addEventListener'] = (...given: Parameters<EventTarget['addEventListener']>) => {
      Object.getPrototypeOf(signal).addEventListener.apply(signal, given)
      this.#hold(signal)
    }
    Object.defineProperty(signal, 'addEventListener', { value, configurable: true, writable: true })
  }

  #hold (signal: AbortSignal): void {
    if (this.#observed.add(signal).size < this.#sweepSize) return
    for (const one of this.#observed) if (!isObserved(one)) this.#observed.delete(one)
    this.#sweepSize = Math.max(sweepSizeMin, 2 * this.#observed.size)
  }

  readonly #abort = (): void => {
    for (const reference of this.#all) controllers.get(reference.deref()!)?.abort(this.#source.reason)
    this.#all.clear()
    this.#observed.clear()
  }
}
