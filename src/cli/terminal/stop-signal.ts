import { systemClock } from '../../base/clock.ts'

/** A repeated signal within this time is ignored, since one Ctrl-C may come from both the terminal and npm. */
const sameSignalMs = 500
const exitCodes = { SIGINT: 130, SIGTERM: 143 } as const

/**
 * Calls `stop` at the first SIGINT or SIGTERM, with the exit code for that signal. A later signal ends the process at
 * once.
 * @returns a function that restores the default behaviour of both signals
 */
export function onStopSignal (stop: (exitCode: number) => void): () => void {
  let stoppingSinceMs: number | undefined
  const listener = (signal: NodeJS.Signals): void => {
    const code = exitCodes[signal as keyof typeof exitCodes]
    const nowMs = systemClock.monotonicMs()
    if (stoppingSinceMs === undefined) {
      stoppingSinceMs = nowMs
      stop(code)
    } else if (nowMs - stoppingSinceMs > sameSignalMs) {
      process.exit(code)
    }
  }
  process.on('SIGINT', listener).on('SIGTERM', listener)
  return () => {
    process.off('SIGINT', listener).off('SIGTERM', listener)
  }
}

/** Aborts `signal` at the first SIGINT or SIGTERM. Calling `release` removes the signal handlers. */
export class StopSignal {
  readonly #controller = new AbortController()
  readonly signal: AbortSignal = this.#controller.signal
  /** The exit code for the signal, once it has arrived. */
  code: number | undefined
  readonly release = onStopSignal(code => {
    this.code = code
    this.#controller.abort()
  })
}
