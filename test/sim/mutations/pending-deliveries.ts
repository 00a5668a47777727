/** Messages are delivered too early, twice, or though they were cancelled. */
import { BusySlots } from '../../../src/actors/partition/pending/busy-slots.ts'
import { Deliveries } from '../../../src/actors/partition/pending/deliveries.ts'
import { LogReplay } from '../../../src/actors/partition/pending/log-replay.ts'
import { Pending } from '../../../src/actors/partition/pending/pending.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { TimingWheel } from '../../../src/runtime/timing-wheel.ts'
import { override, overrideGetter, type Mutation } from './mutation.ts'

export const deliverBeforeReplay: Mutation = {
  name: 'deliver-before-fold',
  bug: 'a new leader delivers messages before it has taken in all of its log',
  scenario: 'slow-replay',
  inject: () => {
    // While it looks where its lead begins, the log seems to be empty.
    let isLooking = false
    const takeOut = [
      override(Pending.prototype, 'advance', truth =>
        function (this: Pending, out, now) {
          isLooking = true
          truth.call(this, out, now)
          isLooking = false
        }),
      override(LogReplay.prototype, 'advance', truth =>
        function (this: LogReplay, out) {
          isLooking = false
          truth.call(this, out)
        }),
      overrideGetter(Log.prototype, 'logEndOffset', truth =>
        function (this: Log) {
          return isLooking ? 0 as Offset : truth.call(this)
        })
    ]
    return () => {
      for (const one of takeOut) one()
    }
  }
}

export const deliverForOldLead: Mutation = {
  name: 'deliver-for-old-lead',
  bug: 'a delivery whose messages were read in an earlier lead goes on in the next one',
  scenario: 'slow-deliveries',
  inject: () => override(Deliveries.prototype, 'stop', () => () => {})
}

export const pickWithoutMark: Mutation = {
  name: 'pick-without-mark',
  bug: 'a message that is being delivered is busy from the append on, not from the moment at which it is picked',
  scenario: 'slow-deliveries',
  inject: () => {
    let picked: Array<() => void> | undefined
    const takeOut = [
      override(Deliveries.prototype, 'advance', truth =>
        function (this: Deliveries, store, out) {
          picked = []
          truth.call(this, store, out)
          const marks = picked
          picked = undefined
          if (marks.length > 0) waiting.set(this, [...waiting.get(this) ?? [], ...marks])
        }),
      override(Deliveries.prototype, 'bodiesRead', truth =>
        function (this: Deliveries, message, store, dateMs, out) {
          for (const mark of waiting.get(this) ?? []) mark()
          waiting.delete(this)
          truth.call(this, message, store, dateMs, out)
        }),
      override(BusySlots.prototype, 'add', truth =>
        function (this: BusySlots, slot) {
          if (picked === undefined) truth.call(this, slot)
          else {
            picked.push(() => {
              if (!this.has(slot)) truth.call(this, slot)
            })
          }
        })
    ]
    return () => {
      for (const one of takeOut) one()
    }
  }
}

const waiting = new WeakMap<Deliveries, Array<() => void>>()
const tickMs = 10

export const deliverByTicks: Mutation = {
  name: 'deliver-by-ticks',
  bug: 'whether a message is due is looked at in ticks of 10 ms',
  scenario: 'deliveries',
  inject: () => {
    const takeOut = [
      override(TimingWheel.prototype, 'insert', truth =>
        function (this: TimingWheel, owner, slot, due) {
          return truth.call(this, owner, slot, due - due % tickMs)
        }),
      override(Deliveries.prototype, 'due', truth =>
        function (this: Deliveries, slots, nowMs, store) {
          truth.call(this, slots, nowMs + tickMs, store)
        })
    ]
    return () => {
      for (const one of takeOut) one()
    }
  }
}
