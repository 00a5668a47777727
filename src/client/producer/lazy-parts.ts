import { realTimers } from '../../base/host/real-timers.ts'

/** Loads a producer's implementation on its first call. Calls reach the implementation in their original order. */
export class LazyParts<Parts> {
  /** Lets hot paths skip the promise of `use`. It is set once loading is done and no earlier call still waits. */
  loaded: Parts | undefined
  readonly #load: () => Promise<Parts>
  #loading: Promise<Parts> | undefined

  constructor (load: () => Promise<Parts>) {
    this.#load = load
  }

  /** Calls `use` with the implementation: at once if it is loaded, and otherwise after loading, in call order. */
  use<T> (use: (parts: Parts) => Promise<T>): Promise<T> {
    if (this.loaded !== undefined) return use(this.loaded)
    this.#loading ??= this.#load().then(parts => {
      // `loaded` is set in a later event loop turn, so that new calls cannot overtake those that are still waiting.
      realTimers.setImmediate(() => {
        this.loaded = parts
      })
      return parts
    })
    return this.#loading.then(use)
  }
}
