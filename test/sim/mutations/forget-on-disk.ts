/** What a cut of the log takes back in memory and leaves on the disk, for the next start to find. */
import type { Offset } from '../../../src/base/ids.ts'
import { LeaderEpochs } from '../../../src/storage/log/leader-epochs.ts'
import { StateSnapshots } from '../../../src/storage/log/recovery/state-snapshots.ts'
import { override, type Mutation } from './mutation.ts'

export const keepCutTerms: Mutation = {
  name: 'keep-cut-terms',
  bug: 'the list of terms on disk is not written anew when the log is cut',
  model: 'log',
  inject: () => override(LeaderEpochs.prototype, 'truncate', truth =>
    function (this: LeaderEpochs, end) {
      const { version } = this
      truth.call(this, end)
      this.version = version
    })
}

export const keepCutTermAtStart: Mutation = {
  name: 'keep-cut-term-at-start',
  bug:
    'a start keeps the term that began at the first offset it scans, though the log was cut there and has a batch of an older term now',
  model: 'log',
  inject: () => override(LeaderEpochs, 'decode', truth => bytes => {
    const epochs = truth.call(LeaderEpochs, bytes)
    epochs.truncate = end => {
      Reflect.deleteProperty(epochs, 'truncate')
      epochs.truncate(end + 1 as Offset)
    }
    return epochs
  })
}

export const keepCutProducers: Mutation = {
  name: 'keep-cut-producers',
  bug: "snapshots of the producers' sequences stay on disk when the log is cut below them",
  model: 'log',
  inject: () => override(StateSnapshots.prototype, 'truncate', () => async () => {})
}
