/** The settings that guard a broker against a wrong clock. */
import { duration, setting } from './setting.ts'

export const clockSettings = {
  // NTP polls every 17 minutes by default, so it has time to correct a mistake.
  logClockJumpWaitMs: setting(
    'log.clock_jump_wait',
    '30m',
    duration(0),
    'Running time for which retention and expiry ignore a forward jump of the date, or the time that the broker was ' +
      'down, in case the clock is wrong. With 0, a starting broker also believes a date before its last run. ' +
      'It does not delay size limits'
  )
} as const
