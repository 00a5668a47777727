/** Shows how much of each shared limit is in use, and logs what uses one that is nearly reached. */
import { nearLimitRatio } from '../../protocol/domain/alert.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import {
  type Holders,
  type ReportLimit,
  type SharedLimit,
  sharedLimitNames,
  sharedLimits
} from '../../runtime/metrics/shared-limits.ts'

export const repeatMs = 10 * 60_000
/** These bound the search for a prefix, because there can be half a million tubes, and names of 32 KB. */
const [holdersMax, prefixLengthMax] = [50_000, 64]
const largestMax = 3

interface Use {
  readonly used: number
  readonly max: number
  readonly ratio: number
  readonly holders: Holders | undefined
}

export interface LimitWatchdogDependencies {
  readonly metrics: ThreadCounters
  readonly logger: Pick<Logger, 'warn'>
  readonly clock: Pick<Clock, 'monotonicMs'>
}

export class LimitWatchdog {
  /** Reports the limits of the whole broker and cluster. It is set only on the controller's thread. */
  surveyBroker: ((report: ReportLimit) => void) | undefined
  readonly #dependencies: LimitWatchdogDependencies
  readonly #loggedAt = new Map<string, number>()

  constructor (dependencies: LimitWatchdogDependencies) {
    this.#dependencies = dependencies
  }

  /** If `survey` reports a limit several times, as for each partition, the fullest counts. */
  measure (survey: (report: ReportLimit) => void): void {
    const fullest = new Map<SharedLimit, Use>()
    const report: ReportLimit = (limit, used, max, holders) => {
      const ratio = used / Math.max(1, max)
      if (ratio > (fullest.get(limit)?.ratio ?? 0)) fullest.set(limit, { used, max, ratio, holders })
    }
    survey(report)
    this.surveyBroker?.(report)
    for (const [index, limit] of sharedLimitNames.entries()) {
      const use = fullest.get(limit)
      this.#dependencies.metrics.set(metrics.limitUsed, use?.ratio ?? 0, index)
      if (use !== undefined && use.ratio > nearLimitRatio) this.#warn(limit, use)
    }
  }

  #warn (limit: SharedLimit, { used, max, holders }: Use): void {
    const text = `the limit on ${sharedLimits[limit]} is ${used < max ? 'nearly ' : ''}reached`
    const now = this.#dependencies.clock.monotonicMs()
    if (now - (this.#loggedAt.get(text) ?? -Infinity) < repeatMs) return
    this.#loggedAt.set(text, now)
    // A topic is listed once for each of its partitions.
    const totals = new Map<string, number>()
    for (const [name, amount] of Iterator.from(holders?.() ?? []).take(holdersMax)) {
      totals.set(name, (totals.get(name) ?? 0) + amount)
    }
    const all = [...totals]
    const prefix = majorityPrefix(all)
    const largest = all.toSorted((a, b) => b[1] - a[1]).slice(0, largestMax).map(([name]) =>
      name.slice(0, prefixLengthMax)
    )
    // Connections belong to the threads' network actors, which cannot be read from here.
    const names = holders === undefined ? { see: 'ringmq top, which lists the clients' } : { largest }
    this.#dependencies.logger.warn({ limit, used, max, ...prefix !== '' && { prefix }, ...names }, text)
  }
}

/** Returns the longest prefix whose names hold more than half of the total. */
function majorityPrefix (all: ReadonlyArray<readonly [name: string, amount: number]>): string {
  const half = all.reduce((sum, [, amount]) => sum + amount, 0) / 2
  let prefix = ''
  for (let left = all; prefix.length < prefixLengthMax;) {
    const branches = Map.groupBy(left, ([name]) => name.charAt(prefix.length))
    const next = branches.entries().find(([, some]) => some.reduce((sum, [, amount]) => sum + amount, 0) > half)
    if (next === undefined || next[0] === '') break
    prefix += next[0]
    left = next[1]
  }
  return prefix
}
