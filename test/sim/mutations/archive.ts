/** Bugs in tiered storage, in the order of the invariants that find them. */
import { Metadata } from '../../../src/actors/controller/metadata/metadata.ts'
import { ArchiveList } from '../../../src/actors/partition/archive/archive-list.ts'
import { Archiver } from '../../../src/actors/partition/archive/archiver.ts'
import { ColdReads } from '../../../src/actors/partition/archive/cold-reads.ts'
import { ExistenceChecks } from '../../../src/actors/partition/archive/existence-checks.ts'
import { Tiering } from '../../../src/actors/partition/archive/tiering.ts'
import { Deletions } from '../../../src/actors/partition/cleanup/deletions.ts'
import { ShareGroups } from '../../../src/actors/partition/share/share-groups.ts'
import { Transactions } from '../../../src/actors/partition/transactions/transactions.ts'
import { ArchiveService } from '../../../src/storage/tiering/archive-service.ts'
import { StorePointer } from '../../../src/storage/tiering/store-pointer.ts'
import { GraceTimer } from '../../../src/actors/common/grace-timer.ts'
import { GuardedStore, storeLimits } from '../../../src/storage/tiering/guarded-store.ts'
import { Markers } from '../../../src/storage/tiering/markers.ts'
import { ExtentWriter } from '../../../src/storage/tiering/extent-writer.ts'
import { decode, encode } from '../../../src/base/encoding/msgpack.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { ArchiveGauges } from '../../../src/broker/archive/archive-gauges.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { isHidden } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { splitBatches } from '../../storage/log/kit.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override, overrideGetter, overrideWithin } from './mutation.ts'

const baseOffsetBytes = 8

