/** A value that components in different parts of the page share. */
import { useLayoutEffect, useState } from 'preact/hooks'

export class Store<Value> {
  #value: Value
  readonly #listeners = new Set<() => void>()

  constructor (value: Value) {
    this.#value = value
  }

  get value (): Value {
    return this.#value
  }

  set (value: Value): void {
    if (value === this.#value) return
    this.#value = value
    for (const listener of [...this.#listeners]) listener()
  }

  /** Returns the function that ends the subscription. */
  subscribe (listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }
}

export function useStore<Value> (store: Store<Value>): Value {
  const [, setSeen] = useState(store.value)
  useLayoutEffect(() => {
    const update = (): void => setSeen(() => store.value)
    update()
    return store.subscribe(update)
  }, [store])
  return store.value
}
