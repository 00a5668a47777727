/** Bugs in the offsets that clients see. */
import { ClientOffsets } from '../../../src/actors/partition/reading/client-offsets.ts'
import { CompactionBounds } from '../../../src/actors/partition/cleanup/compaction-bounds.ts'
import { Deletions } from '../../../src/actors/partition/cleanup/deletions.ts'
import { Reads } from '../../../src/actors/partition/reading/reads.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { HiddenRuns } from '../../../src/storage/log/hidden-runs.ts'
import { LogFiles } from '../../../src/storage/log/log-files.ts'
import { PassedBatches } from '../../../src/storage/log/reading/passed-batches.ts'
import { ReadableLog } from '../../../src/storage/log/readable-log.ts'
import { Visibility } from '../../../src/storage/log/visibility.ts'
import { fillerBatch } from '../../../src/protocol/record/hidden-batch.ts'
import { ReplicaState } from '../../../src/replication/replica/replica-state.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override, overrideGetter, overrideWithin } from './mutation.ts'

export const offsets: readonly Mutation[] = [
  {
    name: 'forget-runs-at-opening',
    bug: 'a log that is opened takes its hidden batches for visible ones',
    scenario: 'hidden-runs',
    inject: () => override(Visibility.prototype, 'load', truth =>
      async function (this: Visibility, recovered) {
        await truth.call(this, recovered)
        this.runs.truncate(recovered.logStartOffset)
      })
  },
  {
    name: 'reset-without-visible-start',
    bug: 'a leader sends no visible start with a log reset',
    scenario: 'emptied-log',
    inject: () => override(ReplicaState.prototype, 'snapshot', truth =>
      function (this: ReplicaState, below) {
        return truth.call(this, below)
      })
  },
  {
    name: 'compact-last-visible',
    bug: 'compaction removes the last visible batch',
    scenario: 'compacted-to-the-end',
    inject: () => {
      const ignoreLast = () => override(ReadableLog.prototype, 'visibleEnd', () => end => end + 1 as Offset)
      return undoAll(
        overrideWithin(CompactionBounds.prototype, 'nextCleanTo', ignoreLast),
        overrideWithin(CompactionBounds.prototype, 'wantedPurgeTo', ignoreLast)
      )
    }
  },
  {
    name: 'send-filler',
    bug: 'a filler moves a client past the batches that a read has left out',
    scenario: 'overlapping-aborts',
    inject: () => override(PassedBatches.prototype, 'abortMarker', () =>
      function (this: PassedBatches) {
        return fillerBatch(this.end - 1, this.end, this.term)
      })
  },
  {
    name: 'report-log-start',
    bug: 'after retention, clients are told the log start',
    scenario: 'emptied-log',
    inject: () => overrideGetter(ClientOffsets.prototype, 'reportedStart', () =>
      function (this: ClientOffsets) {
        return this.logStart
      })
  },
  {
    name: 'save-visible-start-late',
    bug: 'the visible start is saved only by the first checkpoint after the deletion',
    scenario: 'killed-after-retention',
    inject: () => override(LogFiles.prototype, 'state', truth =>
      function (this: LogFiles, newStart) {
        return truth.call(this, newStart, newStart)
      })
  },
  {
    name: 'keep-truncated-runs',
    bug: 'a hidden run survives a truncation, and hides the messages that take its offsets',
    scenario: 'replaced-hidden-run',
    inject: () => override(HiddenRuns.prototype, 'truncate', () => () => {})
  },
  {
    name: 'hide-aborted-from-all',
    bug: 'the aborted batches that one reader has passed are skipped for all readers',
    scenario: 'overlapping-aborts',
    inject: () => override(Reads.prototype, 'respondToFetch', truth =>
      function (this: Reads, fetch, ...rest) {
        truth.call(this, { ...fetch, passed: fetch.passed && { ...fetch.passed, hiddenFrom: fetch.offset } }, ...rest)
      })
  },
  {
    name: 'lower-epoch-ends',
    bug: 'OffsetForLeaderEpoch lowers the end of an epoch to its visible end',
    scenario: 'idle-elections',
    inject: () => overrideWithin(Reads.prototype, 'epochEnd', () => changeEpochEnds((log, end) => log.visibleEnd(end)))
  },
  {
    name: 'compare-raised-position',
    bug: 'a fetch is checked for divergence at the end of the hidden run that it skips',
    scenario: 'idle-elections',
    inject: () => override(Reads.prototype, 'respondToFetch', truth =>
      function (this: Reads, fetch, ...rest) {
        // Lowering the epoch's end by the skipped offsets gives the same comparison.
        const takeOut = changeEpochEnds((log, end) => end - (log.skipHidden(fetch.offset) - fetch.offset))
        truth.call(this, fetch, ...rest)
        takeOut()
      })
  },
  {
    name: 'drop-read-progress',
    bug: 'a partition ignores how far a read has come that found nothing',
    scenario: 'hidden-runs',
    inject: () => override(Reads.prototype, 'respondToFetch', truth =>
      function (this: Reads, fetch, ...rest) {
        // It plans no second read either, because repeating the first would stop virtual time.
        if (fetch.passed === undefined) return truth.call(this, fetch, ...rest)
        const takeOut = undoAll(
          override(ReadableLog.prototype, 'noteHidden', () => () => {}),
          override(ReadableLog.prototype, 'read', () => () => undefined)
        )
        truth.call(this, fetch, ...rest)
        takeOut()
      })
  },
  {
    name: 'withhold-abort-marker',
    bug: 'a reader of committed messages that passes only aborted batches gets nothing',
    scenario: 'overlapping-aborts',
    inject: () => override(PassedBatches.prototype, 'abortMarker', () => () => undefined)
  },
  {
    name: 'delete-to-high-watermark',
    bug: 'DeleteRecords does not lower its offset to the end of the last message',
    scenario: 'idle-elections',
    inject: () =>
      overrideWithin(
        Deletions.prototype,
        'request',
        () => override(ReadableLog.prototype, 'knownVisibleEnd', () => end => end)
      )
  }
]

function changeEpochEnds (change: (log: ReadableLog, end: number) => number): () => void {
  return override(ReadableLog.prototype, 'epochEndOffset', truth =>
    function (this: ReadableLog, term) {
      const end = truth.call(this, term)
      return end && { ...end, endOffset: change(this, end.endOffset) as Offset }
    })
}
