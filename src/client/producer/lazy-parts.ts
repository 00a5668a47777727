/** The parts of a producer that its first call loads. Calls reach them in the order in which they were made. */
export class LazyParts<Parts> {
  /** Set once calls need not wait any more. Hot paths look here first, because each promise costs. */
  loaded: Parts | undefined
  readonly #load: () => Promise<Parts>
  #loading: Promise<Parts> | undefined

  constructor (load: () => Promise<Parts>) {
    this.#load = load
  }

  /** Calls `use` at once if the parts are loaded, and otherwise behind the calls that wait for them. */
  use<T> (use: (parts: Parts) => Promise<T>): Promise<T> {
    if (this.loaded !== undefined) return use(this.loaded)
    this.#loading ??= this.#load().then(parts => {
      // Later calls wait for nothing, and must not overtake those that still do.
      setImmediate(() => {
        this.loaded = parts
      })
      return parts
    })
    return this.#loading.then(use)
  }
}
