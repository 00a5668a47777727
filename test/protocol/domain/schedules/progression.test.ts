/** How schedules change after outages, and when they are set, paused or triggered. */
import t from 'tap'
import {
  afterPause,
  afterRun,
  afterSet,
  clockProblem,
  lossOfStep,
  planStep,
  planTrigger,
  type Progression,
  upcoming
} from '../../../../src/protocol/domain/schedules/progression.ts'
import { Timetable } from '../../../../src/protocol/domain/schedules/timetable.ts'
import { ruleOf, timingOfRule } from '../../../../src/protocol/domain/schedules/timing.ts'
import { type JobScheduleTiming, timingOf } from '../../../../src/client/schedule-timing.ts'

const startMs = Date.UTC(2027, 0, 1)
const at = (minutes: number): number => startMs + 60_000 * minutes
const tableOf = (timing: JobScheduleTiming): Timetable => new Timetable(timingOf(timing, 'jobs'))

/** A schedule with a worker. Times are minutes since it was set. */
class Subject {
  table: Timetable
  state: Progression
  readonly ran: number[] = []
  lostTicks = 0

  constructor (timing: JobScheduleTiming) {
    this.table = tableOf(timing)
    this.state = afterSet(this.table, startMs, undefined)
  }

  /** Takes all steps that are possible. A new run stays pending. */
  sweep (minutes: number, isRunning = false): void {
    const plan = planStep(this.table, this.state, { nowMs: at(minutes), isRunning, ableFromMs: startMs })
    if (plan === undefined) return
    const { tickMs } = plan
    this.lostTicks += lossOfStep(this.table.timing, this.state, plan)?.ticks ?? 0
    this.state = afterRun(plan, tickMs && this.ran.push((tickMs - startMs) / 60_000))
    this.sweep(minutes, isRunning || tickMs !== undefined)
  }
}

t.test('runs that outlast the window and the interval work off the backlog, and start no new one', async t => {
  for (const [missed, ran] of [['once', [8, 9, 10]], ['skip', [9, 10]]] as const) {
    const subject = new Subject({ every: '1m', window: '2m', missed, overlap: 'skip' })
    subject.sweep(10.5)
    for (const run of ran.keys()) {
      for (const minute of [11, 12, 13, 14, 15]) subject.sweep(minute + 5 * run, true)
      subject.sweep(15.5 + 5 * run)
    }
    t.same([subject.ran, subject.state.droppedTicks], [ran, 10 + 4 * ran.length])
  }
})

t.test('the newest tick runs after a second outage during the backlog of the first', async t => {
  const subject = new Subject({ cron: '* * * * *', overlap: 'skip' })
  for (const minutes of [10.5, 60.5, 60.6, 60.7]) subject.sweep(minutes)
  t.same([subject.ran, subject.state.droppedTicks], [[9, 59, 60], 57])
})

t.test('the ticks of an outage wait for a run that has outlasted it, and the late ones are dropped at once', async t => {
  for (const [missed, ran] of [['once', [1, 59, 60]], ['skip', [1, 60]]] as const) {
    const subject = new Subject({ cron: '* * * * *', missed, overlap: 'skip' })
    subject.sweep(1)
    for (const minutes of [30.5, 31, 60.5, 61]) subject.sweep(minutes, true)
    t.same([subject.ran, subject.state.droppedTicks], [[1], 60 - ran.length])
    for (const minutes of [61.1, 61.2, 61.3]) subject.sweep(minutes)
    t.same([subject.ran, subject.state.droppedTicks], [ran, 61 - ran.length])
  }
})

t.test('without workers, runs can wait within a window, and those that are dropped despite it are reported', async t => {
  const cases: Array<[JobScheduleTiming, ran: number[], lostTicks: number]> = [
    [{}, [1, 7, 8], 5],
    [{ overlap: 'skip' }, [1], 0],
    [{ window: '1h', overlap: 'skip' }, [1], 7],
    [{ window: '1h', overlap: 'wait' }, [1, 2, 3, 4, 5, 6, 7, 8], 0],
    [{ window: '3m', overlap: 'wait' }, [1, 5, 6, 7, 8], 3],
    [{ window: '3m', overlap: 'wait', missed: 'skip' }, [1, 6, 7, 8], 4]
  ]
  for (const [timing, ran, lostTicks] of cases) {
    const subject = new Subject({ cron: '* * * * *', ...timing })
    for (let minute = 1; minute <= 8; minute++) subject.sweep(minute, minute > 1)
    t.same([subject.ran, subject.lostTicks], [[1], lostTicks])
    for (let run = 0; run < 9; run++) subject.sweep(8.5)
    t.same([subject.ran, subject.lostTicks], [ran, lostTicks])
  }
})

