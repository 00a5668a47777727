/** Loads a producer's implementation on its first call. Calls reach the implementation in their original order. */
export class LazyParts<Parts> {
  /**
   * The implementation, once it is loaded and no earlier call waits for it. Hot paths use it directly to save a
   * promise.
   */
  loaded: Parts | undefined
  readonly #load: () => Promise<Parts>
  #loading: Promise<Parts> | undefined

  constructor (load: () => Promise<Parts>) {
    this.#load = load
  }

  /** Calls `use` at once if the parts are loaded, and otherwise after the earlier calls that wait for them. */
  use<T> (use: (parts: Parts) => Promise<T>): Promise<T> {
    if (this.loaded !== undefined) return use(this.loaded)
    this.#loading ??= this.#load().then(parts => {
      // `loaded` is set in a later turn, so that new calls cannot overtake those that are still waiting.
      setImmediate(() => {
        this.loaded = parts
      })
      return parts
    })
    return this.#loading.then(use)
  }
}
