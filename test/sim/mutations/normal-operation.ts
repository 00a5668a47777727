/** Bugs that need no crash to show: a slow or full disk, a planned change of leaders, or a long time is enough. */
import { JobEntries } from '../../../src/actors/partition/jobs/queue/job-entries.ts'
import { LeaderQueue } from '../../../src/actors/partition/jobs/leader-queue.ts'
import { Pauses } from '../../../src/actors/partition/jobs/queue/pauses.ts'
import { Reservations } from '../../../src/actors/partition/jobs/queue/reservations.ts'
import { Deletions } from '../../../src/actors/partition/cleanup/deletions.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { Partition } from '../../../src/actors/partition/partition.ts'
import { BusySlots } from '../../../src/actors/partition/pending/busy-slots.ts'
import { Deliveries } from '../../../src/actors/partition/pending/deliveries.ts'
import { HalfMessages } from '../../../src/actors/partition/pending/half-messages.ts'
import { KeptFiles } from '../../../src/actors/partition/pending/kept-files.ts'
import { LogReplay } from '../../../src/actors/partition/pending/log-replay.ts'
import { DiskSpace } from '../../../src/actors/partition/pending/disk-space.ts'
import { TransactionCoordinator } from '../../../src/actors/coordinator/transactions/transaction-coordinator.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { ReadableLog } from '../../../src/storage/log/readable-log.ts'
import { LogEntries } from '../../../src/replication/replica/log-entries.ts'
import { beginningMs, BrokerClock } from '../broker-clock.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override, overrideGetter, overrideWithin } from './mutation.ts'

export const normalOperation: readonly Mutation[] = [
  {
    name: 'doubt-twice',
    bug: 'a half message that the wheel names twice in a turn gets two entries that put it in doubt',
    scenario: 'wheel-repeats',
    inject: () => override(HalfMessages.prototype, 'due', truth =>
      function (this: HalfMessages, slots, ...rest) {
        truth.call(this, slots, ...rest)
        const repeated = slots.filter((slot, index) => slots.indexOf(slot) < index)
        const undo = undoAll(
          override(BusySlots.prototype, 'has', () => () => false),
          override(BusySlots.prototype, 'add', () => () => {})
        )
        truth.call(this, repeated, ...rest)
        undo()
      })
  },
  {
    name: 'take-late-end',
    bug: 'a new coordinator accepts requests on connections that the producer has given up under its predecessor',
    scenario: 'late-end',
    inject: () => overrideGetter(LogEntries.prototype, 'end', () => () => 0 as Offset)
  },
  {
    name: 'serve-while-loading',
    bug: 'the job queue begins with a store that its store snapshot replaces a moment later',
    scenario: 'idle-queue',
    inject: () => override(LogReplay.prototype, 'hasReached', () =>
      function (this: LogReplay, offset) {
        return this.store.end >= offset
      })
  },
  {
    name: 'acknowledge-pause-early',
    bug: 'a change of a pause is acknowledged before it is committed',
    scenario: 'stalled-queue',
    inject: () => override(Pauses.prototype, 'handle', ask =>
      function (this: Pauses, request, out) {
        const undo = override(
          JobEntries.prototype,
          'change',
          truth =>
            function (this: JobEntries, slot, columns, done) {
              truth.call(this, slot, columns, () => {})
              done(undefined, out)
            }
        )
        ask.call(this, request, out)
        undo()
      })
  },
  {
    name: 'begin-ttr-early',
    bug: 'the time of a worker begins with the last request before the commit of its reservation',
    scenario: 'stalled-queue',
    inject: () => {
      let [requestedMs, nowMs] = [0, 0]
      return undoAll(
        override(Partition.prototype, 'receive', truth =>
          function (this: Partition, message, out, now) {
            nowMs = now
            truth.call(this, message, out, now)
          }),
        overrideWithin(LeaderQueue.prototype, 'handle', () => () => {
          requestedMs = nowMs
        }),
        override(Reservations.prototype, 'restart', () => () => {}),
        override(
          Reservations.prototype,
          'set',
          truth =>
            function (this: Reservations, slot, id, token, deadlineMs, startMs) {
              truth.call(this, slot, id, token, deadlineMs - (nowMs - requestedMs), startMs)
            }
        )
      )
    }
  },
  {
    name: 'deliver-by-pieces',
    bug: 'deliveries begin while the wheel has named only a part of the messages that are due',
    scenario: 'same-time',
    inject: () => override(Deliveries.prototype, 'expectMore', () => () => {})
  },
  {
    name: 'delete-before-snapshot',
    bug: 'deleted files are removed before a snapshot has the messages that deduplication remembers',
    scenario: 'repeat-after-deletion',
    inject: () => overrideGetter(PartitionState.prototype, 'keptFrom', () => () => Infinity)
  },
  {
    name: 'restart-timeouts',
    bug: 'a new coordinator gives each open transaction its whole timeout again',
    scenario: 'abandoned-transactions',
    inject: () =>
      overrideWithin(
        TransactionCoordinator.prototype,
        'led',
        () => override(BrokerClock.prototype, 'monotonicMs', () => () => -2 * beginningMs)
      )
  },
  {
    name: 'deliver-below-floor',
    bug: 'deliveries go on until the disk is full',
    scenario: 'full-disk-deliveries',
    inject: () =>
      undoAll(
        overrideGetter(DiskSpace.prototype, 'isShortForDeliveries', () => () => false),
        overrideGetter(DiskSpace.prototype, 'allowsDelivery', () => () => true)
      )
  },
  {
    name: 'keep-unsynced-files',
    bug: 'with the flush mode os, files whose messages were carried wait for a sync that never comes',
    scenario: 'idle-messages',
    inject: () => overrideGetter(KeptFiles.prototype, 'needsSync', () => () => false)
  },
  {
    name: 'share-every-start',
    bug: "a leader writes down each move of its log's start, also the expiry of the last such batch",
    scenario: 'idle-with-short-retention',
    inject: () =>
      overrideWithin(
        Deletions.prototype,
        'share',
        () =>
          undoAll(
            overrideGetter(ReadableLog.prototype, 'firstOffset', () => () => 0 as Offset),
            overrideGetter(ReadableLog.prototype, 'visibleStart', () =>
              function (this: ReadableLog) {
                return this.logStartOffset
              })
          )
      )
  },
  {
    name: 'keep-large-segments',
    bug: 'the log of a coordinator shrinks only when a segment of the usual size is full',
    scenario: 'idle-coordinators',
    inject: () => override(Log.prototype, 'endSegment', () => () => {})
  },
  {
    name: 'snapshot-only-when-synced',
    bug: 'a replica saves a snapshot only at a moment when its disk has the whole log',
    scenario: 'slow-controller',
    inject: () => override(Log.prototype, 'checkpoint', truth =>
      function (this: Log, out, states) {
        truth.call(this, out, this.durableEndOffset < this.logEndOffset ? undefined : states)
      })
  }
]
