import type { Deferred } from '../consumer/deserializers.ts'

/** The source of an iterator's values. Only `leave` is called while another call waits. */
export interface Steps<T> {
  /** Returns the next value if one is buffered. */
  ready(): T | undefined
  /** Waits for the next value, or returns undefined at the end. */
  next(): Promise<T | undefined>
  /** Waits for a value's conversion. If the source ends that wait, it takes the value back and returns undefined. */
  hold<R>(value: T, deferred: Deferred<R>): Promise<R | undefined>
  leave(): Promise<void>
}

/**
 * Creates an async iterator whose `return` takes effect at once, even while `next` is waiting. An async generator would
 * notice it only at its next value.
 *
 * @param convert  maps each value; if it throws, the iterator is closed as by a throw in the loop body
 */
export function iterate<T, R extends object> (
  { ready, next, hold, leave }: Steps<T>,
  convert: (value: T) => R | Deferred<R>
): AsyncIterableIterator<R, undefined> {
  const end = { done: true, value: undefined } as const
  let isClosed = false
  let calls = 0
  let last: Promise<IteratorResult<R, undefined>>
  const close = async (): Promise<typeof end> => {
    isClosed = true
    await leave()
    return end
  }
  /** @param converted  the conversion of `raw`, if the caller has begun it */
  const step = async (raw?: T, converted?: R | Deferred<R>): Promise<IteratorResult<R, undefined>> => {
    try {
      for (;; raw = converted = undefined) {
        raw ??= isClosed ? undefined : ready() ?? await next()
        if (raw === undefined) return end
        try {
          converted ??= convert(raw)
          const value = typeof converted === 'function' ? await hold(raw, converted as Deferred<R>) : converted
          if (value !== undefined) return { done: false, value }
        } catch (error) {
          await close()
          throw error
        }
      }
    } finally {
      calls--
    }
  }
  const stepLater = (): typeof last => step()
  return {
    next: () => {
      // Concurrent calls take turns, because asking for a value marks the previous one as done.
      if (calls++ > 0) return (last = last.then(stepLater, stepLater))
      // A buffered value skips the async function, whose frame would be allocated for each message.
      let raw: T | undefined
      try {
        raw = isClosed ? undefined : ready()
        const converted = raw === undefined ? undefined : convert(raw)
        if (typeof converted !== 'object') return (last = step(raw, converted))
        calls--
        return Promise.resolve({ done: false, value: converted })
      } catch (error) {
        const closing = raw === undefined ? Promise.resolve(end) : close()
        return (last = closing.then(() => Promise.reject<never>(error)).finally(() => calls--))
      }
    },
    return: close,
    [Symbol.asyncIterator] () {
      return this
    }
  }
}
