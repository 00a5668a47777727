/** Timers for waits of any length. Node.js's own timers fire immediately if set for over 2^31 - 1 ms (24.8 days). */
import { realTimers } from '../base/host/real-timers.ts'
import { programTimeout } from '../base/host/program-time.ts'

const timerMsMax = 2 ** 31 - 1

function realTimeout (fire: () => void, ms: number): () => void {
  const timer = realTimers.setTimeout(fire, ms)
  return () => realTimers.clearTimeout(timer)
}

/** Calls `fire` after `ms` of real time, which may be Infinity. @returns a function that cancels the timer */
export function startTimer (ms: number, fire: () => void, timeout = realTimeout): () => void {
  if (ms <= timerMsMax) return timeout(fire, Math.max(0, ms))
  let cancel = timeout(() => (cancel = startTimer(ms - timerMsMax, fire, timeout)), timerMsMax)
  return () => cancel()
}

/** Like {@link startTimer}, for a wait that the program has asked for. A test's fake timers can end it sooner. */
export const startProgramTimer = (ms: number, fire: () => void): () => void => startTimer(ms, fire, programTimeout)

/** Like {@link sleep}, but a test's fake timers can end it sooner. */
export const programSleep = (ms: number, signal?: AbortSignal): Promise<void> => sleep(ms, signal, programTimeout)

/** Resolves after `ms`, or as soon as the signal is aborted. It never rejects. */
export async function sleep (ms: number, signal?: AbortSignal, timeout = realTimeout): Promise<void> {
  if (signal?.aborted === true) return
  await new Promise<void>(resolve => {
    const end = (): void => {
      cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const cancel = startTimer(ms, end, timeout)
    signal?.addEventListener('abort', end)
  })
}

/** Waits for `work`, but returns undefined if the signal is aborted first. Aborting does not stop the work. */
export async function untilAborted<T> (work: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  const { promise: aborted, resolve } = Promise.withResolvers<undefined>()
  const end = (): void => resolve(undefined)
  if (signal.aborted) end()
  else signal.addEventListener('abort', end)
  try {
    return await Promise.race([work, aborted])
  } finally {
    signal.removeEventListener('abort', end)
  }
}

/** Waits at most `ms` for `work`, which must not reject, and returns whether it has ended. */
export async function endsWithin (work: Promise<unknown>, ms: number): Promise<boolean> {
  const ended = new AbortController()
  work.then(() => ended.abort())
  await sleep(ms, ended.signal)
  return ended.signal.aborted
}
