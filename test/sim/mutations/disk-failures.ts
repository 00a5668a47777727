/** Bugs in the handling of a disk that fails for a while. */
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { SegmentSyncs } from '../../../src/storage/log/segments/segment-syncs.ts'
import { LogFiles } from '../../../src/storage/log/log-files.ts'
import { type Mutation, override } from './mutation.ts'

export const diskFailures: readonly Mutation[] = [
  {
    name: 'forget-failed-sync',
    bug: 'a log ignores a failed sync, because the page cache still shows its batches',
    scenario: 'write-errors-pass',
    inject: () => override(SegmentSyncs.prototype, 'sync', () => async file => {
      await new Promise(resolve => file.sync(resolve))
    })
  },
  {
    name: 'keep-failure-as-flag',
    bug: 'after a failed sync, no compaction round succeeds again',
    scenario: 'compaction-after-write-errors',
    inject: () => {
      let hasFailed = false
      const takeOuts = [
        override(SegmentSyncs.prototype, 'mark', truth =>
          function (this: SegmentSyncs, end) {
            hasFailed = true
            return truth.call(this, end)
          }),
        override(LogFiles.prototype, 'syncAll', truth =>
          function (this: LogFiles) {
            return hasFailed ? Promise.reject(new Error('a sync has failed')) : truth.call(this)
          })
      ]
      return () => takeOuts.forEach(takeOut => takeOut())
    }
  },
  {
    name: 'every-stop-is-clean',
    bug: 'a stop counts as clean although a log could not be synced',
    scenario: 'stop-on-failing-disk',
    inject: () => override(DataDirectory.prototype, 'close', truth =>
      function (this: DataDirectory) {
        return truth.call(this, true)
      })
  },
  {
    name: 'lose-silently',
    bug: 'recovery does not tell the replica that its log has lost entries without a reboot',
    scenario: 'failed-pages-vanish',
    inject: () =>
      override(
        Log,
        'open',
        truth => (options, replay) => truth.call(Log, { ...options, onLoss: async () => {} }, replay)
      )
  }
]
