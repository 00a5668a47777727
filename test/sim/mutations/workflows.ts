/** Bugs in conditions, schedules, flows, results and limits. */
import { Cancellations } from '../../../src/actors/partition/jobs/flows/cancellations.ts'
import { Claims } from '../../../src/actors/partition/jobs/queue/claims.ts'
import { Debounces } from '../../../src/actors/partition/jobs/limits/debounces.ts'
import { Flows } from '../../../src/actors/partition/jobs/flows/flows.ts'
import { JobChanges } from '../../../src/actors/partition/jobs/queue/job-changes.ts'
import { JobEntries } from '../../../src/actors/partition/jobs/queue/job-entries.ts'
import { JobResponses } from '../../../src/actors/partition/jobs/job-responses.ts'
import { Keys } from '../../../src/actors/partition/jobs/limits/keys.ts'
import { Limiter } from '../../../src/actors/partition/jobs/limits/limiter.ts'
import type { FinishJob } from '../../../src/actors/partition/jobs/messages.ts'
import { Placement } from '../../../src/actors/partition/jobs/queue/placement.ts'
import { Receipts } from '../../../src/actors/partition/jobs/queue/receipts.ts'
import { Results } from '../../../src/actors/partition/jobs/flows/results.ts'
import { Tubes } from '../../../src/actors/partition/jobs/queue/tubes.ts'
import { ConditionQueues } from '../../../src/actors/partition/pending/condition-queues.ts'
import { WaitingConditions } from '../../../src/actors/partition/pending/waiting-conditions.ts'
import { Timetable } from '../../../src/protocol/domain/schedules/timetable.ts'
import { EntryCursor, EntryWriter } from '../../../src/storage/pending/entries.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { hiddenValueAt } from '../../../src/protocol/record/hidden-batch.ts'
import { undoAll } from '../undo.ts'
import { type Mutation, override, overrideWithin } from './mutation.ts'

const nothing = (): void => {}

function ignoreOpenConditions (): () => void {
  let lastKey = ''
  return undoAll(
    override(ConditionQueues.prototype, 'of', truth =>
      function (this: ConditionQueues, key) {
        lastKey = key
        return truth.call(this, key)
      }),
    override(WaitingConditions.prototype, 'blocks', truth =>
      function (this: WaitingConditions, slot) {
        return truth.call(this, slot) && !this.awaitsTransaction(lastKey)
      })
  )
}

/** A new condition goes before those that wait for a transaction. */
function overtakeOpenConditions (): () => void {
  let isOvertaking = false
  return undoAll(
    override(WaitingConditions.prototype, 'add', truth =>
      function (this: WaitingConditions, id, condition) {
        isOvertaking = this.awaitsTransaction(condition.target)
        truth.call(this, id, condition)
      }),
    override(ConditionQueues.prototype, 'add', truth =>
      function (this: ConditionQueues, id, condition) {
        truth.call(this, id, condition)
        const { actions } = this.of(condition.target)!
        for (const [earlier, action] of isOvertaking ? [...actions].slice(0, -1) : []) {
          actions.delete(earlier)
          actions.set(earlier, action)
        }
      })
  )
}

/** The conditions end in one batch, and their targets change in the next. */
function splitSteps (): () => void {
  return override(
    WaitingConditions.prototype,
    'appendStep',
    truth =>
      function (this: WaitingConditions, entries, timestampMs, out) {
        const { type } = entries
        const batch = entries.frame(0, { type, offsets: 1, timestampMs })
        const [conditions, targets, cursor] = [new EntryWriter(), new EntryWriter(), new EntryCursor()]
        cursor.open(type, batch, hiddenValueAt(batch, 0), 0)
        while (cursor.next()) {
          if (cursor.type === ControlType.change) targets.change(cursor.id, cursor.which, cursor)
          else (cursor.outcome === 0 ? conditions : targets).finish(cursor.id, cursor.outcome, cursor.token)
        }
        for (const part of [conditions, targets]) if (part.count > 0) truth.call(this, part, timestampMs, out)
      }
  )
}

function refundTwice (): () => void {
  const refunds = new Map<string, () => void>()
  let moving = ''
  return undoAll(
    override(JobChanges.prototype, 'move', truth =>
      function (this: JobChanges, slot, request, committed) {
        moving = request.postpone === true ? `${request.id}/${request.token}` : ''
        truth.call(this, slot, request, committed)
        moving = ''
      }),
    override(JobEntries.prototype, 'change', truth =>
      function (this: JobEntries, slot, columns, taken) {
        refunds.set(moving, () => truth.call(this, slot, { attempts: columns.attempts! - 1 }, nothing))
        truth.call(this, slot, columns, taken)
      }),
    override(JobResponses.prototype, 'done', truth =>
      function (this: JobResponses, request, isDone, out, isRepeated) {
        if (isRepeated === true) refunds.get(`${(request as FinishJob).id}/${(request as FinishJob).token}`)?.()
        truth.call(this, request, isDone, out, isRepeated)
      })
  )
}

