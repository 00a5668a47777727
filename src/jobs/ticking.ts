/** Takes the steps of a schedule for a storage. */
import { isAhead, type Position, Timetable } from '../base/timing/timetable.ts'
import { runKey, schedulesMax, type Timing } from '../base/timing/timing.ts'
import { RingMQError } from '../client/errors/error.ts'
import { warnOnce } from '../client/warnings.ts'
import type { NodeState } from './flow-rules.ts'

/** The part of a schedule that each step changes. */
export interface Progression {
  readonly position: Position
  /** The id of the job that the last tick has put; 0 if there is none. */
  readonly lastRun: number
  readonly droppedTicks: number
}

/** The job that a schedule has put last. */
export interface LastRun {
  readonly topic: string
  readonly state: NodeState | undefined
}

/** The jobs of a schedule. */
export interface Runs {
  readonly topic: string
  find(id: number): LastRun | undefined
  /** Puts the schedule's job. @returns its id, or undefined if the unique id is taken */
  put(uniqueId: string): number | undefined
}

/** Limits the steps of one sweep, because a cron expression takes a fraction of a millisecond for each. */
export const sweepStepsMax = 32
/** How long ticks wait while the storage is full. */
export const fullRetryMs = 1000
/** A storage with schedules sweeps at least this often, because the wall clock may be set while a timer runs. */
export const clockCheckMs = 60_000

/** Takes one step of a schedule that is due. The caller stores the result atomically with the job. */
export function step (name: string, timing: Timing, before: Progression, nowMs: number, runs: Runs): Progression {
  const { uniqueId, after } = planStep(name, timing, before, nowMs, isRunning(runs.find(before.lastRun), runs.topic))
  return after(uniqueId === undefined ? undefined : runs.put(uniqueId))
}

/** A step in two halves, for a storage that puts its jobs asynchronously. */
export interface StepPlan {
  /** The unique id of the job to put; undefined if no tick runs. */
  readonly uniqueId: string | undefined
  /** @param run  the id of the new job; undefined if none was put */
  readonly after: (run: number | undefined) => Progression
}

export function planStep (
  name: string,
  timing: Timing,
  before: Progression,
  nowMs: number,
  isLastRunning: boolean
): StepPlan {
  const timetable = new Timetable(timing)
  if (timetable.lacksZone) {
    warnOnce(`this process lacks the time zone ${timing.timeZone}, and ticks by its last UTC offset`, timing.timeZone)
  }
  if (isAhead(before.position, nowMs)) {
    warnOnce('the clock was set back by hours, so schedules restart from now and may repeat ticks', 'schedules ahead')
  }
  const { tickMs, droppedTicks, next } = timetable.step(before.position, nowMs)
  const overlaps = timing.overlap === 'skip' && isLastRunning
  return {
    uniqueId: tickMs === undefined || overlaps ? undefined : runKey(name, tickMs),
    after: run => ({
      position: next,
      lastRun: run ?? before.lastRun,
      droppedTicks: before.droppedTicks + droppedTicks + Number(tickMs !== undefined && run === undefined)
    })
  }
}

/** A run that waits in a former topic of the schedule does not count, because that may have no workers any more. */
export const isRunning = (run: LastRun | undefined, topic: string): boolean =>
  run?.state === 'reserved' || (run?.topic === topic && (run.state === 'delayed' || run.state === 'ready'))

export const tooManySchedules = (): RingMQError =>
  new RingMQError('QUEUE_FULL', `the storage has its limit of ${schedulesMax} schedules: delete some first`)
