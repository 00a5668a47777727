/** Bugs in the sharing of syncs through a journal. */
import { dirtyMarkerPath, dirtyMarkersOf } from '../../../src/storage/log/journal/journal-format.ts'
import { Journal } from '../../../src/storage/log/journal/journal.ts'
import { journalTuning } from '../../../src/storage/log/journal/thread-journals.ts'
import { LogFiles } from '../../../src/storage/log/log-files.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { DeferredWrite } from '../../../src/storage/log/writing/deferred-write.ts'
import { FaultyDisk, OpenFaultyFile } from '../../storage/disk/faulty-disk.ts'
import { filesOf } from '../models/journaled-log.ts'
import { type Mutation, override, overrideGetter, overrideWithin } from './mutation.ts'

const keepMarker = (): () => void => override(LogFiles.prototype, 'clearDirty', () => async () => {})

const bugs: ReadonlyArray<Omit<Mutation, 'model'>> = [
  {
    name: 'sync-own-bytes-only',
    bug: 'a synced write behind journaled groups counts as a sync of the whole segment',
    inject: () => overrideGetter(LogFiles.prototype, 'canWriteSynced', () => () => true)
  },
  {
    name: 'journal-is-relaxed',
    bug: 'a checkpoint behind journaled groups says that a power loss may have taken acknowledged writes',
    inject: () => override(LogFiles.prototype, 'state', truth =>
      function (this: LogFiles) {
        const state = truth.call(this)
        return { ...state, ordered: state.ordered && this.isSynced }
      })
  },
  {
    name: 'reuse-unsynced-file',
    bug: 'a journal reuses its oldest file before the logs in it are synced',
    inject: () => override(Journal.prototype, 'syncLogs', () => async () => {})
  },
  {
    name: 'sync-without-deferred',
    bug: 'a segment counts as synced although it lacks deferred groups',
    inject: () =>
      overrideWithin(LogFiles.prototype, 'sync', () => override(DeferredWrite.prototype, 'flush', () => () => {}))
  },
  {
    name: 'skip-replay',
    bug: 'a log that opens removes its dirty marker without a replay',
    inject: () => override(Log, 'open', truth => async (options, replay) => {
      const { disk, directory } = options
      for (const dirtyMarker of dirtyMarkersOf(await disk.list(directory))) {
        await disk.remove(dirtyMarkerPath(directory, dirtyMarker))
      }
      return await truth.call(Log, options, replay)
    })
  },
  {
    name: 'replay-without-growth',
    bug: 'replay reads a grown journal file only up to its initial size',
    inject: () => override(OpenFaultyFile.prototype, 'stat', truth =>
      async function (this: OpenFaultyFile) {
        const stat = await truth.call(this)
        return this.path.includes('/journal-') ? { ...stat, size: Math.min(stat.size, journalTuning.fileBytes) } : stat
      })
  },
  {
    name: 'delete-named-journal',
    bug: 'a journal is deleted although a log that has not opened yet has a dirty marker for it',
    inject: () => override(FaultyDisk.prototype, 'list', truth =>
      async function (this: FaultyDisk, path) {
        return path.endsWith('/topics') ? [] : await truth.call(this, path)
      })
  },
  {
    name: 'truncate-with-ticket',
    bug: 'a log keeps its dirty marker when it is truncated, so replay brings the removed batches back',
    inject: () => overrideWithin(LogFiles.prototype, 'truncate', keepMarker)
  },
  {
    name: 'roll-with-ticket',
    bug: 'a log keeps its dirty marker in the next segment',
    inject: () => overrideWithin(LogFiles.prototype, 'roll', keepMarker)
  },
  {
    name: 'return-ticket-unsynced',
    bug: 'a log removes its dirty marker without syncing its segment',
    inject: () =>
      overrideWithin(
        LogFiles.prototype,
        'clearDirty',
        () => overrideGetter(LogFiles.prototype, 'isSynced', () => () => true)
      )
  },
  {
    name: 'cut-journaled-groups',
    bug: 'after a failed sync, a log with a dirty marker is cut back to its synced offset',
    seed: 71,
    inject: () => override(Log.prototype, 'handle', truth =>
      function (this: Log, message, out) {
        const files = filesOf(this)
        const { dirtyMarker } = files
        if (!files.isSuspect) return truth.call(this, message, out)
        files.dirtyMarker = undefined
        files.written = files.synced
        const event = truth.call(this, message, out)
        files.dirtyMarker = dirtyMarker
        return event
      })
  },
  {
    name: 'trust-failed-record',
    bug: 'the groups of a record that was not written count as durable',
    inject: () =>
      override(
        Journal.prototype,
        'add',
        truth =>
          function (this: Journal, dirtyMarker, parts, bytes, position, endOffset, onRecorded) {
            return truth.call(this, dirtyMarker, parts, bytes, position, endOffset, () => onRecorded(true))
          }
      )
  },
  {
    name: 'continue-failed-journal',
    bug: 'a journal takes more records after a failure',
    seed: 84,
    inject: () => override(Journal.prototype, 'fail', () => () => {})
  }
]

export const journal: readonly Mutation[] = bugs.map(bug => ({ ...bug, model: 'journal' }))
