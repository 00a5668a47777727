/** The options that say when a schedule of messages or jobs runs, and their validation. */
import { normalCron } from '../base/timing/cron.ts'
import {
  defaultOverlap,
  defaultWindowMs,
  missedPolicies,
  overlapPolicies,
  type Timing
} from '../protocol/domain/schedules/timing.ts'
import { allowedDuration, type Duration, durationMs, requireKnownOptions, requireObject } from './arguments.ts'
import { invalidArgument } from './errors/error.ts'

/** When a schedule runs. It needs either `cron` or `every`. */
export interface ScheduleTiming {
  /**
   * Five fields (minute, hour, day, month, weekday) such as `'0 9 * * MON-FRI'`, six with seconds first, or a nickname
   * such as `'@daily'`.
   */
  readonly cron?: string | undefined
  /** The time zone of `cron`, such as `'Europe/Berlin'`; `'UTC'` by default, on every machine. */
  readonly timeZone?: string | undefined
  /** The time between runs, at least a second. Intervals are counted from 1970, so `'1h'` runs on each full hour. */
  readonly every?: Duration | undefined
  /** Shifts the runs of `every`: `'10m'` with `'1h'` runs at ten past each hour. */
  readonly offset?: Duration | undefined
  /** How late a run may be and still be made up after an outage; `'1m'` by default. It may span at most 1,000 runs. */
  readonly window?: Duration | undefined
  /** Whether missed runs older than `window` merge into one run (`'once'`, the default) or are dropped (`'skip'`). */
  readonly missed?: 'once' | 'skip' | undefined
}

/** When a schedule of jobs runs. */
export interface JobScheduleTiming extends ScheduleTiming {
  /**
   * What happens to a run while a job of the last run is ready, delayed or reserved. With `'wait'`, the default, it
   * starts when that run has ended, and `missed` applies if it has left the `window` by then. With `'skip'`, it is
   * dropped. With `'allow'`, it puts its job at once. A pause drops runs, unless you set `'wait'` yourself.
   */
  readonly overlap?: 'allow' | 'skip' | 'wait' | undefined
}

const names = ['cron', 'timeZone', 'every', 'offset', 'window', 'missed']
const advice = new Map([['pattern', 'use cron'], ['tz', 'use timeZone']])

/**
 * Checks the types of the timing options and fills in the defaults. The values themselves are validated later, by
 * `timingProblem`, when the schedule is stored.
 * @throws RingMQError  INVALID_ARGUMENT
 */
export function timingOf (options: JobScheduleTiming, kind: 'messages' | 'jobs'): Timing {
  requireObject('timing', options, "{ cron: '0 9 * * *', timeZone: 'Europe/Berlin' } or { every: '5m' }")
  requireKnownOptions(options, kind === 'jobs' ? [...names, 'overlap'] : names, advice)
  const { cron = '', timeZone = cron === '' ? '' : 'UTC', missed = 'once' } = options
  const { overlap = kind === 'jobs' ? defaultOverlap.overlap : 'allow' } = options
  if (typeof cron !== 'string') throw invalidArgument('cron', cron, "a text such as '0 9 * * *'")
  if (typeof timeZone !== 'string') throw invalidArgument('timeZone', timeZone, "a name such as 'Europe/Berlin'")
  if (!missedPolicies.includes(missed)) throw invalidArgument('missed', missed, "'once' or 'skip'")
  if (!overlapPolicies.includes(overlap)) throw invalidArgument('overlap', overlap, "'allow', 'skip' or 'wait'")
  return {
    cron: normalCron(cron),
    timeZone: timeZone.trim(),
    everyMs: checkedMs('every', options.every ?? 0),
    offsetMs: checkedMs('offset', options.offset ?? 0),
    windowMs: checkedMs('window', options.window ?? defaultWindowMs),
    missed,
    overlap,
    ...kind === 'jobs' && options.overlap === undefined && defaultOverlap
  }
}

function checkedMs (name: string, duration: Duration): number {
  const ms = durationMs(duration)
  if (ms === undefined) throw invalidArgument(name, duration, allowedDuration)
  return ms
}
