/** Planted bugs in what keeps the keys of a share group moving and in order: parking, fairness, locks and draining. */
import { ParkedKeys } from '../../../src/actors/partition/share/parking/parked-keys.ts'
import { Parking } from '../../../src/actors/partition/share/parking/parking.ts'
import { LockDurations } from '../../../src/actors/partition/share/lock-durations.ts'
import { Locks } from '../../../src/actors/partition/share/locks.ts'
import { type RecordState, unbarred } from '../../../src/actors/partition/share/record-state.ts'
import { ShareState } from '../../../src/actors/partition/share/share-state.ts'
import { StateStore } from '../../../src/actors/partition/share/state-store.ts'
import { RoundRobinQueue } from '../../../src/actors/partition/share/turns/round-robin-queue.ts'
import { Turns } from '../../../src/actors/partition/share/turns/turns.ts'
import { Window } from '../../../src/actors/partition/share/window.ts'
import { Drain } from '../../../src/replication/replica/drain.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override, overrideGetter, overrideWithin } from './mutation.ts'

const dropRanges = (): () => void => override(ParkedKeys.prototype, 'add', () => () => {})

const ofParking: readonly Mutation[] = [
  {
    name: 'never-park',
    bug: 'the backlog of a failing key fills the window',
    scenario: 'parked-keys',
    inject: () => override(Parking.prototype, 'makeRoom', () =>
      function (this: Parking) {
        this.retryAt = Infinity
      })
  },
  {
    name: 'forget-parked-keys',
    bug: 'a new leader takes parked records as finished',
    scenario: 'parked-keys',
    inject: () => overrideWithin(StateStore.prototype, 'takeWindow', dropRanges)
  },
  {
    name: 'leave-range-unsaved',
    bug: 'a save of changes omits that a parked range has grown',
    scenario: 'growing-parked-range',
    inject: () => override(ParkedKeys.prototype, 'append', append =>
      function (this: ParkedKeys, hash, offset) {
        const isParked = append.call(this, hash, offset)
        if (isParked) this.get(hash)!.isChanged = false
        return isParked
      })
  },
  {
    name: 'overtake-parked-records',
    bug: 'the first scan gives slots to a parked key',
    scenario: 'parked-keys',
    inject: () => override(ParkedKeys.prototype, 'append', () => () => false)
  },
  {
    name: 'start-beyond-parked',
    bug: 'the start offset passes the records of a parked key that has no slots',
    scenario: 'slow-refills',
    inject: () => overrideGetter(Window.prototype, 'start', () =>
      function (this: Window) {
        return this.slotStart
      })
  },
  {
    name: 'omit-parked-from-lag',
    bug: 'the lag counts parked records as finished',
    scenario: 'parked-keys',
    inject: () => overrideGetter(Window.prototype, 'finishedCount', finishedCount =>
      function (this: Window) {
        return finishedCount.call(this) + this.parkedCount
      })
  },
  {
    name: 'drop-whole-range',
    bug: 'a parked range is dropped when only its beginning is deleted',
    scenario: 'parked-keys-deleted',
    inject: () => override(ParkedKeys.prototype, 'dropBelow', dropBelow =>
      function (this: ParkedKeys) {
        return dropBelow.call(this, Infinity)
      })
  },
  {
    name: 'call-parked-finished',
    bug: 'a skip of a parked record says that it is finished',
    scenario: 'skipped-records',
    inject: () => override(ParkedKeys.prototype, 'mayHold', () => () => false)
  },
  {
    name: 'restore-without-parked',
    bug: 'a restore takes parked records as finished',
    scenario: 'restored-parked-key',
    inject: () => {
      const { add } = ParkedKeys.prototype
      const keepRanges = (): () => void => override(ParkedKeys.prototype, 'add', () => add)
      return undoAll(dropRanges(), overrideWithin(ShareState.prototype, 'advance', keepRanges))
    }
  }
]

const ofFairness: readonly Mutation[] = [
  {
    name: 'prefer-lowest-offsets',
    bug: 'retries always come before first attempts, because their offsets are lower',
    scenario: 'slow-failures',
    inject: () => override(Turns.prototype, 'choose', () => () => undefined)
  },
  {
    name: 'keep-retries-turn',
    bug: 'the turn never passes from retries to first attempts',
    scenario: 'slow-failures',
    inject: () => override(Turns.prototype, 'take', take =>
      function (this: Turns, choice, ...rest) {
        take.call(this, { ...choice, isContested: false }, ...rest)
      })
  },
  {
    name: 'retry-by-offset',
    bug: 'a key that has failed once waits behind the retries of broken keys',
    scenario: 'slow-failures',
    inject: () => override(RoundRobinQueue.prototype, 'slots', slots =>
      function (this: RoundRobinQueue) {
        this.clear()
        return slots.call(this)
      })
  }
]

/** Changes the state that a record gets when its lock expires. */
const changeExpired = (change: (state: RecordState) => RecordState): () => void =>
  override(Window.prototype, 'set', set =>
    function (this: Window, slot, state) {
      set.call(this, slot, state.expired === null ? state : change(state))
    })

const ofLocks: readonly Mutation[] = [
  {
    name: 'redeliver-to-late-holder',
    bug: 'a member gets a record again before it has acknowledged the expired lock',
    scenario: 'late-acceptance',
    inject: () => changeExpired(unbarred)
  },
  {
    name: 'refuse-late-acceptance',
    bug: 'an acceptance is refused although no other member has had the record',
    scenario: 'late-acceptance',
    inject: () => changeExpired(state => ({ ...state, expired: { ...state.expired!, deliveryCount: 0 } }))
  },
  {
    name: 'forget-late-holder',
    bug: 'a new leader does not know whose lock has expired',
    scenario: 'late-acceptance',
    inject: () => override(StateStore.prototype, 'inherit', inherit =>
      function (this: StateStore, state) {
        return inherit.call(this, state.expired === null ? state : { ...state, expired: null })
      })
  },
  {
    name: 'lock-for-one-poll',
    bug: 'a lock does not allow for the responses that its member has buffered',
    scenario: 'buffered-response',
    inject: () => override(LockDurations.prototype, 'countFor', () => () => 1)
  }
]

const ofDraining: readonly Mutation[] = [
  {
    name: 'hand-over-undrained',
    bug: 'a planned change of leader does not wait for acknowledgements',
    scenario: 'busy-handover',
    inject: () => overrideGetter(ShareState.prototype, 'awaitsAcknowledgements', () => () => false)
  },
  {
    name: 'grant-while-draining',
    bug: 'a leader keeps locking records while it waits for acknowledgements',
    scenario: 'busy-handover',
    inject: () => overrideGetter(Locks.prototype, 'freeCount', freeCount =>
      function (this: Locks) {
        this.isDraining = false
        return freeCount.call(this)
      })
  },
  {
    name: 'drain-for-ever',
    bug: 'a replica that has drained grants nothing when it leads again',
    scenario: 'busy-handover',
    inject: () => override(Drain.prototype, 'maybeEnd', () => () => false)
  }
]

export const keyOrder: readonly Mutation[] = [...ofParking, ...ofFairness, ...ofLocks, ...ofDraining]
