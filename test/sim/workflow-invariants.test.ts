/** The invariants of schedules, conditions and flows accept a right history, and name what is wrong with another. */
import t from 'tap'
import { StoredOutcome } from '../../src/actors/partition/jobs/job-slots.ts'
import { ruleOf } from '../../src/protocol/domain/schedules/timing.ts'
import { Changed, EntryWriter, type JobColumns } from '../../src/storage/pending/entries.ts'
import { SlotState } from '../../src/storage/pending/slots.ts'
import { entryOf } from './entries.ts'
import { GroupView } from './group-view.ts'
import type { Invariant, Promises, Violate } from './invariant.ts'
import { AttemptsBounded } from './invariants/attempts-bounded.ts'
import { CancelledAtOnce } from './invariants/cancelled-at-once.ts'
import { ChildrenFirst } from './invariants/children-first.ts'
import { NewestPutRuns } from './invariants/newest-put-runs.ts'
import { undoneIn } from './invariants/nothing-stuck.ts'
import { OneRunPerTick } from './invariants/one-run-per-tick.ts'
import { ResultStands } from './invariants/result-stands.ts'
import { ConditionsInOrder } from './invariants/conditions-in-order.ts'
import { WithinLimits } from './invariants/within-limits.ts'
import { PlainSlots } from './pending-view.ts'
import { plainPromises } from './plain-promises.ts'
import { resultOf } from './workflow-observations.ts'
import { fixedDeadline } from '../../src/storage/pending/deadlines.ts'

type Write = (entries: EntryWriter) => void

const dateMs = 10_000
const job = {
  due: 0,
  state: SlotState.job,
  priority: 0,
  attempts: 0,
  token: 0,
  idempotencyKey: '',
  ttrMs: 1,
  tube: 'a'
}
const put = (id: number, columns: Partial<JobColumns> = {}): Write => entries =>
  entries.putJob(id, { ...job, ...columns, due: fixedDeadline(columns.due ?? 0) }, 0)
const move = (id: number, state: number, token: number): Write => entries =>
  entries.change(id, Changed.state | Changed.token | Changed.attempts, { state, token, attempts: 1 })
const reserve = (id: number): Write => move(id, SlotState.reserved, 7)
const complete = (id: number): Write =>
  put(id, { state: SlotState.done, due: 2 * dateMs, token: 7, optional: { outcome: StoredOutcome.completed } })

/** Commits each list of entries as one step. */
function play<I extends Invariant> (Kind: new(violate: Violate, promises: Promises) => I, ...steps: Write[][]) {
  const found: string[] = []
  const invariant = new Kind((_name, message) => found.push(message), plainPromises)
  const group = new GroupView('g')
  for (const [offset, writes] of steps.entries()) {
    const entries = new EntryWriter(true)
    for (const write of writes) write(entries)
    const batch = entries.frame(0, { type: entries.type, offsets: 1, timestampMs: dateMs })
    group.committed.push(entryOf(batch, 0, offset, 1, true))
  }
  const plain = new PlainSlots()
  plain.onStep = step => invariant.stepped?.(group, { ...step, appendedMs: 0, electedMs: 0 })
  plain.follow(group)
  return { invariant, group, found, slots: plain.slots }
}

t.test('ConditionsInOrder', async t => {
  const { invariant, group, found } = play(ConditionsInOrder)
  const batch = { producerId: 1, producerEpoch: 0, baseSequence: 0, messages: [] }
  invariant.conditionalsSent(batch)
  invariant.workflowsEnded({ messages: group, undone: undefined })
  t.same(found, [])
  invariant.conditionalsSent({ ...batch, baseOffset: 5 })
  invariant.workflowsEnded({ messages: group, undone: undefined })
  t.same(found, ['g: batch 1/0/0 was acknowledged at 5, and is not in the log'])
})

t.test('OneRunPerTick', async t => {
  const ticks = { cron: '', timeZone: '', everyMs: 1000, offsetMs: 0 }
  const rule = ruleOf({ ...ticks, windowMs: 60_000, missed: 'once', overlap: 'allow' })
  const set = put(100, { state: SlotState.schedule, due: 9000, optional: { name: 's', rule } })
  const run = put(1, { idempotencyKey: 's@9000' })
  const advance = (droppedTicks: number): Write => entries =>
    entries.change(100, Changed.due, { due: fixedDeadline(10_000), optional: { droppedTicks } })
  t.same(play(OneRunPerTick, [set], [run, advance(0)]).found, [])
  t.same(play(OneRunPerTick, [set], [run]).found, ['g: at offset 1, schedule s runs 9000 without moving on'])
  t.same(play(OneRunPerTick, [set], [advance(1)]).found, ['g: at offset 1, schedule s drops 9000'])
})

