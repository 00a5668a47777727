/** Parses the dates and durations in flags, and formats durations for output. */
import { parseIsoMoment } from '../../base/text/moment.ts'
import { parseDurationWithUnit } from '../../base/text/units.ts'
import { usageError } from '../failure.ts'

export { spanAsText } from '../../base/text/span.ts'

/**
 * Parses a time into milliseconds since 1970. A time without a zone is UTC, as in Kafka's tools.
 * @param allowed  describes the allowed values in errors, if the flag accepts more than a time
 * @throws CliError
 */
export function parseMoment (flag: string, text: string, allowed = 'a time such as 2026-12-31T18:00:00Z'): number {
  return parseIsoMoment(text) ?? reject(flag, text, allowed)
}

/**
 * Parses a duration with a unit, such as `1h 30m` or `PT1H`, into milliseconds.
 * @throws CliError
 */
export function parseSpan (flag: string, text: string): number {
  return parseDurationWithUnit(text) ?? reject(flag, text, 'a duration such as 30m, 1h or PT1H')
}

/** Throws the usage error for an invalid value of a flag, with a description of the allowed values. */
export function reject (flag: string, text: string, allowed: string): never {
  throw usageError(`${flag}: ${JSON.stringify(text)} is not allowed; allowed: ${allowed}`)
}

/** Formats the UTC date of a time: `2026-12-31`. */
export const dayOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10)
