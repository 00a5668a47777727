/** Bugs in the handling of brokers that half fail, return with old data, or are busy. */
import { LeaderBalance } from '../../../src/actors/controller/active/leader-balance.ts'
import { Judge } from '../../../src/actors/controller/fitness/judge.ts'
import { Publisher } from '../../../src/actors/controller/publisher.ts'
import { MetadataCache } from '../../../src/net/gateway/metadata-cache.ts'
import { Standing } from '../../../src/raft/in-sync.ts'
import { Raft } from '../../../src/raft/raft.ts'
import { Announcements } from '../../../src/replica/announcements.ts'
import { ThreadLinks } from '../../../src/replica/pacing/thread-links.ts'
import { Replica } from '../../../src/replica/replica.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override, overrideGetter } from './mutation.ts'

export const health: readonly Mutation[] = [
  {
    name: 'no-hand-over',
    bug: 'a broker whose disk has stalled keeps leading',
    scenario: 'hung-leader',
    inject: () => override(Judge.prototype, 'next', () => () => [])
  },
  {
    name: 'preferred-returns-at-once',
    bug: 'an unfit broker gets its partitions back as soon as its fault pauses',
    scenario: 'relapsing-leader',
    inject: () => override(Judge.prototype, 'next', truth =>
      function (this: Judge, _before, ...rest) {
        return truth.call(this, [], ...rest)
      })
  },
  {
    name: 'overlook-restarts',
    bug: "a preferred leader's grace period outlasts a quick restart",
    scenario: 'restarting-leader',
    seed: 4,
    inject: () => override(LeaderBalance.prototype, 'wentDown', () => () => {})
  },
  {
    name: 'claim-stays',
    bug: 'a broker that has stepped down keeps naming itself as the leader',
    scenario: 'cut-off-leader',
    inject: () => override(Announcements.prototype, 'resign', () => () => {})
  },
  {
    name: 'hold-clients',
    bug: 'a broker that is cut off does not send its clients to another',
    scenario: 'cut-off-leader',
    inject: () => overrideGetter(MetadataCache.prototype, 'isInDoubt', () => () => false)
  },
  {
    name: 'crash-silently',
    bug: 'a leader whose actor crashes leaves its followers asleep',
    scenario: 'broken-leader',
    inject: () => override(Replica.prototype, 'crashed', () => () => {})
  },
  {
    name: 'trust-crashed-controller',
    bug: 'a broker whose controller cannot restart serves its last metadata as if that were current',
    scenario: 'broken-leader',
    inject: () => override(Publisher.prototype, 'crashed', () => () => {})
  },
  {
    name: 'sleep-hides-lag',
    bug: 'a follower is in sync as soon as it responds, since no lag was counted while its group slept',
    scenario: 'return-behind',
    inject: () => override(Standing.prototype, 'holds', truth =>
      function (this: Standing, end) {
        truth.call(this, Infinity as typeof end, true)
      })
  },
  {
    name: 'keep-short-timers',
    bug: 'each partition keeps its own short election timer, and the heartbeats that it needs',
    scenario: 'burst',
    inject: () =>
      undoAll(
        overrideGetter(Raft.prototype, 'reliesOnLinks', () => () => false),
        overrideGetter(ThreadLinks.prototype, 'allRely', () => () => false)
      )
  }
]
