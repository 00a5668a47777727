/** Leadership transfers that seal the log. */
import { producers } from './clients.ts'
import { type Scenario, times } from './scenario.ts'

export const seals = {
  'muted-successor': {
    story: 'a successor gets the seal, but its requests for votes are lost',
    shape: { diskMs: 15 },
    script: [
      { handTo: 'second', waits: false },
      { awaitNote: 'sealed', on: 'second' },
      { fault: 'mute', on: 'second', forMs: 2500 }
    ]
  },
  'busy-transfers': {
    story: 'five replicas pass the leadership around while batches are in flight',
    // With the usual tiny segments, these disks would be too busy for a late follower to catch up.
    shape: { brokers: 5, replicas: 5, diskMs: 5, producers: producers(3, 10), config: { logSegmentBytes: 1 << 20 } },
    script: times(2, { handTo: 'second' }, { handTo: 'third' }, { handTo: 'first' })
  },
  'isolated-successor': {
    story: 'a leader that has inherited its log is cut off, and goes on appending',
    script: [{ handTo: 'second' }, { fault: 'isolated', on: 'second', forMs: 2500 }]
  }
} satisfies Record<string, Scenario>
