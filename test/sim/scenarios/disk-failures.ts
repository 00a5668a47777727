/** Disks that reject writes for a while, under a flush mode that acknowledges before it syncs. */
import { alone } from './clients.ts'
import { type Scenario, times } from './scenario.ts'

export const diskFailures = {
  'write-errors-pass': {
    story: 'the only disk fails for a second and then works, and its machine is rebooted after a clean stop',
    shape: { ...alone, flush: 'os' },
    script: times(
      2,
      { fault: 'write-errors', on: 'first', strength: 0, forMs: 1000 },
      { waitMs: 2500 },
      { fault: 'reboot', on: 'first', forMs: 1000 },
      { waitMs: 1000 }
    )
  },
  'stop-on-failing-disk': {
    story: 'a follower is stopped while its disk fails, and its machine is rebooted',
    shape: { flush: 'os' },
    script: [
      { waitMs: 500 },
      {
        fault: 'write-errors',
        on: 'second',
        meanwhile: [{ waitMs: 500 }, { fault: 'reboot', on: 'second', forMs: 4000 }]
      }
    ]
  },
  'failed-pages-vanish': {
    story: 'a follower is killed while its disk fails, and the kernel drops the pages that it could not write',
    shape: { flush: 'os' },
    script: [{ waitMs: 500 }, { fault: 'dropped-pages', on: 'second', forMs: 1000 }, { waitMs: 1000 }]
  }
} as const satisfies Record<string, Scenario>
