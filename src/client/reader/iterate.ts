/** Where an iterator gets its values. */
export interface Steps<T> {
  /** The next value, if it is at hand. */
  ready(): T | undefined
  /** Waits for the next value; undefined: nothing comes any more. */
  next(): Promise<T | undefined>
  leave(): Promise<void>
}

/**
 * An iterator over what comes one by one, which can be left at any time, also while it waits. (An async generator that waits hears of it only with
 * the next value.)
 *
 * @param convert  what it throws leaves the iterator, as a throw in the body of a loop does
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
