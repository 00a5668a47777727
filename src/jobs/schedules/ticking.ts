/** Shared logic for running due schedules without a broker: paging, pauses, warnings, and building a run's jobs. */
import type { ScheduledJobs } from '../../protocol/domain/scheduled-jobs.ts'
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import {
  clockProblem,
  lossOfStep,
  outageMsMin,
  type Plan,
  planStep
} from '../../protocol/domain/schedules/progression.ts'
import { runTrace } from '../../protocol/domain/schedules/run-trace.ts'
import { runKey } from '../../protocol/domain/schedules/timing.ts'
import type { RingMQError } from '../../client/errors/error.ts'
import { warn, warnOnce } from '../../client/warnings.ts'
import type { NewFlowJob } from '../storage/storage-features.ts'
import { jobsOf, type Schedule, type Template, warningOf } from './schedule.ts'

/** The most schedules that one sweep advances. Evaluating each cron expression takes a fraction of a millisecond. */
export const sweepStepsMax = 32
/** How long a scheduled run waits before it is retried while the storage is full. */
const fullRetryMs = 1000
/** How often a scheduled run that must wait for the previous run checks whether that has ended. */
const turnPollMs = 100
/** The pause before the next page of due schedules, if none on this page could run yet. */
const pagePauseMs = 10
const warningPauseMs = 600_000
const warningsMax = 100
const offsetsMax = 1000

export class Ticking {
  /** How many due schedules to skip. Those that wait for their previous run stay due, and would starve the rest. */
  readonly #offsets = new Map<string, number>()
  readonly #warned = new Set<string>()
  #warnedFromMs = 0
  /** The storage's time since which schedules have run here without an outage. Infinity until one is first due. */
  #ableFromMs = Infinity

  /**
   * Records that a check for due schedules has failed, so that late runs are attributed to an outage. If the storage is
   * full, it returns the pause before the next check. Any other error is rethrown.
   */
  failed (error: unknown): number {
    this.#ableFromMs = Infinity
    if ((error as RingMQError).code !== 'QUEUE_FULL') throw error
    return fullRetryMs
  }

  /** Returns the offset of the next page of due schedules. `scope` identifies the topics that are being swept. */
  offset (scope: string): number {
    return this.#offsets.get(scope) ?? 0
  }

  /**
   * Moves on to the next page of due schedules. `changes` says for each one on this page whether it has advanced.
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

  /** Decides what a due schedule does now, and warns of missed runs, a wrong clock or an unknown time zone. */
  plan (schedule: Schedule, nowMs: number, isRunning: boolean): Plan | undefined {
    const { table, table: { timing: { timeZone } } } = schedule
    if (table.lacksZone) {
      warnOnce(`this process lacks the time zone ${timeZone}, and ticks by its last UTC offset`, timeZone)
    }
    const problem = clockProblem(schedule.position, nowMs)
    if (problem !== undefined) this.#warn(schedule, 'clock', problem, nowMs)
    const ableFromMs = this.#ableFromMs = Math.min(this.#ableFromMs, nowMs - outageMsMin)
    const plan = planStep(table, schedule, { nowMs, isRunning, ableFromMs })
    const loss = plan && lossOfStep(table.timing, schedule, plan)
    if (loss !== undefined) this.#warn(schedule, `missed ${schedule.topic}`, loss.problem, nowMs)
    return plan
  }

  /** Warns once per `key` in `warningPauseMs`, because one outage can affect thousands of schedules. */
  #warn (schedule: Schedule, key: string, problem: string, nowMs: number): void {
    if (Math.abs(nowMs - this.#warnedFromMs) > warningPauseMs) {
      this.#warned.clear()
      this.#warnedFromMs = nowMs
    }
    if (this.#warned.has(key) || this.#warned.size === warningsMax) return
    this.#warned.add(key)
    warn(warningOf(schedule, problem))
  }
}

/** Returns the jobs of one run. The root's idempotency key is made of the schedule's name and the run's time. */
export function runOf (schedule: Schedule, template: Template, tickMs: number): ScheduledJobs<NewFlowJob> {
  const { jobs: untraced, onChildFailure } = jobsOf(schedule, template)
  const tracing = onChildFailure && { trace: runTrace(uuidHex(cryptoRandom)) }
  const jobs = untraced.map(job => ({ ...job, ...tracing }))
  return { jobs: jobs.with(-1, { ...jobs.at(-1)!, uniqueId: runKey(schedule.name, tickMs) }), onChildFailure }
}
