import { ReadableLog } from '../../../src/storage/log/readable-log.ts'
import { override, type Mutation } from './mutation.ts'

export const showHiddenBatches: Mutation = {
  name: 'show-hidden-batches',
  bug: 'clients are given what only brokers read',
  scenario: 'crashing-leaders',
  inject: () =>
    override(ReadableLog.prototype, 'read', () =>
      function (this: ReadableLog, offset, maxBytes, endOffset) {
        return this.readStored(offset, maxBytes, endOffset)
      })
}
