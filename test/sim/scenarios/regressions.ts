/** The sequences of faults that once broke the product. Each comment says what went wrong, and where it was mended. */
import { jobs, producers, quiet } from './clients.ts'
import { type Scenario, type Step, times } from './scenario.ts'

const pause = (waitMs: number): Step => ({ waitMs })
const unsynced = { flush: 'os' } as const

export const regressions = {
  // The pages of the failed sync counted as clean, and acknowledged writes were lost (segment-files.ts).
  'failed-sync-then-power-loss': {
    story: 'a sync of the only replica fails, the partition goes on, and the power fails',
    shape: { replicas: 1 },
    script: times(3, { fault: 'failed-sync', on: 'first', forMs: 500 }, pause(1500), { fault: 'crash', on: 'first' })
  },
  // A segment that could not be closed kept all later ones open, and no write succeeded again (log-files.ts).
  'failed-roll': {
    story: 'disk operations fail while segments are closed',
    shape: { replicas: 1, producers: producers(3, 50), valueBytesMax: 400, config: { logSegmentBytes: 1024 } },
    script: times(3, { fault: 'failed-io', on: 'first', forMs: 1000 }, pause(1000))
  },
  // The broker could not save the new term, so it got no entries, and its log never counted as full
  // (metadata-copies.ts).
  'new-controller-on-full-disk': {
    story: "the controller changes while a broker's disk has no room for a vote, and then a replica leaves that broker",
    shape: { brokers: 4 },
    script: [{
      fault: 'full-disk',
      on: 'second',
      meanwhile: [
        { fault: 'kill', on: 'first', forMs: 3000 },
        { moveTo: ['first', 'third', 'spare'] },
        { awaitNote: 'removed', on: 'second' }
      ]
    }]
  },
  // The replica's start stayed in flight, and its removal waited for that (actor-lifecycle.ts).
  'removal-while-waiting-for-space': {
    story: 'a replica cannot be created on a full disk, and is moved away again',
    shape: { brokers: 4 },
    script: [{
      fault: 'full-disk',
      on: 'spare',
      meanwhile: [
        { moveTo: ['first', 'second', 'spare'], waits: false },
        pause(2000),
        { moveTo: ['first', 'second', 'third'] },
        { awaitNote: 'removed', on: 'spare' }
      ]
    }]
  },
  // The replica came back without its log, and voted for one that had never heard of its removal (raft.ts).
  'return-without-log': {
    story: 'a replica is removed and added again while another one is cut off, and then the leader is killed',
    shape: { brokers: 5 },
    script: [
      {
        fault: 'isolated',
        on: 'third',
        meanwhile: [
          { moveTo: ['first', 'spare', 'other spare'] },
          { awaitNote: 'removed', on: 'second' },
          { moveTo: ['first', 'second', 'spare'] }
        ]
      },
      { fault: 'kill', on: 'leader', forMs: 2000 }
    ]
  },
  // Replaying the old metadata removed files that were needed, founded a group anew with one voter, or left a
  // replica unknown to the links (local-replicas.ts, replica-state.ts).
  'start-with-old-metadata': {
    story: 'a partition leaves its only broker and comes back, and that broker starts again while it is cut off',
    shape: { replicas: 1 },
    script: [
      { moveTo: ['spare'] },
      { awaitNote: 'removed', on: 'first' },
      { moveTo: ['first', 'spare', 'other spare'] },
      { fault: 'isolated', on: 'first', meanwhile: [{ fault: 'crash', on: 'first' }, pause(2000)] },
      { fault: 'kill', on: 'spare', forMs: 2000 }
    ]
  },
  // Catching up, it passed the time when it was the only voter, and led by that (partition-factory.ts).
  'replay-of-being-alone': {
    story: 'a broker that was once the only voter gets the partition back, and is cut off while it catches up',
    shape: { replicas: 1, producers: producers(3, 50), config: { performanceMaxBatchBytes: 1024 } },
    script: [
      pause(2000),
      { moveTo: ['spare', 'other spare'] },
      { awaitNote: 'removed', on: 'first' },
      {
        fault: 'slow-disk',
        on: 'first',
        strength: 0.2,
        meanwhile: [
          { moveTo: ['spare', 'other spare', 'first'], waits: false },
          ...times(4, pause(400), { fault: 'isolated', on: 'first', forMs: 1200 })
        ]
      }
    ]
  },
  // The removal left a log with a hole, which the partition took for its own when it came back (folder-removal.ts).
  'interrupted-removal': {
    story: 'a broker is killed while it removes a replica, and then gets the replica back',
    shape: { brokers: 4, producers: producers(3, 50), config: { logSegmentBytes: 1024 } },
    script: [
      pause(1000),
      {
        fault: 'slow-disk',
        on: 'third',
        strength: 0.4,
        meanwhile: [
          { moveTo: ['first', 'second', 'spare'], waits: false },
          { awaitNote: 'removed', on: 'third' },
          pause(200),
          { fault: 'kill', on: 'third', meanwhile: [{ moveTo: ['first', 'second', 'third'], waits: false }] }
        ]
      },
      { moveTo: ['first', 'second', 'third'] }
    ]
  },
  // It acknowledged as a voter again, and then removed its log (local-replicas.ts).
  'taken-and-given-back': {
    story: 'a replica is taken away and given back while its broker is cut off',
    shape: { brokers: 5 },
    script: [
      {
        fault: 'isolated',
        on: 'third',
        meanwhile: [{ moveTo: ['first', 'second', 'spare'] }, { moveTo: ['first', 'second', 'third'], waits: false }]
      },
      { moveTo: ['first', 'second', 'third'] },
      pause(2000)
    ]
  },
  // Its second batch was taken, so that the first one could never follow (producer-state.ts).
  'first-batch-refused': {
    story: 'new producers send several batches at once to a leader whose disk is full now and then',
    shape: { replicas: 1, producers: producers(3, 5), partitions: 4, recordsMax: 1 },
    script: times(4, { fault: 'full-disk', on: 'first', strength: 0.65, forMs: 200 }, pause(200))
  },
  // It voted before those that held everything had reached each other, and acknowledged writes were lost
  // (raft/log-loss.ts).
  'voter-forgets': {
    story: 'a follower loses unsynced writes that only the leader has too, and the leader is cut off',
    shape: unsynced,
    script: [
      {
        fault: 'link-cut',
        on: 'first',
        to: 'third',
        meanwhile: [
          pause(400),
          { fault: 'isolated', on: 'first', forMs: 5000, meanwhile: [{ fault: 'crash', on: 'second' }] }
        ]
      }
    ]
  },
  // The clean stop ended its log loss, and it voted (partition-factory.ts, data-directory.ts).
  'clean-stop-after-loss': {
    story: 'a follower that lost unsynced writes is stopped cleanly and started again before it has caught up',
    shape: unsynced,
    script: [{
      fault: 'link-cut',
      on: 'first',
      to: 'third',
      meanwhile: [
        pause(400),
        {
          fault: 'isolated',
          on: 'first',
          meanwhile: [{ fault: 'crash', on: 'second' }, { fault: 'stop', on: 'second', forMs: 300 }, pause(4000)]
        }
      ]
    }]
  },
  // Its log loss timed out, and it voted for one that lacked what was committed (raft/log-loss.ts).
  'doubt-outlasts-isolation': {
    story: 'a voter loses its log and is cut off for a minute, while the last one with all entries restarts',
    shape: { producers: producers(1, 300), consumers: 0 },
    script: [{
      fault: 'link-cut',
      on: 'first',
      to: 'third',
      meanwhile: [
        pause(400),
        {
          fault: 'kill',
          on: 'first',
          meanwhile: [
            { fault: 'isolated', on: 'second', forMs: 70_000, meanwhile: [{ fault: 'lost-folder', on: 'second' }] },
            pause(1500)
          ]
        }
      ]
    }]
  },
  // The others needed its vote by a configuration that it had forgotten (raft/log-loss.ts).
  'log-lost-during-move': {
    story: 'a replica loses its log in the middle of a move, and then the leader is killed',
    shape: { brokers: 4 },
    script: [
      {
        fault: 'slow-disk',
        on: 'spare',
        strength: 0.5,
        meanwhile: [{ moveTo: ['first', 'second', 'spare'], waits: false }, { fault: 'lost-folder', on: 'second' }]
      },
      { fault: 'kill', on: 'leader', forMs: 1000 },
      { moveTo: ['first', 'second', 'spare'] }
    ]
  },
  // It waited a minute for the vote of one that was gone (log.ts, syncAppended), or that did not know it (raft.ts).
  'power-loss-after-move': {
    story: 'a replica loses its power right after the last step of a move, and then the leader is killed',
    shape: { ...unsynced, brokers: 5 },
    script: [
      { moveTo: ['first', 'spare', 'other spare'] },
      { fault: 'crash', on: 'spare' },
      { fault: 'kill', on: 'first', forMs: 1000 }
    ]
  },
  // The leader sent entries from its disk to a member that had left, and crashed (raft/leader.ts).
  'leaver-is-behind': {
    story: 'a follower that is far behind is moved away while it catches up',
    shape: { brokers: 4, producers: producers(3, 50), config: { performanceMaxBatchBytes: 1024 } },
    script: [
      { fault: 'kill', on: 'third', forMs: 3000 },
      { fault: 'slow-disk', on: 'third', strength: 0.3, meanwhile: [{ moveTo: ['first', 'second', 'spare'] }] }
    ]
  },
  // The connection for batches was never made again, and nothing arrived any more (peers.ts).
  'connection-to-dying-peer': {
    story: 'a follower loses its power while its peers connect to it in vain',
    script: times(
      3,
      { fault: 'pause', on: 'second', meanwhile: [pause(900), { fault: 'crash', on: 'second' }] },
      { fault: 'kill', on: 'third', forMs: 1500 }
    )
  },
  // Replaying what the others had committed for it hit an assertion.
  'controller-loses-entries': {
    story: 'syncs of the active controller fail while settings change',
    subject: 'metadata',
    shape: { settingsPauseMs: 20 },
    script: times(3, { fault: 'failed-sync', on: 'leader', forMs: 1000 }, pause(1000))
  },
  // It called a batch out of order whose predecessor its successor had taken (confirmed-rejections.ts).
  'deposed-leader-is-asked': {
    story: 'producers reach a leader that does not know that it was replaced',
    shape: { config: { raftCheckQuorum: false } },
    script: times(2, { fault: 'isolated', on: 'leader', forMs: 8000 }, pause(1000))
  },
  // A late vote, or a late promise of one, deposed a leader that the others heard (raft.ts, candidacy.ts).
  'late-votes': {
    story: 'the votes of a follower wait on its links for seconds, while the group is idle',
    subject: 'metadata',
    shape: { ...quiet, leadersStay: true },
    script: [pause(4000), ...times(2, { fault: 'deaf', on: 'second', forMs: 3900 }, pause(1000))]
  },
  // It found everybody silent, fenced them, and took over what they led (unreachable-leaders.ts).
  'paused-controller': {
    story: 'the active controller stands still for longer than a session of a broker',
    subject: 'metadata',
    shape: { partitions: 3, leadersStay: true },
    script: [pause(4000), { fault: 'pause', on: 'leader', forMs: 7000 }, pause(3000)]
  },
  // What the failed write left was taken for damage, and the broker did not start (hard-state-store.ts).
  'failed-vote-then-restart': {
    story: 'disk operations of a follower fail during elections, and it is started again',
    shape: { partitions: 4 },
    script: times(
      3,
      { fault: 'failed-io', on: 'second', meanwhile: [{ fault: 'kill', on: 'first', forMs: 1000 }] },
      { fault: 'kill', on: 'second' },
      pause(500)
    )
  },
  // The late request gave back the jobs that its repetition had got, and two workers had them (job-claim.ts).
  'late-reservation': {
    story: 'requests for jobs arrive after their workers have repeated them over new connections',
    subject: 'jobs',
    shape: { ...quiet, jobs: { ...jobs, putters: 2, bodiesMs: 30 } },
    script: times(
      2,
      { fault: 'pause', on: 'leader', forMs: 300 },
      { fault: 'clients-cut-off', on: 'leader', forMs: 4200 },
      pause(1500)
    )
  }
} as const satisfies Record<string, Scenario>
