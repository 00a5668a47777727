/** What the sweeps of the library's own storages share: their pace, their warnings, and the jobs of a run. */
import type { ScheduledJobs } from '../../domain/scheduled-jobs.ts'
import { clockProblem, missedProblem, outageMsMin, type Plan, planStep } from '../../base/timing/progression.ts'
import { runKey } from '../../base/timing/timing.ts'
import type { RingMQError } from '../../client/errors/error.ts'
import { warnOnce } from '../../client/warnings.ts'
import type { NewFlowJob } from '../storage/storage-features.ts'
import { jobsOf, type Schedule, type Template } from './schedule.ts'

/** Limits the steps of one sweep, because a cron expression takes a fraction of a millisecond for each. */
export const sweepStepsMax = 32
/** How long ticks wait while the storage is full. */
const fullRetryMs = 1000
/** How often a tick that waits its turn looks whether the last run has ended. */
const turnPollMs = 100
/** The pause between two pages of schedules that all wait. */
const pagePauseMs = 10
const warningPauseMs = 600_000
const warningsMax = 100
const offsetsMax = 1000

export class Ticking {
  /** A schedule that waits its turn stays due. Sweeps page past those, or they would never reach the others. */
  readonly #offsets = new Map<string, number>()
  readonly #warned = new Set<string>()
  #warnedFromMs = 0
  /** By the storage's clock, which is known only when a tick is due. */
  #ableFromMs = Infinity

  /**
   * Notes that a sweep has failed, so that late ticks count as those of an outage. Returns the pause before the next
   * sweep if the storage is full, and throws any other error.
   */
  failed (error: unknown): number {
    this.#ableFromMs = Infinity
    if ((error as RingMQError).code !== 'QUEUE_FULL') throw error
    return fullRetryMs
  }

  /** Returns how many due schedules the next page leaves out. @param scope  names the topics of the sweep */
  offset (scope: string): number {
    return this.#offsets.get(scope) ?? 0
  }

  /**
   * Notes for each schedule of a page whether it has changed.
   * @returns the pause before the next page, or Infinity if nothing is due
   */
  turnPage (scope: string, changes: readonly boolean[]): number {
    const waiting = this.offset(scope) + changes.filter(hasChanged => !hasChanged).length
    const isLast = changes.length < sweepStepsMax
    if (this.#offsets.size === offsetsMax) this.#offsets.clear()
    if (isLast) this.#offsets.delete(scope)
    else this.#offsets.set(scope, waiting)
    if (changes.includes(true)) return 0
    return waiting === 0 ? Infinity : isLast ? turnPollMs : pagePauseMs
  }

  /** As `planStep`, with the warnings that a broker writes to its log. */
  plan (schedule: Schedule, nowMs: number, isRunning: boolean): Plan | undefined {
    const { table, table: { timing: { timeZone } } } = schedule
    if (table.lacksZone) {
      warnOnce(`this process lacks the time zone ${timeZone}, and ticks by its last UTC offset`, timeZone)
    }
    const problem = clockProblem(schedule.position, nowMs)
    if (problem !== undefined) this.#warn(schedule, 'clock', problem, nowMs)
    const ableFromMs = this.#ableFromMs = Math.min(this.#ableFromMs, nowMs - outageMsMin)
    const plan = planStep(table, schedule, { nowMs, isRunning, ableFromMs })
    if (plan?.missedTicks) this.#warn(schedule, `missed ${schedule.topic}`, missedProblem(plan.missedTicks), nowMs)
    return plan
  }

  /** One outage can concern thousands of schedules, so each key warns once in a while. */
  #warn ({ name, topic }: Schedule, key: string, problem: string, nowMs: number): void {
    if (Math.abs(nowMs - this.#warnedFromMs) > warningPauseMs) {
      this.#warned.clear()
      this.#warnedFromMs = nowMs
    }
    if (this.#warned.has(key) || this.#warned.size === warningsMax) return
    this.#warned.add(key)
    process.emitWarning(`the schedule ${JSON.stringify(name)} of ${JSON.stringify(topic)}: ${problem}`, 'RingMQWarning')
  }
}

/** Returns the jobs that a tick puts. */
export function runOf (schedule: Schedule, template: Template, tickMs: number): ScheduledJobs<NewFlowJob> {
  const { jobs, onChildFailure } = jobsOf(schedule, template)
  return { jobs: jobs.with(-1, { ...jobs.at(-1)!, uniqueId: runKey(schedule.name, tickMs) }), onChildFailure }
}
