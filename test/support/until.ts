/** Waits for what happens in its own time, in place of a sleep. */
import { inspect } from 'node:util'
import type { Test } from 'tap'

/** Only what hangs takes this long, however busy the machine is. */
export const hang = { ms: 120_000 }

/** Reads again and again, first after a millisecond, and returns the first value that `isFinal` accepts, or the last. */
export async function poll<T> (
  read: () => T | Promise<T>,
  isFinal: (value: T) => boolean | Promise<boolean>,
  pauseMsMax = 20
): Promise<T> {
  const end = performance.now() + hang.ms
  for (let pauseMs = 1;; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
    const value = await read()
    if (await isFinal(value) || performance.now() > end) return value
    await new Promise(resolve => setTimeout(resolve, pauseMs))
  }
}

/** Waits until `holds` returns true. @throws after two minutes */
export async function until (holds: () => boolean | Promise<boolean>, what = String(holds)): Promise<void> {
  if (!await poll(holds, Boolean)) throw new Error(`not within ${hang.ms / 1000} s: ${what}`)
}

/** A page of metrics costs the broker far more than a short pause. */
const pagePauseMsMax = 200

/**
 * Asserts as `t.match` does, for a value that arrives in its own time: a metric, a log line, an alert or a status. It
 * fails after two minutes, with the diff of the last value. It cannot show that something stays absent.
 * @returns the last value, for further assertions on the same reading
 */
export async function eventually<T> (
  t: Pick<Test, 'match'>,
  read: () => T | Promise<T>,
  pattern: unknown,
  title = `shows ${inspect(pattern, { breakLength: Infinity })}`
): Promise<T> {
  // Benchmarks and trials use this module without tap.
  const { match } = await import('tcompare')
  const value = await poll(read, value => match(value, pattern).match, pagePauseMsMax)
  t.match(value, pattern, title)
  return value
}
