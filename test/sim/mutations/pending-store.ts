/** The stores of pending messages, or what else a replica knows of them, are not what its log says. */
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { EntryCursor } from '../../../src/storage/pending/entries.ts'
import { PendingSlots } from '../../../src/storage/pending/slots.ts'
import { PendingStore } from '../../../src/storage/pending/store.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { override, overrideGetter, type Mutation } from './mutation.ts'

export const ignoreRelocated: Mutation = {
  name: 'ignore-carried',
  bug: 'a message that was written again is passed over where its first place is not in the log any more',
  scenario: 'short-retention',
  inject: () => override(PendingSlots.prototype, 'set', truth =>
    function (this: PendingSlots, id, columns, place) {
      const isPassedOver = columns instanceof EntryCursor && columns.type === ControlType.relocated &&
        this.find(id) === -1
      return isPassedOver ? 0 : truth.call(this, id, columns, place)
    })
}

export const removeBodies: Mutation = {
  name: 'remove-bodies',
  bug: 'files with pending messages are removed when readers need them no more',
  scenario: 'deliveries',
  inject: () => overrideGetter(PartitionState.prototype, 'keptFrom', () => () => Infinity)
}

export const splitJoined: Mutation = {
  name: 'split-joined',
  bug: 'a store snapshot begins between a joined entry and the batch that it belongs to',
  scenario: 'deliveries',
  inject: () =>
    overrideGetter(PendingStore.prototype, 'settledEnd', () =>
      function (this: PendingStore) {
        return this.end
      })
}

export const forgetPutSequences: Mutation = {
  name: 'forget-put-sequences',
  bug: 'followers do not note the sequence of a batch in which all messages are delayed',
  scenario: 'deliveries',
  inject: () =>
    override(PartitionState.prototype, 'put', () =>
      function (this: PartitionState, _batch, offset) {
        this.pendingFrom ??= offset as Offset
      })
}
