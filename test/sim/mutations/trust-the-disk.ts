/** What was written is taken for synced. */
import { HardStateStore } from '../../../src/storage/disk/hard-state-store.ts'
import { LogFiles } from '../../../src/storage/log/log-files.ts'
import { SegmentSyncs } from '../../../src/storage/log/segments/segment-syncs.ts'
import { override, type Mutation } from './mutation.ts'

export const trustUnsynced: Mutation = {
  name: 'trust-unsynced',
  bug: 'after a loss of power a log is trusted as far as it was written, not as far as it was synced',
  model: 'log',
  seed: 23,
  inject: () => override(LogFiles.prototype, 'state', truth =>
    function (this: LogFiles, ...starts) {
      return { ...truth.apply(this, starts), durable: this.written }
    })
}

export const keepFailedFile: Mutation = {
  name: 'keep-failed-file',
  bug: 'recovery writes into the file whose sync has failed, instead of replacing it',
  model: 'log',
  inject: () => override(SegmentSyncs.prototype, 'replaceSuspects', () => async () => undefined)
}

export const loseVoteInRewrite: Mutation = {
  name: 'lose-vote-in-rewrite',
  bug: 'the file of votes is written anew, and the folder that names it is not synced: the old file may come back',
  model: 'votes',
  inject: () => override(HardStateStore, 'open', truth => async (disk, folder) => {
    let isOpen = false
    const store = await truth.call(
      HardStateStore,
      new Proxy(disk, {
        get: (disk, name) => {
          if (name === 'syncFolder' && isOpen) return async () => {}
          const value: unknown = Reflect.get(disk, name)
          return typeof value === 'function' ? value.bind(disk) : value
        }
      }),
      folder
    )
    isOpen = true
    return store
  })
}
