/**
 * PromQL for counters that also works at Prometheus's default scrape interval of a minute. A window with only one
 * sample gives no result, so the last two samples then stand in for it. A longer window is no substitute, because a
 * single burst would outlast the time for which a rule waits.
 */
import { exactDuration } from '../../base/text/units.ts'

export const rateOf = (series: string): string => `(rate(${series}[1m]) or irate(${series}[5m]))`

export const increaseOf = (series: string, windowMs: number): string =>
  `(increase(${series}[${exactDuration(windowMs)}]) or idelta(${series}[5m]))`

/** Selects the counters that have begun within the window. Prometheus sees no increase in a series' first value. */
export function firstCountOf (series: string, windowMs: number): string {
  const earlier = `offset ${exactDuration(windowMs)}`
  // After a gap in the scrapes, an old counter only seems to be new.
  return `(${series} > 0 unless ${series} ${earlier}) and on (job, instance) ` +
    `(ringmq_build_info ${earlier} or process_uptime_seconds < ${windowMs / 1000})`
}
