/** Timers for waits of any length. Node.js's own timers fire immediately if set for over 2^31 - 1 ms (24.8 days). */

const timerMsMax = 2 ** 31 - 1

/** Calls `fire` after `ms`, which may be Infinity. @returns a function that cancels the timer */
export function startTimer (ms: number, fire: () => void): () => void {
  let timer: NodeJS.Timeout
  const arm = (leftMs: number): void => {
    timer = leftMs > timerMsMax ? setTimeout(arm, timerMsMax, leftMs - timerMsMax) : setTimeout(fire, leftMs)
  }
  arm(ms)
  return () => clearTimeout(timer)
}

/** Resolves after `ms`, or as soon as the signal is aborted. It never rejects. */
export async function sleep (ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return
  await new Promise<void>(resolve => {
    const end = (): void => {
      cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const cancel = startTimer(ms, end)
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
