/** Calls a program's listeners, such as `onError`, so that their failures affect neither the caller nor the process. */

/**
 * Returns a function that calls `listener` and never throws. It does not wait for an asynchronous listener.
 *
 * @param report  receives the error if the listener throws or rejects; by default the error is printed
 */
export function guarded<Arguments extends unknown[]> (
  listener: (...values: Arguments) => unknown,
  report: (failure: unknown) => void = printFailure
): (...values: Arguments) => void {
  return (...values) => {
    try {
      const result = listener(...values)
      if (result !== undefined) Promise.resolve(result).catch(report)
    } catch (failure) {
      report(failure)
    }
  }
}

function printFailure (failure: unknown): void {
  console.error('ringmq: a callback of the program failed:', failure)
}
