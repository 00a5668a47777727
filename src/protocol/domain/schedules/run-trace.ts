/** The trace context of a scheduled flow. No program puts its jobs, so there is no span that they could continue. */
import { createHash } from 'node:crypto'

/**
 * Returns a W3C trace context in the form in which jobs store it. It is marked as sampled, because OpenTelemetry's
 * default sampler would otherwise drop the spans of all its jobs.
 * @param run  a text that identifies the run. Every leader derives the same context from it, so none need store it.
 */
export function runTrace (run: string): string {
  const hex = createHash('sha256').update(run).digest('hex')
  return JSON.stringify({ traceparent: `00-${hex.slice(0, 32)}-${hex.slice(32, 48)}-01` })
}
