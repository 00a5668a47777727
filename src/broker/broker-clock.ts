/** The wall clock of an embedded broker, which the embedding program can read and advance. */
import { inspect } from 'node:util'
import { type Clock, ManualClock, systemClock } from '../base/clock.ts'
import type { BrokerConfig } from '../config/config.ts'
import { ConfigError } from '../config/setting.ts'
import { parseDuration } from '../base/text/units.ts'
import type { LocalRuntime } from '../runtime/local-runtime.ts'

/** The latest time that a `Date` can represent. */
const wallMsMax = 8.64e15

/**
 * The clock for everything that depends on the date: the retention of messages and committed offsets, and the age of
 * incoming messages. Sessions, elections, timeouts and long polls always run in real time.
 */
export interface BrokerClock {
  /** The broker's current time in milliseconds since 1970, like `Date.now()`. */
  readonly now: number
  /**
   * Advances the date of a broker with `clock: 'manual'`. Resolves when the broker has done the work that became due.
   *
   * @param duration  `'40d'`, `'5s'`, or a number of milliseconds
   * @throws Error  if the clock is not manual or the duration is invalid; the date is unchanged
   * @throws Error  if the broker has not finished after a minute; the date has advanced
   *
   * @example
   * await broker.clock.advance('8d') // messages of the first day are gone
   */
  advance(duration: string | number): Promise<void>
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
export function brokerClock (clock: Clock, runtime: LocalRuntime | undefined): BrokerClock {
  return {
    get now () {
      return clock.wallMs()
    },
    advance: async duration => {
      if (!(clock instanceof ManualClock) || runtime === undefined) {
        throw new Error(
          'the broker uses the system clock; ' +
            "start it with dataDir: 'memory' and clock: 'manual' to move its date"
        )
      }
      const ms = parseDuration(duration)
      if (ms === undefined) {
        throw new Error(
          `cannot move the date by ${
            inspect(duration)
          }; allowed: a duration such as '40d' or '5s', or a number of milliseconds from 0`
        )
      }
      if (clock.wallMs() + ms > wallMsMax) {
        throw new Error(`cannot move the date by ${inspect(duration)}: there are no dates after the year 275760`)
      }
      clock.advance(ms)
      await runtime.followDate()
    }
  }
}
