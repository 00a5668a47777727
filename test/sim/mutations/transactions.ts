/** Transactions come apart, or their ends go wrong. */
import { Group } from '../../../src/actors/coordinator/groups/group.ts'
import { StagedOffsets } from '../../../src/actors/coordinator/groups/staged-offsets.ts'
import { Endings } from '../../../src/actors/coordinator/transactions/endings.ts'
import { TransactionCoordinator } from '../../../src/actors/coordinator/transactions/transaction-coordinator.ts'
import { Joins } from '../../../src/actors/partition/transactions/joins.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { ProducerState } from '../../../src/actors/partition/writing/producer-state.ts'
import { Transactions } from '../../../src/actors/partition/transactions/transactions.ts'
import { AbortedRanges } from '../../../src/storage/log/aborted-ranges.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { decode, encode } from '../../../src/base/encoding/msgpack.ts'
import { isMarker } from '../../../src/protocol/record/transaction-marker.ts'
import { type Mutation, override } from './mutation.ts'
import { tellBeforeLog } from './tell-groups-early.ts'

export const repeatMarkers: Mutation = {
  name: 'repeat-markers',
  bug: 'a partition does not know by its number a marker that comes again',
  scenario: 'transactions-without-partition',
  inject: () => override(ProducerState.prototype, 'endedOf', () => () => undefined)
}

export const keepCutMarkers: Mutation = {
  name: 'keep-cut-markers',
  bug: 'a marker that was cut off still ends its transaction',
  model: 'transactions',
  inject: () => override(Transactions.prototype, 'truncate', () => () => {})
}

export const forgetEarlierAborted: Mutation = {
  name: 'forget-earlier-aborted',
  bug: 'a read that begins in the middle of an aborted transaction gives the rest of it',
  scenario: 'transactions-without-partition',
  inject: () => override(AbortedRanges.prototype, 'touching', truth =>
    function (this: AbortedRanges, start, end, max) {
      const response = truth.call(this, start, end, max)
      return { ...response, ranges: response.ranges.filter(({ first }) => first >= start) }
    })
}

export const forgetAbortedFiles: Mutation = {
  name: 'forget-aborted-files',
  bug: 'a snapshot does not say for which segments a file has what was aborted',
  model: 'aborted',
  inject: () => override(Transactions.prototype, 'snapshot', truth =>
    function (this: Transactions, isWhole) {
      const [settledEnd, transactions, aborted, filedEnd] = truth.call(this, isWhole)
      return [settledEnd, transactions, aborted, filedEnd, []]
    })
}

export const goOnWithoutMarkers: Mutation = {
  name: 'go-on-without-markers',
  bug: 'a partition whose log has lost the end of transactions does not begin anew',
  model: 'aborted',
  inject: () => override(PartitionState.prototype, 'truncate', truth =>
    function (this: PartitionState, end) {
      truth.call(this, end)
      this.isOutdated = false
    })
}

export const forgetMarkerNumbers: Mutation = {
  name: 'forget-marker-numbers',
  bug: 'a snapshot does not say which transactions of a producer have ended',
  scenario: 'transactions-without-partition',
  inject: () => override(ProducerState.prototype, 'snapshot', truth =>
    function (this: ProducerState, below) {
      const [forgotten, ...producers] = decode<[number, ...unknown[][]]>(truth.call(this, below))
      return encode([forgotten, ...producers.map(saved => saved.slice(0, 5))])
    })
}

export const followWithoutMarkers: Mutation = {
  name: 'follow-without-markers',
  bug: 'followers do not note the ends of transactions',
  scenario: 'transactions-without-partition',
  inject: () => override(PartitionState.prototype, 'apply', truth =>
    function (this: PartitionState, batch) {
      if (!isMarker(batch, 0)) truth.call(this, batch)
    })
}

export const tellIdentityEarly: Mutation = {
  name: 'tell-identity-early',
  bug: 'a producer is told its identity before that is in the log',
  scenario: 'transactions-without-coordinator',
  inject: () => tellBeforeLog('producer')
}

export const leaveTransactionsOpen: Mutation = {
  name: 'leave-transactions-open',
  bug: 'a new coordinator does not go on with the ends of its predecessor',
  scenario: 'transactions-without-coordinator',
  inject: () =>
    override(TransactionCoordinator.prototype, 'led', truth =>
      function (this: TransactionCoordinator, out, now) {
        const restore = override(Endings.prototype, 'begin', () => () => {})
        truth.call(this, out, now)
        restore()
      })
}

export const trustOldYes: Mutation = {
  name: 'trust-old-yes',
  bug: "a partition takes a coordinator's yes to a transaction that has ended meanwhile",
  model: 'joins',
  inject: () => override(Joins.prototype, 'onReply', truth =>
    function (this: Joins, reply, out, now) {
      const restore = override(ProducerState.prototype, 'endedOf', () => () => undefined)
      const isTaken = truth.call(this, reply, out, now)
      restore()
      return isTaken
    })
}

export const fetchPendingOffsets: Mutation = {
  name: 'fetch-pending-offsets',
  bug: 'whoever asks for the offsets of a group does not wait for a transaction that has newer ones',
  scenario: 'chain',
  inject: () => override(StagedOffsets.prototype, 'hasPartition', () => () => false)
}

export const takeOffsetsOfOthers: Mutation = {
  name: 'take-offsets-of-others',
  bug: 'a transaction commits offsets for partitions that another member has now',
  scenario: 'chain',
  inject: () => override(Group.prototype, 'checkCommit', truth =>
    function (this: Group, request, now, isPart) {
      return isPart === true ? ErrorCode.NONE : truth.call(this, request, now, isPart)
    })
}
