/** Bugs in compaction: in generations, in how far a replica goes, and in what a round leaves. */
import { CompactionBounds } from '../../../src/actors/partition/cleanup/compaction-bounds.ts'
import { Transactions } from '../../../src/actors/partition/transactions/transactions.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { BatchFilter } from '../../../src/storage/log/compaction/batch-filter.ts'
import { Cleaning } from '../../../src/storage/log/compaction/cleaning.ts'
import { LogCompaction } from '../../../src/storage/log/compaction/log-compaction.ts'
import { LogFiles } from '../../../src/storage/log/log-files.ts'
import { ReadableLog } from '../../../src/storage/log/readable-log.ts'
import type { MapRequest } from '../../../src/storage/log/compaction/round.ts'
import { SegmentCopy } from '../../../src/storage/log/compaction/segment-copy.ts'
import type { CompactionGeneration } from '../../../src/replication/raft/messages.ts'
import { isGap } from '../../../src/protocol/record/gap-batch.ts'
import { KeyedRecords } from '../../../src/protocol/record/keyed-records.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  isControl,
  isTransactional,
  leaderEpochOf,
  maxTimestampOf,
  nextOffsetOf,
  setMaxTimestamp,
  stamp
} from '../../../src/protocol/record/record-batch.ts'
import { frameKept, RecordParts } from '../../../src/protocol/record/record-parts.ts'
import { CompactionGenerations } from '../../../src/replication/replica/compaction-generations.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override, overrideGetter, overrideWithin } from './mutation.ts'

function changeGeneration (idOf: (generation: CompactionGeneration, term: number) => number): () => void {
  return override(CompactionGenerations.prototype, 'at', truth =>
    function (this: CompactionGenerations, offset, term) {
      const generation = truth.call(this, offset, term)
      return generation === undefined ? undefined : { ...generation, id: idOf(generation, term) }
    })
}

function changeRequest (change: (request: MapRequest) => Partial<MapRequest>): () => void {
  return override(Cleaning.prototype, 'map', truth =>
    function (this: Cleaning, request) {
      return truth.call(this, { ...request, ...change(request) })
    })
}

const generations: readonly Mutation[] = [
  {
    name: 'mix-editions',
    bug: 'a follower continues its copy from a log of another generation',
    scenario: 'copy-from-late-leader',
    inject: () =>
      override(
        CompactionGenerations.prototype,
        'judge',
        truth =>
          function (this: CompactionGenerations, generation, out) {
            const verdict = truth.call(this, generation, out)
            return verdict === 'discard-log' ? 'append' : verdict
          }
      )
  },
  {
    name: 'share-edition-while-behind',
    bug: 'a leader that has not compacted up to purgeTo claims the generation of those that have',
    scenario: 'copy-from-late-leader',
    inject: () => changeGeneration(({ purgeTo }) => purgeTo)
  },
  {
    name: 'edition-without-term',
    bug: 'all leaders that are behind have the same generation',
    scenario: 'copy-from-two-late-leaders',
    inject: () => changeGeneration(({ id }) => Math.max(id, -1))
  },
  {
    name: 'edition-always-of-term',
    bug: 'every leader has a generation of its own, so each election restarts a copy',
    scenario: 'copy-across-elections',
    inject: () => changeGeneration((_generation, term) => -term)
  },
  {
    name: 'purge-while-behind',
    bug: 'a leader that is behind purges tombstones, although a copy relies on its generation',
    scenario: 'leader-catches-up',
    inject: () =>
      overrideWithin(
        CompactionBounds.prototype,
        'purgeBelow',
        () =>
          overrideGetter(LogCompaction.prototype, 'cleaned', truth =>
            function (this: LogCompaction) {
              return { ...truth.call(this), cleanEnd: Infinity as Offset }
            })
      )
  },
  {
    name: 'purge-by-majority',
    bug: 'the leader raises purgeTo over what only a majority holds',
    scenario: 'away-while-compacted',
    inject: () => override(CompactionBounds.prototype, 'isHeldByAll', () => () => true)
  },
  {
    name: 'skip-straddling-gap',
    bug: 'a gap that begins before the end of a follower is skipped, and the next batches take its offsets',
    scenario: 'away-while-compacted',
    inject: () =>
      override(Replica.prototype, 'receive', truth =>
        function (this: Replica, message, out) {
          const isLoaded = message.kind === 'entries-loaded' && message.batches !== undefined
          return truth.call(
            this,
            isLoaded ? { ...message, batches: skipGap(message.batches!, message.offset) } : message,
            out
          )
        })
  }
]

function skipGap (batches: Uint8Array, offset: number): Uint8Array {
  if (batches.length === 0 || !isGap(batches, 0) || baseOffsetOf(batches, 0) >= offset) return batches
  if (batchBytesOf(batches, 0) === batches.length) return batches
  const rest = new Uint8Array(batches.subarray(batchBytesOf(batches, 0)))
  for (let at = 0, next = offset; at < rest.length; at += batchBytesOf(rest, at)) {
    stamp(rest, at, next, leaderEpochOf(rest, at))
    next = nextOffsetOf(rest, at)
  }
  return rest
}

