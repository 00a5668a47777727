/** The source of an iterator's values. */
export interface Steps<T> {
  /** Returns the next value if one is buffered. */
  ready(): T | undefined
  /** Waits for the next value, or returns undefined at the end. */
  next(): Promise<T | undefined>
  leave(): Promise<void>
}

/**
 * Creates an async iterator whose `return` takes effect at once, even while `next` is waiting. An async generator would
 * notice it only at its next value.
 *
 * @param convert  maps each value; if it throws, the iterator is closed as by a throw in the loop body
 */
export function iterate<T, R> (
  { ready, next, leave }: Steps<T>,
  convert: (value: T) => R
): AsyncIterableIterator<R, undefined> {
  const end = { done: true, value: undefined } as const
  return {
    next: async () => {
      const value = ready() ?? await next()
      if (value === undefined) return end
      try {
        return { done: false, value: convert(value) }
      } catch (error) {
        await leave()
        throw error
      }
    },
    return: async () => {
      await leave()
      return end
    },
    [Symbol.asyncIterator] () {
      return this
    }
  }
}
