/** The date of an embedded broker, as its program sees and moves it. */
import { inspect } from 'node:util'
import { type Clock, ManualClock, systemClock } from '../base/clock.ts'
import type { BrokerConfig } from '../base/config/config.ts'
import { ConfigError } from '../base/config/setting.ts'
import { parseDuration } from '../base/text/units.ts'
import type { LocalRuntime } from '../runtime/local-runtime.ts'

/** The last moment that a `Date` can be. */
const wallMsMax = 8.64e15

/**
 * All that depends on the date goes by this clock: the retention of messages and of committed offsets, the age of what arrives. What keeps clients
 * and broker in touch (sessions, elections, timeouts, long polls) goes on in real time, whatever the date.
 */
export interface BrokerClock {
  /** The broker's date in milliseconds since 1970, as `Date.now()` counts. */
  readonly now: number
  /**
   * Moves the date of a broker with `clock: 'manual'` ahead. Resolves when the broker has done what became due by then.
   *
   * @param duration  `'40d'`, `'5s'`, or a number of milliseconds
   * @throws Error  the clock is not manual, or this is no duration: the date stays as it was
   * @throws Error  the broker is still at it after a minute: the date is the new one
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
      'clock: "manual" is not allowed; allowed: only with dataDir: "memory", as the clock cannot be moved for the threads of other brokers'
    ])
  }
  return new ManualClock()
}

/** @param runtime  what runs on this thread; undefined: the broker has threads of its own */
export function brokerClock (clock: Clock, runtime: LocalRuntime | undefined): BrokerClock {
  return {
    get now () {
      return clock.wallMs()
    },
    advance: async duration => {
      if (!(clock instanceof ManualClock) || runtime === undefined) {
        throw new Error(
          "the broker goes by the clock of the system; start it with dataDir: 'memory' and clock: 'manual' to move its date"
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
