/**
 * Logs warnings that clients or peers can trigger at any rate. It writes at most one line per kind and period, with the
 * number of lines that were suppressed.
 */
import type { Logger } from '../base/logging/logger.ts'

const periodMs = 10_000
/** Limits how many kinds of warning are tracked, so that a peer cannot exhaust memory by making up names. */
const kindsMax = 256

interface Kind {
  loggedAt: number
  leftOut: number
}

export class RateLimitedLogger {
  readonly #logger: Logger
  readonly #kinds = new Map<string, Kind>()

  constructor (logger: Logger) {
    this.#logger = logger
  }

  /** @param kind  lines of the same kind share one rate limit */
  warn (kind: string, now: number, fields: Readonly<Record<string, unknown>>, text: string): void {
    let known = this.#kinds.get(kind)
    if (known !== undefined && now - known.loggedAt < periodMs) {
      known.leftOut++
      return
    }
    if (known === undefined) {
      if (this.#kinds.size >= kindsMax) this.#kinds.clear()
      this.#kinds.set(kind, known = { loggedAt: now, leftOut: 0 })
    }
    this.#logger.warn(known.leftOut > 0 ? { ...fields, leftOut: known.leftOut } : fields, text)
    known.loggedAt = now
    known.leftOut = 0
  }
}
