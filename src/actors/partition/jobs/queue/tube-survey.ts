/**
 * Chooses the tubes that metrics, history and alerts get to see, and measures their rates. It looks at every tube, but
 * only the chosen ones are described and sent, so a sample stays small however many tubes there are.
 */
import { fairPick } from '../../../../base/collections/fair-pick.ts'
import type { DueMs } from '../../../../base/timing/dates.ts'
import type { TubeCounts, TubeSurveyOptions } from '../messages.ts'
import type { Tube } from './tube.ts'
import type { Tubes } from './tubes.ts'

/** The number of ready jobs examined to find each tube's oldest one: per response, and (below) at most per tube. */
const agesMax = 65_536
const tubeAgesMax = 4096
/** A rate over a shorter time would be erratic, so it then includes the previous period. */
const rateMsMin = 1000
/** A job that became ready this soon after the election may have been waiting under the previous leader. */
const takeoverMs = 10_000

/** Returns how many ready jobs to examine in each tube. What the small tubes do not need goes to the large ones. */
export function agesFor (tubes: readonly Tube[]): number {
  let ages = tubeAgesMax
  const counts = tubes.map(({ ready }) => ready.count).filter(count => count > 1)
  while (ages > 1 && counts.reduce((sum, count) => sum + Math.min(count, ages), 0) > agesMax) ages /= 2
  return ages
}

export class TubeSurvey {
  readonly #tubes: Tubes
  readonly #electedMs: number
  /** When the current and the previous period began. Each tube's totals hold their values at those times. */
  #periodMs: number
  #previousMs: number

  constructor (tubes: Tubes, now: number) {
    this.#tubes = tubes
    this.#electedMs = this.#periodMs = this.#previousMs = now
  }

  /** Returns the watched tubes, then those that need an alert, and then others up to `limit`. */
  choose (options: TubeSurveyOptions, limit: number, shows: (name: string) => boolean, dateMs: DueMs) {
    const tubes = this.#tubes
    const { watched, alertingMax, waitMs } = options
    const isWatchedOnly = limit + alertingMax === 0
    const existing = isWatchedOnly ? [] : tubes.all.filter(({ name }) => shows(name)).toArray()
    const ages = agesFor(existing)
    const names = isWatchedOnly ? [] : tubes.emptied().filter(shows)
    const [buried, waiting]: [string[], string[]] = [[], []]
    for (const tube of existing) {
      names.push(tube.name)
      if (tube.buried.count > 0) buried.push(tube.name)
      const isWaiting = tube.ready.count > 0 && tubes.oldestReadyMs(tube, ages, dateMs) > waitMs
      if (isWaiting && tube.heldBy === undefined) waiting.push(tube.name)
    }
    const pick = (some: readonly string[], count: number): string[] => fairPick(some, count, name => name)
    const chosen = new Set([...watched.filter(shows), ...pick(buried, alertingMax), ...pick(waiting, alertingMax)])
    const left = (some: readonly string[]): string[] => some.filter(name => !chosen.has(name))
    for (const name of pick(left(names), limit - chosen.size)) chosen.add(name)
    return {
      tubes: [...chosen].sort().flatMap(name => tubes.view(name) ?? []),
      omitted: left(names).length,
      omittedBuried: left(buried).length,
      omittedWaiting: left(waiting).length
    }
  }

  /** Returns what only a survey tells about a tube. */
  figuresOf ({ totals }: Tube, oldestReadyMs: number, now: number): Partial<TubeCounts> {
    const [sinceMs, put, deleted, figures] = now - this.#periodMs >= rateMsMin
      ? [this.#periodMs, totals.putAtPeriod, totals.deletedAtPeriod, totals.figuresAtPeriod]
      : [this.#previousMs, totals.putAtPrevious, totals.deletedAtPrevious, totals.figuresAtPrevious]
    const seconds = Math.max(1, now - sinceMs) / 1000
    return {
      putRate: (totals.put - put) / seconds,
      deletedRate: (totals.deleted - deleted) / seconds,
      figureRates: totals.figures?.map((sum, i) => (sum - (figures?.[i] ?? 0)) / seconds),
      mayBeOlder: oldestReadyMs > now - this.#electedMs - takeoverMs
    }
  }

  /** Begins a new period. Until it is {@link rateMsMin} old, the rates cover the one that has just ended. */
  endPeriod (now: number): void {
    this.#previousMs = this.#periodMs
    this.#periodMs = now
    this.#tubes.forEachTotals(totals => {
      totals.putAtPrevious = totals.putAtPeriod
      totals.deletedAtPrevious = totals.deletedAtPeriod
      totals.putAtPeriod = totals.put
      totals.deletedAtPeriod = totals.deleted
      const before = totals.figuresAtPrevious = totals.figuresAtPeriod
      // An idle tube keeps one copy for both.
      if (totals.figures?.some((sum, i) => sum !== before?.[i]) === true) totals.figuresAtPeriod = [...totals.figures]
    })
  }
}
