import { Deletions } from '../../../src/actors/partition/deletions.ts'
import { LogStarts } from '../../../src/actors/partition/log-starts.ts'
import type { Offset } from '../../../src/base/domain/ids.ts'
import { override, type Mutation } from './mutation.ts'

export const keepCutDeletions: Mutation = {
  name: 'keep-cut-deletions',
  bug: 'a deletion whose records a failed sync took back deletes those that come in their place',
  model: 'deletions',
  inject: () => override(LogStarts.prototype, 'truncate', truth =>
    function (this: LogStarts, end: Offset) {
      const { committed } = this
      truth.call(this, end)
      this.committed = committed
    })
}

export const keepOwnDeletions: Mutation = {
  name: 'keep-own-deletions',
  bug: 'the same where a replica is alone, and nobody is told of its deletions',
  model: 'deletions',
  inject: () => override(Deletions.prototype, 'truncate', () => () => {})
}