const flow = [put(1, { optional: { parent: 2 } }), put(2)]

t.test('ChildrenFirst', async t => {
  const completeChild = put(1, { state: SlotState.done, optional: { parent: 2, outcome: StoredOutcome.completed } })
  t.same(play(ChildrenFirst, flow, [completeChild], [reserve(2)]).found, [])
  t.same(play(ChildrenFirst, flow, [reserve(2)]).found, [
    'g: at offset 1, job 2 is reserved before its child 1 has completed'
  ])
})

t.test('CancelledAtOnce', async t => {
  const receipt = put(100, { state: SlotState.receipt, idempotencyKey: 'cancel-job a 1' })
  const end = (id: number): Write => entries => entries.finish(id, 0, 0)
  t.same(play(CancelledAtOnce, flow, [receipt, end(1), end(2)]).found, [])
  t.same(play(CancelledAtOnce, flow, [receipt, end(1)]).found, ['job 1 is cancelled without its relatives'])
})

t.test('NewestPutRuns', async t => {
  const puts = (...traces: string[]): Write[] =>
    traces.map((trace, index) => put(index + 1, { optional: { trace, debounceId: 'd' } }))
  t.same(play(NewestPutRuns, puts('1', '2'), [reserve(2)]).found, [])
  t.same(play(NewestPutRuns, puts('1', '1')).found, ['job 2 of put 1 is stored a second time'])
  t.same(play(NewestPutRuns, puts('2', '1')).found, ['job 2 of put 1 is stored after a newer one'])
})

t.test('ResultStands', async t => {
  const steps = [[put(1)], [reserve(1)], [complete(1)]]
  const { invariant, found } = play(ResultStands, ...steps)
  for (const result of [resultOf(1, 7), 'other']) {
    invariant.jobStatusSeen({ id: 1, state: 'completed', result, sentMs: 1 })
  }
  invariant.jobStatusSeen({ id: 1, state: 'unknown', result: '', sentMs: 1 })
  t.same(found, [
    'job 1 is said to be completed with "other", where "result of 1 with token 7" is right',
    'job 1 is said to be unknown, and is still kept'
  ])
  const remove: Write = entries => entries.finish(1, 0, 0)
  t.same(play(ResultStands, ...steps, [remove]).found, ['g: the entry at 3 removes the result of job 1 10000 ms early'])
})

t.test('WithinLimits', async t => {
  const found = (optional: JobColumns['optional']): string[] =>
    play(WithinLimits, [put(100, { state: SlotState.limits, optional })], [put(1), put(2)], [reserve(1), reserve(2)])
      .found
  t.same(found({ concurrency: 2, rate: 2, perMs: 1000 }), [])
  t.same(found({ concurrency: 1 }), ['with job 2, tube a has 2 reserved jobs'])
  t.same(found({ rate: 1, perMs: 1000 }), ['with job 2, tube a hands out 2 jobs within 0 ms'])
  t.same(found({ keyRate: 1, keyPerMs: 1000, keyBurst: 2 }), [])
  t.match(found({ keyRate: 1, keyPerMs: 1000 }), ['hands out 2 jobs within 0 ms for key'])
})

t.test('AttemptsBounded', async t => {
  const limits = put(100, { state: SlotState.limits, optional: { attemptsMax: 1 } })
  const takenBack = (state: number): string[] =>
    play(AttemptsBounded, [limits, put(1)], [reserve(1)], [move(1, state, 0)]).found
  t.same(takenBack(SlotState.buried), [])
  t.match(takenBack(SlotState.job), [/job 1 is taken back and not buried, with a limit of 1/])
})

t.test('NothingStuck', async t => {
  const undone = (...steps: Write[][]): string | undefined =>
    undoneIn(play(ChildrenFirst, ...steps).slots, ['a'], dateMs)
  t.match(undone(flow), /slot 1 is overdue/)
  t.equal(undone(flow, [move(1, SlotState.buried, 0)]), undefined, 'a failed flow waits for an operator')
  const behind = put(100, {
    state: SlotState.schedule,
    due: 5000,
    optional: { rule: 'r', backlogMs: 6000, lastRun: 1 }
  })
  t.equal(undone([behind, put(1, { due: 2 * dateMs })]), undefined, 'a backlog waits for a delayed run')
  t.match(undone([behind]), /slot 100 is overdue/, 'but not for one that has ended')
})
