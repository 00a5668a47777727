/** What was written is taken for synced. */
import { HardStateStore } from '../../../src/disk/hard-state-store.ts'
import { LogFiles } from '../../../src/log/log-files.ts'
import { Log } from '../../../src/log/log.ts'
import { override, type Mutation } from './mutation.ts'

export const trustUnsynced: Mutation = {
  name: 'trust-unsynced',
  bug: 'after a loss of power a log is trusted as far as it was written, not as far as it was synced',
  model: 'log',
  inject: () =>
    override(
      Log,
      'open',
      truth => (options, replay) => truth.call(Log, { ...options, bootId: 'the only boot' }, replay)
    )
}

export const keepFailedFile: Mutation = {
  name: 'keep-failed-file',
  bug: 'a log goes on in the file whose sync has failed',
  model: 'log',
  inject: () => override(LogFiles.prototype, 'repair', () => LogFiles.prototype.clear)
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
