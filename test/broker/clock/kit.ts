/** Guarded clocks on machines whose clocks a test sets. */
import type { Clock } from '../../../src/base/clock.ts'
import { ClockKeeper } from '../../../src/broker/clock/clock-keeper.ts'
import { createClockWords, GuardedClock } from '../../../src/broker/clock/guarded-clock.ts'

export const deletionWaitMs = 30 * 60_000

/** Returns the clock of a single broker, its keeper, and a function that gives the keeper the tick that is due. */
export function singleBrokerClock (machine: Clock): { clock: GuardedClock, keeper: ClockKeeper, tick: () => void } {
  const words = createClockWords()
  const keeper = new ClockKeeper({ machine, words, deletionWaitMs, isClustered: false, lastRun: undefined })
  let tickedAt = machine.monotonicMs()
  const tick = (): void => {
    if (machine.monotonicMs() - tickedAt < 1000) return
    tickedAt = machine.monotonicMs()
    keeper.tick()
  }
  return { clock: new GuardedClock(machine, words), keeper, tick }
}
