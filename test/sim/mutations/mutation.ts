/** A planted bug: wraps a method of the product while it is planted, and puts the true one back. */
import type { ScenarioName } from '../scenarios/all.ts'
import type { ModelTestName } from '../models/all.ts'

export type Mutation = {
  readonly name: string
  /** In words, what is wrong then. */
  readonly bug: string
  /** A seed that found the bug when it was planted. Tests try it first, and others if the product has changed since. */
  readonly seed?: number
  /** @returns how to take it out again */
  inject(): () => void
} & Finder

/** What finds the bug: a walk of one component, or a scenario of whole brokers. */
type Finder = { readonly model: ModelTestName } | { readonly scenario: ScenarioName }

/** Replaces one method, given the true one. */
export function override<T extends object, K extends keyof T> (
  prototype: T,
  name: K,
  make: (truth: T[K]) => T[K]
): () => void {
  const truth = prototype[name]
  if (truth === undefined) throw new Error(`there is no method ${String(name)} to plant a bug in`)
  prototype[name] = make(truth)
  return () => {
    prototype[name] = truth
  }
}

/** The same for what is read as a property. */
export function overrideGetter<T extends object, K extends keyof T> (
  prototype: T,
  name: K,
  make: (truth: (this: T) => T[K]) => (this: T) => T[K]
): () => void {
  const truth = Object.getOwnPropertyDescriptor(prototype, name)!
  Object.defineProperty(prototype, name, { ...truth, get: make(truth.get!) })
  return () => {
    Object.defineProperty(prototype, name, truth)
  }
}

/** Plants something only for the time of each call of one method. */
export function overrideWithin<T extends object> (prototype: T, name: keyof T, inject: () => () => void): () => void {
  return override(prototype, name, truth =>
    function (this: T, ...args: unknown[]) {
      const takeOut = inject()
      try {
        return (truth as (...args: unknown[]) => unknown).apply(this, args)
      } finally {
        takeOut()
      }
    } as T[keyof T])
}
