/** Changes to the product that last for one run. Each returns the function that undoes it. */

/** Overwrites some numbers of one of the product's tables of limits. */
export function adjust<T extends object> (limits: T, changes: { readonly [Name in keyof T]?: number }): () => void {
  const before = { ...limits }
  Object.assign(limits, changes)
  return () => {
    Object.assign(limits, before)
  }
}

/** Undoes the last change first, because it may wrap an earlier one. */
export function undoAll (...undos: ReadonlyArray<() => void>): () => void {
  return () => {
    for (const undo of undos.toReversed()) undo()
  }
}