export const archive: readonly Mutation[] = [
  {
    name: 'delete-before-row-commits',
    bug: 'local files go as soon as the entry of their upload is appended',
    scenario: 'uncommitted-upload',
    inject: () =>
      override(ArchiveList.prototype, 'commit', commit =>
        function (this: ArchiveList, _end, ...rest) {
          commit.call(this, Infinity, ...rest)
        })
  },
  {
    name: 'trust-uploads',
    bug: 'the uploader does not read its objects back from the store',
    scenario: 'lying-store',
    inject: () => {
      const written = new Map<string, Uint8Array>()
      return undoAll(
        override(GuardedStore.prototype, 'put', put =>
          function (this: GuardedStore, name, parts) {
            written.set(name, Buffer.concat(parts))
            return put.call(this, name, parts)
          }),
        override(GuardedStore.prototype, 'get', get =>
          async function (this: GuardedStore, name, ...rest) {
            const bytes = written.get(name)
            return written.delete(name) ? bytes : await get.call(this, name, ...rest)
          })
      )
    }
  },
  {
    name: 'local-limits-without-rows',
    bug: 'the local retention applies before anything is archived',
    scenario: 'paused-uploads',
    inject: () =>
      override(Tiering.prototype, 'localRetention', localRetention =>
        function (this: Tiering, now) {
          return localRetention.call(this, now) ?? { retentionMs: 300, retentionBytes: -1, end: Infinity }
        })
  },
  {
    name: 'reset-without-rows',
    bug: "the snapshot with which a leader resets a follower's log has no extents",
    scenario: 'abort-across-tiers',
    inject: () =>
      override(Replica.prototype, 'receive', receive =>
        function (this: Replica, event, out) {
          if (event.kind !== 'raft-in' || event.message.kind !== 'reset-log') return receive.call(this, event, out)
          const snapshot = decode<Uint8Array[]>(event.message.state)
          const [form, , rest] = decode<[string, unknown, Uint8Array]>(snapshot[2]!)
          const state = form === 'partition-6' ? encode(snapshot.with(2, rest)) : event.message.state
          return receive.call(this, { ...event, message: { ...event.message, state } }, out)
        })
  },
  {
    name: 'leave-row-unsynced',
    bug: "an upload's entry is synced only as the flush mode demands",
    scenario: 'power-cuts-around-uploads',
    inject: () =>
      overrideWithin(Archiver.prototype, 'receive', () => override(Log.prototype, 'syncAppended', () => () => {}))
  },
  {
    name: 'mark-any-store',
    bug: 'a broker that starts with an empty store takes it for a new one, although it has archived history',
    scenario: 'start-without-mount',
    inject: () =>
      undoAll(
        override(Markers.prototype, 'checkLatest', () => async () => {}),
        override(StorePointer.prototype, 'names', () => async () => false),
        override(ArchiveService.prototype, 'run', run =>
          function (this: ArchiveService, call) {
            return run.call(this, { ...call, sharers: call.sharers && { ...call.sharers, mayHaveHistory: false } })
          } as typeof run)
      )
  },
  {
    name: 'delete-without-look',
    bug: 'local files go without a fresh existence check of their objects',
    scenario: 'lost-chunk-with-local-copy',
    inject: () => override(ExistenceChecks.prototype, 'permit', () => end => end)
  },
  {
    name: 'upload-open-transactions',
    bug: 'an upload goes beyond the last stable offset',
    scenario: 'abort-across-tiers',
    inject: () =>
      overrideWithin(
        Archiver.prototype,
        'step',
        () => override(Transactions.prototype, 'lastStableOffset', () => end => end)
      )
  },
  {
    name: 'archive-without-aborted',
    bug: "an index does not list the aborted transactions that cross a chunk's end",
    scenario: 'abort-across-tiers',
    inject: () =>
      override(ExtentWriter.prototype, 'putChunk', putChunk =>
        function (this: ExtentWriter) {
          return putChunk.call(this, [])
        })
  },
  {
    name: 'skip-failed-chunk',
    bug: 'a fetch goes on to later offsets if its chunk cannot be downloaded',
    scenario: 'lying-store',
    inject: () => {
      const failed = new Set<number>()
      return override(ColdReads.prototype, 'plan', plan =>
        function (this: ColdReads, offset, ...rest) {
          if (this.takeFailure(offset, rest[0])) failed.add(offset)
          return plan.call(this, (failed.has(offset) ? offset + 6 : offset) as Offset, ...rest)
        })
    }
  },
  {
    name: 'count-archived-twice',
    bug: 'retention.bytes counts a segment both in the log and in the archive',
    scenario: 'ten-leaders-near-limit',
    inject: () => {
      const seemUnarchived = () =>
        overrideGetter(
          Object.getPrototypeOf(Log.prototype) as Log,
          'readableSegments',
          segments =>
            function (this: Log) {
              return segments.call(this).map(segment => Object.create(segment, { base: { value: Infinity } }))
            }
        )
      return undoAll(
        overrideWithin(Archiver.prototype, 'hasExpiredExtents', seemUnarchived),
        overrideWithin(Archiver.prototype, 'expire', seemUnarchived)
      )
    }
  },
  {
    name: 'expire-by-own-default',
    bug: "a leader expires extents by its own default retention, whatever the other brokers' are",
    scenario: 'one-shorter-default',
    inject: () =>
      override(Metadata.prototype, 'apply', apply =>
        function (this: Metadata, record) {
          if (!('retention' in record) || record.retention === undefined) return apply.call(this, record)
          // A broker compares its registration as JSON, and would repeat it for ever if that differed.
          const retention = { ...record.retention, retentionMs: 0, retentionBytes: 0 }
          Object.defineProperty(retention, 'toJSON', { value: () => record.retention })
          apply.call(this, { ...record, retention })
        })
  },
  {
    name: 'delete-up-to-local-start',
    bug: 'DeleteRecords for an archived offset deletes all that is not local',
    scenario: 'search-before-start',
    inject: () => {
      let localStart = 0
      return undoAll(
        override(ArchiveList.prototype, 'startBefore', startBefore =>
          function (this: ArchiveList, visibleStart) {
            localStart = visibleStart
            return startBefore.call(this, visibleStart)
          }),
        override(Deletions.prototype, 'request', request =>
          function (this: Deletions, message, ...rest) {
            request.call(this, { ...message, offset: Math.max(message.offset, localStart) as Offset }, ...rest)
          })
      )
    }
  },
  {
    name: 'remove-after-lost-lead',
    bug: 'a deposed leader removes the index of its last upload as a leftover',
    scenario: 'upload-committed-by-successor',
    inject: () => {
      let removeLast = (): void => {}
      return undoAll(
        override(GuardedStore.prototype, 'put', put =>
          function (this: GuardedStore, name, parts) {
            if (name.endsWith('.json')) removeLast = () => this.remove(name)
            return put.call(this, name, parts)
          }),
        override(Deletions.prototype, 'fail', fail =>
          function (this: Deletions, out) {
            removeLast()
            fail.call(this, out)
          })
      )
    }
  },
  {
    name: 'name-without-generation',
    bug: 'all generations of a topic share one folder',
    scenario: 'generations-beside-restored-cluster',
    inject: () =>
      override(ArchiveService.prototype, 'run', run =>
        function (this: ArchiveService, call) {
          const request = call.request && { ...call.request, folder: call.request.folder.replace(/-\d+\//, '-1/') }
          return run.call(this, { ...call, request })
        } as typeof run)
  },
  {
    name: 'count-grace-too-fast',
    bug: 'the time since the last note counts several times towards the grace',
    scenario: 'shorter-default-with-grace',
    inject: () =>
      override(GraceTimer.prototype, 'seen', seen =>
        function (this: GraceTimer, now) {
          const last = seen.call(this, now)
          return last && { ...last, ms: 4 * last.ms }
        })
  },
  {
    name: 'upload-hidden-batches',
    bug: "hidden batches count as messages, so each upload's entry causes another upload",
    scenario: 'paused-uploads',
    inject: () =>
      undoAll(
        overrideWithin(
          Archiver.prototype,
          'step',
          () => override(Log.prototype, 'skipHidden', () => at => at as Offset)
        ),
        override(ExtentWriter.prototype, 'add', add =>
          function (this: ExtentWriter, batches, ...rest) {
            const shown = splitBatches(batches).flatMap(({ bytes }) =>
              isHidden(bytes, 0)
                ? [
                  bytes.subarray(0, baseOffsetBytes),
                  buildBatch({ records: [{ value: '' }] }).subarray(baseOffsetBytes)
                ]
                : [bytes]
            )
            add.call(this, Buffer.concat(shown), ...rest)
          })
      )
  },
  {
    name: 'upload-without-deadline',
    bug: 'a request to the store may take for ever',
    scenario: 'hung-upload',
    inject: () => {
      const truth = Object.getOwnPropertyDescriptor(storeLimits, 'requestMs')!
      Object.defineProperty(storeLimits, 'requestMs', { get: () => 1e9, set: () => {} })
      return () => Object.defineProperty(storeLimits, 'requestMs', truth)
    }
  },
  {
    name: 'share-group-misses-download',
    bug: 'a share group reads a downloaded chunk only after its pause, when the chunk may be evicted',
    scenario: 'share-group-evicts-chunks',
    inject: () => override(ShareGroups.prototype, 'downloaded', () => () => {})
  },
  {
    name: 'report-repaired-object',
    bug: 'an object that a read has missed counts as missing after its repair',
    scenario: 'repair-after-read',
    inject: () => override(ArchiveGauges.prototype, 'forgetReads', () => () => {})
  }
]