t.test('a pause holds waiting runs back within the window, and those beyond it are reported', async t => {
  for (const [window, ran, lostTicks] of [['1h', [1, 2, 3, 4, 5, 6], 0], ['2m', [1, 4, 5, 6], 2]] as const) {
    const subject = new Subject({ cron: '* * * * *', overlap: 'wait', window })
    for (const minute of [1, 2, 3]) subject.sweep(minute, minute > 1)
    subject.state = afterPause(subject.table, subject.state, at(3.5), true)
    subject.sweep(5)
    t.same(subject.ran, [1])
    subject.state = afterPause(subject.table, subject.state, at(6.5), false)
    for (let run = 0; run < 9; run++) subject.sweep(6.5)
    t.same([subject.ran, subject.lostTicks], [ran, lostTicks])
  }
})

t.test('a pause drops runs unless the schedule has chosen to wait, also after it was stored', async t => {
  const cases: Array<[JobScheduleTiming, ran: number[]]> = [
    [{}, []],
    [{ window: '1h' }, []],
    [{ overlap: 'wait' }, [5]]
  ]
  for (const [timing, ran] of cases) {
    const subject = new Subject({ every: '5m', ...timing })
    subject.table = new Timetable(timingOfRule(ruleOf(subject.table.timing)))
    subject.state = afterPause(subject.table, subject.state, at(1), true)
    subject.state = afterPause(subject.table, subject.state, at(9), false)
    subject.sweep(9)
    t.same([subject.table.timing.overlap, subject.ran], ['wait', ran])
  }
})

t.test('a weekly schedule that was stored as due on another day waits for its weekday, and drops nothing', async t => {
  const subject = new Subject({ cron: '0 9 * * *' })
  subject.table = tableOf({ cron: '0 9 */1 * MON' })
  // The first of January is a Friday.
  const [friday, monday] = [9 * 60, (3 * 24 + 9) * 60]
  t.equal(upcoming(subject.table, subject.state, startMs).dueMs, at(monday))
  for (const minutes of [friday, monday]) subject.sweep(minutes)
  t.same([subject.ran, subject.state.droppedTicks], [[monday], 0])
})

t.test('a day field with a step of one restricts nothing, while ranges and other steps select days', async t => {
  const cases = {
    '0 9 */1 * MON': [4, 11],
    '0 0 9 1/1 * MON': [4, 11],
    '0 9 2 * */1': [2, 33],
    '0 9 2 * 1/1': [2, 33],
    '0 9 2 * 0/1': [2, 33],
    '0 9 ? * MON': [4, 11],
    '0 9 1/1 1/1 1/1': [1, 2],
    '0 9 1-31 * MON': [1, 2],
    '0 9 11/1 * MON': [4, 11],
    '0 9 */10 * MON': [1, 4]
  }
  for (const [cron, days] of Object.entries(cases)) {
    const { table, state: { position } } = new Subject({ cron })
    t.same([position, table.next(position)].map(({ dueMs }) => Math.ceil((dueMs - startMs) / 86_400_000)), days, cron)
  }
})

t.test('overdue ticks merge when the timing changes, count at a pause, and wait for a trigger', async t => {
  const changed = new Subject({ every: '1m' })
  for (const timing of [{ cron: '*/10 * * * * *' }, { every: '1h' }] as const) {
    const previous = { table: changed.table, before: changed.state }
    changed.state = afterSet(changed.table = tableOf(timing), at(3.5), previous)
  }
  changed.sweep(3.5, true)
  changed.sweep(30)
  t.same([changed.ran, changed.state.droppedTicks, changed.state.position.dueMs], [[3], 2, at(60)])

  const subject = new Subject({ every: '1m' })
  const { table, state } = subject
  t.match(afterPause(table, afterPause(table, state, at(2), true), at(9), false), {
    droppedTicks: 2,
    position: { dueMs: at(10) }
  })
  subject.state = afterRun(planTrigger(table, state, { nowMs: at(1), isRunning: false }), 7)
  t.equal(subject.state.lastTickMs, at(1) + 1, 'a trigger leaves the tick its idempotency key')
  for (const isRunning of [true, false]) subject.sweep(1.5, isRunning)
  t.same(subject.ran, [1])
})

t.test('a clock that is set back is reported, whether the schedule waits or restarts', async t => {
  const { position } = new Subject({ every: '1s' }).state
  t.equal(clockProblem(position, startMs - 1000), undefined)
  t.match(clockProblem(position, at(-1)), /waits until 2027-01-01T00:00:01/)
  t.match(clockProblem(position, at(-200)), /ticks may repeat/)
})

t.test('a clock is set back by days and returns: the schedule remembers its last run', async t => {
  const day = 24 * 60
  const subject = new Subject({ every: '1d', overlap: 'allow' })
  for (const minutes of [day, -10 * day, day + 1, 2 * day]) subject.sweep(minutes)
  t.same(subject.ran, [day, 2 * day])
  t.equal(subject.lostTicks, 0)
})
