/** Bugs in the handling of brokers that half fail, return with old data, or are busy. */
import { LeaderBalance } from '../../../src/actors/controller/active/leader-balance.ts'
import { MoveLimiter } from '../../../src/actors/controller/active/move-limiter.ts'
import { Judge } from '../../../src/actors/controller/fitness/judge.ts'
import { Publisher } from '../../../src/actors/controller/publisher.ts'
import { ClockKeeper } from '../../../src/broker/clock/clock-keeper.ts'
import { DateGaps } from '../../../src/broker/clock/date-gaps.ts'
import { DeletionWaits } from '../../../src/broker/clock/deletion-waits.ts'
import { Floor } from '../../../src/broker/clock/floor.ts'
import { HardStateStore } from '../../../src/storage/disk/hard-state-store.ts'
import { MetadataCache } from '../../../src/net/gateway/metadata-cache.ts'
import { SyncStatus } from '../../../src/replication/raft/in-sync.ts'
import { Membership } from '../../../src/replication/raft/membership.ts'
import { Raft } from '../../../src/replication/raft/raft.ts'
import { Announcements } from '../../../src/replication/replica/announcements.ts'
import { ThreadLinks } from '../../../src/replication/replica/pacing/thread-links.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override, overrideGetter, overrideWithin } from './mutation.ts'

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
    seed: 6,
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
    inject: () => override(SyncStatus.prototype, 'holds', truth =>
      function (this: SyncStatus, end) {
        truth.call(this, Infinity as typeof end, true)
      })
  },
  {
    name: 'believe-own-clock',
    bug: "a broker deletes by its own clock, whatever its peers' clocks show",
    scenario: 'clock-ahead',
    inject: () => override(ClockKeeper.prototype, 'heard', () => () => {})
  },
  {
    name: 'delete-after-jump',
    bug: 'deletions follow a jump of all clocks as soon as deliveries do',
    scenario: 'clocks-jump-together',
    inject: () => override(DeletionWaits.prototype, 'moved', () => () => {})
  },
  {
    name: 'believe-old-date',
    bug: 'a starting broker believes a date before its last run',
    scenario: 'boot-with-old-date',
    seed: 5,
    inject: () =>
      undoAll(
        override(Floor.prototype, 'judge', () => peers => [...peers]),
        overrideGetter(Floor.prototype, 'unsetBeforeMs', () => () => -Infinity)
      )
  },
  {
    name: 'expire-by-estimate',
    bug: 'what was stamped with an estimated date seems older by the length of the power cut',
    scenario: 'boot-with-old-date',
    seed: 5,
    inject: () => override(DateGaps.prototype, 'open', () => () => {})
  },
  {
    name: 'stuck-moves-hold-places',
    bug: 'moves that cannot advance keep their places, and repairs need the same ones',
    scenario: 'repair-beside-stuck-moves',
    inject: () =>
      undoAll(
        override(MoveLimiter.prototype, 'waitOf', () => () => undefined),
        override(MoveLimiter.prototype, 'kindOf', () => () => 'other')
      )
  },
  {
    name: 'shrink-onto-dead-voter',
    bug: 'a leader enters joint consensus although most of the new voters are down, and never turns back',
    scenario: 'moves-beside-outage',
    inject: () =>
      undoAll(
        overrideWithin(Membership.prototype, 'converge', () =>
          undoAll(
            overrideGetter(SyncStatus.prototype, 'isCaughtUp', () => () => true),
            overrideGetter(SyncStatus.prototype, 'isDependable', () => () => true)
          )),
        override(Membership.prototype, 'turnBack', () => () => false)
      )
  },
  {
    name: 'drop-all-votes',
    bug: 'a broker drops the votes of all topics when one is deleted',
    scenario: 'votes-of-deleted-topic',
    inject: () => override(HardStateStore.prototype, 'forget', truth =>
      function (this: HardStateStore) {
        truth.call(this, [...this.groups()])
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
