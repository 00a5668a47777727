/** The wall clock of an embedded broker, which the embedding program can read and advance. */
import { inspect } from 'node:util'
import { type Clock, ManualClock, systemClock } from '../base/clock.ts'
import { type RunningTask, runningTasks } from '../client/running-tasks.ts'
import { sleep } from '../client/timers.ts'
import type { BrokerConfig } from '../config/config.ts'
import { ConfigError } from '../config/setting.ts'
import { parseDuration } from '../base/text/units.ts'
import type { LocalRuntime } from '../runtime/local-runtime.ts'

/** The latest time that a `Date` can represent. */
const wallMsMax = 8.64e15
/** How long `advance` waits at one date: for tasks that take no further job, and in all. */
export const idleWait = { stuckMsMax: 10_000, msMax: 60_000 }

/**
 * The clock for everything that depends on the date: the retention of messages and committed offsets, and the age of
 * incoming messages. Sessions, elections, timeouts and long polls always run in real time.
 */
export interface BrokerClock {
  /** The broker's current time in milliseconds since 1970, like `Date.now()`. */
  readonly now: number
  /**
   * Lets time pass for a broker with `clock: 'manual'`. The date stops wherever a job becomes due, until the tasks of
   * this process have nothing more to do. So retries, schedules and jobs that put further jobs run as they would in
   * real time. It does not wait for consumers, for `reserve`, or for other processes. In a handler, it is a `jump`.
   *
   * @param duration  `'40d'`, `'5s'`, or a number of milliseconds
   * @throws Error  if the clock is not manual or the duration is invalid; the date is unchanged
   * @throws Error  if the tasks are stuck for ten seconds or busy for a minute at one date; the date stays there
   *
   * @example
   * await broker.clock.advance('10d') // a daily job has run ten times
   */
  advance(duration: string | number): Promise<void>
  /**
   * Moves the date in one step, as if all workers were down meanwhile. Resolves when the broker has done the work that
   * became due, and waits for no handler.
   *
   * @throws Error  if the clock is not manual or the duration is invalid; the date is unchanged
   * @throws Error  if the broker has not finished after a minute; the date has advanced
   */
  jump(duration: string | number): Promise<void>
}

/** Returns the clock that `option` names. @throws ConfigError */
export function openClock (option: unknown, { dataDir }: BrokerConfig): Clock {
  if (option === undefined) return systemClock
  if (option !== 'manual') {
    throw new ConfigError([
      `clock: ${JSON.stringify(option)} is not allowed; allowed: manual, or nothing for the clock of the system`
    ])
  }
  if (dataDir !== 'memory') {
    throw new ConfigError([
      'clock: "manual" is not allowed; allowed: only with dataDir: "memory", ' +
      'as the clock cannot be moved for the threads of other brokers'
    ])
  }
  return new ManualClock()
}

/** @param runtime  the runtime on this thread, or undefined if the broker has its own threads */
export function brokerClock (clock: Clock, runtime: LocalRuntime | undefined, clusterId: string): BrokerClock {
  const move = async (duration: string | number, tasks: () => RunningTask[]): Promise<void> => {
    if (!(clock instanceof ManualClock) || runtime === undefined) {
      throw new Error(
        'the broker uses the system clock; ' +
          "start it with dataDir: 'memory' and clock: 'manual' to move its date"
      )
    }
    let leftMs = checkedMs(duration, clock)
    if (tasks().length > 0) await untilIdle(runtime, tasks, clusterId)
    do {
      const nextMs = tasks().length > 0 ? runtime.system.nextJobMs() : Infinity
      const stepMs = Math.min(leftMs, Math.max(1, nextMs - clock.wallMs()))
      clock.advance(stepMs)
      leftMs -= stepMs
      await untilIdle(runtime, tasks, clusterId)
    } while (leftMs > 0)
  }
  const ownTasks = (): RunningTask[] => [...runningTasks].filter(task => task.isAwaitedBy(clusterId))
  return {
    get now () {
      return clock.wallMs()
    },
    advance: async duration => await move(duration, ownTasks),
    jump: async duration => await move(duration, () => [])
  }
}

function checkedMs (duration: string | number, clock: Clock): number {
  const ms = parseDuration(duration)
  if (ms !== undefined && clock.wallMs() + ms <= wallMsMax) return ms
  const problem = ms === undefined
    ? "; allowed: a duration such as '40d' or '5s', or a number of milliseconds from 0"
    : ': there are no dates after the year 275760'
  throw new Error(`cannot move the date by ${inspect(duration)}${problem}`)
}

/** A job of one task may put one for another, so all must be idle at the same time. */
async function untilIdle (runtime: LocalRuntime, tasks: () => RunningTask[], clusterId: string): Promise<void> {
  const startMs = systemClock.monotonicMs()
  for (let [taken, takenAtMs] = [0, startMs];; await sleep(1)) {
    await runtime.followDate()
    const all = tasks()
    const areBusy = await Promise.all(all.map(task => task.isBusy(clusterId)))
    const busy = all.filter((_, index) => areBusy[index]).map(({ topic }) => topic)
    if (busy.length === 0) return
    const [count, nowMs] = [all.reduce((sum, { takenCount }) => sum + takenCount, 0), systemClock.monotonicMs()]
    if (count !== taken) [taken, takenAtMs] = [count, nowMs]
    if (nowMs - takenAtMs > idleWait.stuckMsMax || nowMs - startMs > idleWait.msMax) {
      throw new Error(
        `the date cannot advance, because the task of ${busy.join(' and ')} does not become idle; ` +
          'to move the date while a handler runs, call clock.jump'
      )
    }
  }
}
