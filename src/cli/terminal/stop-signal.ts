import { systemClock } from '../../base/clock.ts'
import { isIgnored } from './nohup.ts'

/** A repeated signal within this time is ignored, since one Ctrl-C may come from both the terminal and npm. */
const sameSignalMs = 500
const exitCodes = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 } as const

/**
 * Calls `stop` at the first SIGINT, SIGTERM or SIGHUP, with the exit code for that signal. A later signal ends the
 * process at once.
 * @returns a function that restores the default behaviour of these signals
 */
export function onStopSignal (stop: (exitCode: number) => void): () => void {
  let stoppingSinceMs: number | undefined
  const listener = (signal: NodeJS.Signals): void => {
    if (isIgnored(signal)) return
    const code = exitCodes[signal as keyof typeof exitCodes]
    const nowMs = systemClock.monotonicMs()
    if (stoppingSinceMs === undefined) {
      stoppingSinceMs = nowMs
      // Some commands take a stop for their normal end, but a closed terminal is never a success.
      if (signal === 'SIGHUP') process.once('exit', () => (process.exitCode = code))
      stop(code)
    } else if (nowMs - stoppingSinceMs > sameSignalMs) {
      process.exit(code)
    }
  }
  process.on('SIGINT', listener).on('SIGTERM', listener).on('SIGHUP', listener)
  const release = (): unknown => process.off('SIGINT', listener).off('SIGTERM', listener).off('SIGHUP', listener)
  // After a quick stop, the repeated signal would end the process before it has reported what it has done.
  return () => {
    if (stoppingSinceMs === undefined) release()
    else setTimeout(release, sameSignalMs).unref()
  }
}

/** Aborts `signal` at the first stop signal. Calling `release` removes the signal handlers. */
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