const bounds: readonly Mutation[] = [
  {
    name: 'map-aborted',
    bug: 'aborted records supersede committed ones',
    scenario: 'compacted-transactions',
    inject: () => changeRequest(({ inputs }) => ({ inputs: inputs.map(input => ({ ...input, hasAborted: false })) }))
  },
  {
    name: 'compact-open-transactions',
    bug: 'compaction goes past the last stable offset',
    scenario: 'compacted-transactions',
    inject: () =>
      undoAll(
        override(CompactionBounds.prototype, 'limit', () => () => Number.MAX_SAFE_INTEGER),
        overrideWithin(
          CompactionBounds.prototype,
          'nextCleanTo',
          () => override(Transactions.prototype, 'lastStableOffset', () => end => end)
        )
      )
  },
  {
    name: 'purge-above-snapshot',
    bug: 'a marker is purged while an older snapshot has its transaction open',
    model: 'log',
    inject: () => changeRequest(({ purgeBelow }) => ({ markersBelow: purgeBelow }))
  },
  {
    name: 'purge-with-value',
    bug: 'one round removes both a value and its tombstone',
    scenario: 'slow-table-reader',
    inject: () => changeRequest(({ to }) => ({ purgeBelow: to }))
  },
  {
    name: 'count-hidden-as-dirty',
    bug: 'a segment without records counts as dirty, so each compaction entry causes another',
    scenario: 'slow-table-reader',
    inject: () =>
      overrideWithin(
        CompactionBounds.prototype,
        'nextCleanTo',
        () =>
          overrideGetter(ReadableLog.prototype, 'readableSegments', truth =>
            function (this: ReadableLog) {
              return truth.call(this).map(segment =>
                Object.create(segment, { maxTimestamp: { value: Math.max(0, segment.maxTimestamp ?? 0) } })
              )
            })
      )
  }
]

const rounds: readonly Mutation[] = [
  {
    name: 'gap-across-terms',
    bug: 'one gap replaces batches of several terms',
    model: 'log',
    inject: () => {
      const before = new WeakMap<SegmentCopy, { readonly end: number, readonly term: number }>()
      return override(SegmentCopy.prototype, 'remove', truth =>
        function (this: SegmentCopy, batch, forgottenMax) {
          const last = before.get(this)
          const base = baseOffsetOf(batch, 0)
          if (last?.end === base) stamp(batch, 0, base, last.term)
          before.set(this, { end: nextOffsetOf(batch, 0), term: leaderEpochOf(batch, 0) })
          truth.call(this, batch, forgottenMax)
        })
    }
  },
  {
    name: 'move-last-record',
    bug: 'a thinned batch is framed as deduplication does it, which moves its last record to its last offset',
    scenario: 'compacted-transactions',
    inject: () =>
      override(KeyedRecords.prototype, 'thinned', truth =>
        function (this: KeyedRecords) {
          const batch = truth.call(this)
          const payload = batch.subarray(batchHeaderBytes)
          const parts = new RecordParts()
          const kept: number[] = []
          for (let at = 0; at < payload.length; at = parts.end) {
            parts.read(payload, at)
            kept.push(at, parts.end)
          }
          return frameKept(batch, payload, kept, maxTimestampOf(batch, 0))
        })
  },
  {
    name: 'keep-transaction-flag',
    bug: 'a committed batch stays transactional, and its marker is purged all the same',
    scenario: 'compacted-transactions',
    inject: () =>
      override(BatchFilter.prototype, 'pass', truth =>
        function (this: BatchFilter, batch, isAborted, copy) {
          const wasTransactional = isTransactional(batch, 0)
          const restore = override(SegmentCopy.prototype, 'keep', keep => rest => {
            if (wasTransactional && !isControl(rest, 0)) {
              rest[22]! |= 0x10
              // This renews the checksum.
              setMaxTimestamp(rest, 0, maxTimestampOf(rest, 0))
            }
            keep.call(copy, rest)
          })
          const isSame = truth.call(this, batch, isAborted, copy)
          restore()
          return isSame
        })
  },
  {
    name: 'drop-last-batches',
    bug: 'the last batches of a remembered producer are removed like any other',
    scenario: 'join-after-visitors',
    inject: () => changeRequest(({ producers }) => ({ producers: new Map(producers.keys().map(id => [id, []])) }))
  },
  {
    name: 'gap-without-producer',
    bug: 'a gap does not name the forgotten producers that wrote in it',
    scenario: 'join-after-visitors',
    inject: () =>
      override(SegmentCopy.prototype, 'remove', truth =>
        function (this: SegmentCopy, batch) {
          truth.call(this, batch, -1)
        })
  },
  {
    name: 'round-without-checkpoint',
    bug: 'a round syncs the log but not the checkpoint, which may then point into a file that has shrunk',
    model: 'log',
    inject: () =>
      override(LogFiles.prototype, 'syncAll', () =>
        async function (this: LogFiles) {
          await this.sync()
        })
  },
  {
    name: 'remove-inputs-early',
    bug: 'a swap removes its inputs before the rename of their copy is durable',
    seed: 116,
    model: 'log',
    inject: () => {
      const renamed = new WeakSet<FaultyDisk>()
      return undoAll(
        override(FaultyDisk.prototype, 'rename', truth =>
          function (this: FaultyDisk, from, to) {
            if (from.endsWith('.log.new')) renamed.add(this)
            return truth.call(this, from, to)
          }),
        override(FaultyDisk.prototype, 'syncFolder', truth =>
          async function (this: FaultyDisk, path) {
            if (!renamed.delete(this)) await truth.call(this, path)
          })
      )
    }
  }
]

export const compaction: readonly Mutation[] = [...generations, ...bounds, ...rounds]