export const workflows: readonly Mutation[] = [
  {
    name: 'deliver-without-recheck',
    bug: 'a message is delivered although a cancel was appended while its body was read',
    scenario: 'condition-races',
    seed: 1,
    inject: () => override(WaitingConditions.prototype, 'blocksAppend', () => () => false)
  },
  {
    name: 'ignore-open-conditions',
    bug: 'a condition holds its target back only once its transaction has committed',
    scenario: 'condition-races',
    seed: 1,
    inject: ignoreOpenConditions
  },
  {
    name: 'overtake-open-conditions',
    bug: 'conditions are resolved without waiting for an open transaction before them',
    scenario: 'condition-races',
    seed: 1,
    inject: overtakeOpenConditions
  },
  {
    name: 'split-step',
    bug: 'a condition ends in another batch than the one that changes its target',
    scenario: 'condition-races',
    seed: 1,
    inject: splitSteps
  },
  {
    name: 'recompute-due',
    bug: 'setting an unchanged schedule computes its next tick anew',
    scenario: 'disputed-zone',
    seed: 3,
    inject: () => override(Timetable.prototype, 'start', truth =>
      function (this: Timetable, nowMs) {
        return truth.call(this, nowMs)
      })
  },
  {
    name: 'ignore-stored-offset',
    bug: 'a leader with another zone table repeats the local times that have run',
    scenario: 'disputed-zone',
    seed: 3,
    inject: () => override(Timetable.prototype, 'zoneLagMs', () => () => 0)
  },
  {
    name: 'serve-before-counting',
    bug: 'a new leader offers parents to workers before it has counted their children',
    scenario: 'flow-failovers',
    seed: 1,
    inject: () =>
      overrideWithin(Placement.prototype, 'step', () => override(Flows.prototype, 'heldAs', () => () => undefined))
  },
  {
    name: 'evict-child-results',
    bug: 'the result of a child expires while its parent is unfinished',
    scenario: 'flow-failovers',
    seed: 1,
    inject: () =>
      overrideWithin(Results.prototype, 'place', () => override(Flows.prototype, 'isNeeded', () => () => false))
  },
  {
    name: 'kick-under-run',
    bug: 'under the policy `run`, a failed child stays buried, where a kick revives it',
    scenario: 'flow-failovers',
    seed: 1,
    inject: () => override(Flows.prototype, 'failsForGood', () => () => false)
  },
  {
    name: 'relocate-without-outcome',
    bug: 'relocation drops the column that says how a job has ended',
    scenario: 'flow-failovers',
    seed: 1,
    inject: () =>
      override(EntryWriter.prototype, 'relocated', truth =>
        function (this: EntryWriter, id, columns, bodyBytes) {
          truth.call(this, id, { ...columns, optional: { ...columns.optional, outcome: 0 } }, bodyBytes)
        })
  },
  {
    name: 'leave-picks-uncounted',
    bug: 'a job takes a slot of its tube only when its reservation is committed',
    scenario: 'flow-failovers',
    seed: 1,
    inject: () => override(Tubes.prototype, 'take', () =>
      function (this: Tubes, slot) {
        this.pick(slot)
      })
  },
  {
    name: 'refill-after-failover',
    bug: 'a new leader begins with a full token bucket',
    scenario: 'flow-failovers',
    seed: 4,
    inject: () => override(Limiter.prototype, 'drain', () => nothing)
  },
  {
    name: 'forgive-lost-workers',
    bug: 'a job whose worker falls silent returns however many attempts it has had',
    scenario: 'flow-failovers',
    seed: 1,
    inject: () => override(Tubes.prototype, 'isExhausted', () => () => false)
  },
  {
    name: 'refund-twice',
    bug: 'a repeated postponement refunds another attempt',
    scenario: 'flow-failovers',
    seed: 1,
    inject: refundTwice
  },
  {
    name: 'free-slots-silently',
    bug: 'the end of a reservation does not wake the claims that wait for its slot',
    scenario: 'full-tubes',
    seed: 3,
    inject: () => override(Claims.prototype, 'capacityFreed', () => nothing)
  },
  {
    name: 'refill-key-rates',
    bug: 'a new leader gives every key its whole allowance',
    scenario: 'key-limits',
    seed: 1,
    inject: () => override(Keys.prototype, 'drain', () => nothing)
  },
  {
    name: 'ignore-key-holds',
    bug: 'the leader acknowledges a hold without storing it',
    scenario: 'key-limits',
    seed: 1,
    inject: () => override(JobChanges.prototype, 'move', truth =>
      function (this: JobChanges, slot, request, ...rest) {
        return truth.call(this, slot, { ...request, holdKey: false }, ...rest)
      })
  },
  {
    name: 'write-no-receipts',
    bug: 'a call leaves no receipt, so its retry takes effect again',
    scenario: 'job-control',
    seed: 1,
    inject: () => override(Receipts.prototype, 'write', () => nothing)
  },
  {
    name: 'replace-by-arrival',
    bug: 'a late debounced put replaces a newer one',
    scenario: 'job-control',
    seed: 1,
    inject: () => override(Receipts.prototype, 'markNewest', () => () => true)
  },
  {
    name: 'run-successor-early',
    bug: 'a debounced job does not wait for the running job with its id',
    scenario: 'job-control',
    seed: 1,
    inject: () => override(Debounces.prototype, 'predecessorOf', () => () => -1)
  },
  {
    name: 'cancel-one-job',
    bug: 'a cancellation is acknowledged before it has reached the rest of its flow',
    scenario: 'job-control',
    seed: 1,
    inject: () => override(Flows.prototype, 'reachOf', () => slot => [slot])
  },
  {
    name: 'forget-cancellations',
    bug: 'a new leader does not continue the cancellation of a flow',
    scenario: 'cancel-and-kill',
    seed: 2,
    inject: () =>
      overrideWithin(Placement.prototype, 'step', () => override(Cancellations.prototype, 'placed', () => nothing))
  }
]
