/** What breaks a broker without any crash: slow and full disks, planned changes of leaders, idle time and age. */
import { alone, delays, groups, jobs, quiet, transactions } from './clients.ts'
import { type Scenario, type Step, times } from './scenario.ts'

/** The lead goes away from the first leader, and comes back to the same process. */
const handOverAndBack = (waitMs: number): Step[] => [{ handTo: 'second' }, { waitMs }, { handTo: 'first' }, { waitMs }]

export const normalOperation = {
  'wheel-repeats': {
    story: 'the timing wheel names slots twice while half messages are checked and put in doubt',
    shape: {
      ...quiet,
      ...alone,
      delays: { ...delays, producers: [], requesters: 0, wheelRepeats: true, halfChecksMax: 1, bodiesMs: 30 }
    },
    script: [{ waitMs: 12_000 }]
  },
  'same-time': {
    story: 'messages that are due at the same time outlast a change of their leader',
    subject: 'delays',
    shape: { ...quiet, delays: { ...delays, requesters: 0, crowded: true } },
    script: [{ waitMs: 2000 }, { fault: 'isolated', on: 'leader', forMs: 1500 }]
  },
  'full-disk-deliveries': {
    story: 'the disk fills up while messages become due, and has space again later',
    shape: { ...quiet, ...alone, delays: { ...delays, requesters: 0, pauseMs: 250, floorBytes: 256 << 10 } },
    script: [{ waitMs: 5000 }, { fault: 'full-disk', on: 'first', strength: 0, forMs: 7000 }]
  },
  'stalled-queue': {
    story: 'the only disk of the job queue stalls while jobs are reserved and tubes are paused',
    subject: 'jobs',
    shape: { ...quiet, ...alone, jobs: { ...jobs, ttrMsMax: 1000, pauseMs: 300 } },
    script: times(8, { waitMs: 2000 }, { fault: 'stalled-disk', on: 'first', strength: 0.5, forMs: 1500 })
  },
  'late-end': {
    story: 'requests to a coordinator arrive seconds late, after it has lost the lead and got it back',
    subject: 'transactions',
    shape: {
      ...quiet,
      transactions: { ...transactions, ids: 8, pauseMs: 600, timeoutMs: 60_000, changePauseMs: 60_000, lateShare: 0.4 }
    },
    script: times(12, { handTo: 'second' }, { handTo: 'first' }, { waitMs: 600 })
  },
  'abandoned-transactions': {
    story: 'producers vanish with open transactions, and the coordinator changes more often than these time out',
    subject: 'transactions',
    shape: { ...quiet, transactions: { ...transactions, ids: 16, pauseMs: 400, changePauseMs: 1000, absenceMax: 100 } },
    script: times(4, ...handOverAndBack(1500))
  },
  'repeat-after-deletion': {
    story: 'messages of a deduplicated topic are deleted, all brokers are killed, and the messages are sent again',
    subject: 'pruned',
    shape: { ...quiet, deduplicated: true, prunePauseMs: 30, config: { logSegmentBytes: 1024 } },
    script: [{ waitMs: 2000 }, { fault: 'blackout', on: 'first' }, { waitMs: 3000 }]
  },
  'slow-controller': {
    story: 'the active controller has a slower disk than its followers, and settings change all the time',
    subject: 'metadata',
    shape: { ...quiet, settingsPauseMs: 20, config: { raftControllerSnapshotFreq: 3 } },
    script: [{ fault: 'stalled-disk', on: 'first', strength: 0.1, forMs: 20_000 }]
  },
  'idle-queue': {
    story: 'the job queue runs empty, and is idle for a week',
    shape: { ...quiet, ...alone, ages: true, jobs: { ...jobs, bodiesMs: 30 } },
    script: [{ waitMs: 3000 }]
  },
  'idle-messages': {
    story: 'a few messages wait for a month among many that were delivered, and the topic is idle for a week',
    shape: { ...quiet, ...alone, ages: true, flush: 'os', delays: { ...delays, requesters: 0 } },
    script: [{ waitMs: 8000 }]
  },
  'idle-with-short-retention': {
    story: 'a few messages wait for a month in an idle topic with a retention of a second',
    shape: {
      ...quiet,
      ages: true,
      delays: { ...delays, requesters: 0, retention: { name: 'retention.ms', value: '1000' } }
    },
    script: [{ waitMs: 500 }]
  },
  'idle-without-messages': {
    story: 'a topic with delays has no delayed message when the clocks step ahead',
    shape: { ...quiet, ...alone, ages: true, delays: { ...delays, producers: [], requesters: 0, pauseMs: 1000 } },
    script: []
  },
  'idle-coordinators': {
    story: 'coordinators with large segments write much more than their state, and are idle for a week',
    shape: { ...quiet, ages: true, snapshotBytesMin: 512, groups, transactions, config: { logSegmentBytes: 1 << 20 } },
    script: [{ waitMs: 8000 }]
  }
} as const satisfies Record<string, Scenario>
