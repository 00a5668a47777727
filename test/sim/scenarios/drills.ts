/** Scenarios that press hard on one part of the broker, so that most of their seeds find the planted bugs there. */
import { delays, groups, jobs, producers, quiet, transactions } from './clients.ts'
import { type Scenario, type Step, times } from './scenario.ts'

/** The leader goes on appending what it cannot commit, and has to cut that off when it is back. */
const isolateLeader: readonly Step[] = [{ fault: 'isolated', on: 'leader', forMs: 1500 }, { waitMs: 700 }]
const crashLeader: readonly Step[] = [{ fault: 'crash', on: 'leader', forMs: 800 }, { waitMs: 1000 }]
/** The followers store what the leader sends, and the leader never hears of it. */
const deafenLeader: readonly Step[] = [{ fault: 'deaf', on: 'leader', forMs: 1500 }, { waitMs: 700 }]

export const drills = {
  'isolated-leaders': {
    story: 'leaders are cut off while they are written to',
    shape: { producers: producers(3, 60), valueBytesMax: 400, config: { performanceMaxBatchBytes: 1024 } },
    script: times(3, ...isolateLeader)
  },
  'crashing-leaders': {
    story: 'leaders lose their power',
    script: times(2, ...crashLeader)
  },
  'lagging-follower': {
    story: 'a follower is far behind when the only other one takes over',
    shape: { producers: producers(3, 60), valueBytesMax: 400, config: { performanceMaxBatchBytes: 1024 } },
    script: times(
      2,
      { fault: 'kill', on: 'follower', meanwhile: [{ waitMs: 500 }, { fault: 'deaf', on: 'leader', forMs: 1800 }] },
      { waitMs: 2000 }
    )
  },
  'stalled-followers': {
    story: 'both followers sync so slowly that producers send their batches again',
    shape: { config: { raftCheckQuorum: false } },
    script: [{ fault: 'pause', on: 'second', meanwhile: [{ fault: 'pause', on: 'third', forMs: 4500 }] }]
  },
  'deaf-follower': {
    story: 'a follower does not hear a leader that the other follower hears',
    subject: 'metadata',
    shape: { ...quiet, leadersStay: true },
    script: [
      { waitMs: 4000 },
      ...times(2, { fault: 'link-cut', on: 'second', to: 'first', forMs: 2500 }, { waitMs: 1500 })
    ]
  },
  moves: {
    story: 'a partition is moved back and forth while the disks of the brokers that it leaves are slow',
    shape: { brokers: 5, producers: producers(3, 60) },
    script: [
      {
        fault: 'stalled-disk',
        on: 'second',
        strength: 0.1,
        meanwhile: [{
          fault: 'stalled-disk',
          on: 'third',
          strength: 0.1,
          meanwhile: [{ moveTo: ['first', 'spare', 'other spare'] }]
        }]
      },
      { moveTo: ['second', 'third', 'first'] }
    ]
  },
  'move-without-majority': {
    story: 'a leader that its followers do not hear is asked to move its partition to brokers that do',
    shape: { brokers: 5, config: { raftCheckQuorum: false } },
    script: [{
      fault: 'link-cut',
      on: 'first',
      to: 'second',
      meanwhile: [
        { moveTo: ['first', 'spare', 'other spare'], waits: false },
        { fault: 'link-cut', on: 'first', to: 'third', forMs: 3000 }
      ]
    }]
  },
  rebalances: {
    story: 'members leave and join groups all the time, and commit late for their old partitions',
    shape: {
      ...quiet,
      partitions: 3,
      clientLatencyMs: 10,
      diskMs: 0.1,
      groups: { ...groups, groups: 3, restless: true }
    },
    script: [{ waitMs: 8000 }]
  },
  'changing-coordinators': {
    story: 'the coordinator of groups is cut off while members join and commit',
    subject: 'groups',
    shape: { ...quiet, partitions: 2, groups },
    script: [{ waitMs: 2000 }, ...times(5, ...isolateLeader)]
  },
  'stale-coordinators': {
    story: 'a coordinator of groups that was replaced does not step down by itself',
    subject: 'groups',
    shape: { ...quiet, groups, config: { raftCheckQuorum: false } },
    script: times(2, { fault: 'isolated', on: 'leader', forMs: 7000 }, { waitMs: 1000 })
  },
  deliveries: {
    story: 'delayed and half messages are delivered, cancelled and decided while their leaders crash',
    subject: 'delays',
    shape: { ...quiet, delays },
    script: [{ waitMs: 2000 }, ...times(3, ...crashLeader)]
  },
  'slow-replay': {
    story: 'all brokers start again with slow disks, so that a leader is elected before it has replayed its log',
    subject: 'delays',
    shape: { ...quiet, delays: { ...delays, requesters: 0 }, diskMs: 10 },
    script: [{ waitMs: 3000 }, ...times(3, { fault: 'blackout', on: 'leader' }, { waitMs: 3000 })]
  },
  'slow-deliveries': {
    story: 'leaders lose the lead and get it back while they read the messages of a delivery',
    subject: 'delays',
    shape: { ...quiet, delays: { ...delays, bodiesMs: 300 } },
    script: [{ waitMs: 2000 }, ...times(4, ...deafenLeader)]
  },
  'short-retention': {
    story: 'a partition whose pending messages were written again is moved to a broker that has nothing of it',
    subject: 'delays',
    shape: {
      ...quiet,
      brokers: 4,
      delays: { ...delays, requesters: 1, pauseMs: 400, retention: { name: 'retention.bytes', value: '2048' } }
    },
    script: [{ waitMs: 14_000 }, { moveTo: ['spare', 'first', 'second'] }, { waitMs: 1000 }]
  },
  jobs: {
    story: 'workers reserve jobs while the leaders of the queue crash',
    subject: 'jobs',
    shape: { ...quiet, jobs },
    script: [{ waitMs: 8000 }, ...times(2, ...crashLeader)]
  },
  'transactions-without-partition': {
    story: 'the leaders of a partition are cut off while transactions end in it',
    subject: 'transfers',
    shape: { ...quiet, transactions },
    script: [...times(3, ...isolateLeader), ...times(2, ...deafenLeader)]
  },
  'transactions-without-coordinator': {
    story: 'coordinators are cut off while they give out identities and end transactions',
    subject: 'transactions',
    shape: { ...quiet, diskMs: 5, transactions: { ...transactions, ids: 6, changePauseMs: 700, timeoutMs: 2000 } },
    script: [...times(3, ...isolateLeader), ...times(2, ...deafenLeader)]
  },
  chain: {
    story: 'members of a group copy records in transactions, and lose their partitions in the middle of them',
    shape: { ...quiet, transactions: { ...transactions, ids: 1, copiers: 3, restless: true, changePauseMs: 60_000 } },
    script: [{ waitMs: 15_000 }]
  },
  repetitions: {
    story: 'producers without sequences repeat what a replaced leader has stored',
    shape: {
      deduplicated: true,
      producers: producers(3, 60).map(one => ({ ...one, idempotent: false, inFlightMax: 1 }))
    },
    script: times(2, ...deafenLeader)
  },
  'metadata-snapshots': {
    story: 'all brokers start from snapshots of the metadata while clients ask where message groups go',
    subject: 'metadata',
    shape: { ...quiet, partitions: 3, ordered: true, settingsPauseMs: 20, config: { raftControllerSnapshotFreq: 3 } },
    script: [{ waitMs: 4000 }, { fault: 'blackout', on: 'first', forMs: 100 }, { waitMs: 5000 }]
  }
} as const satisfies Record<string, Scenario>
