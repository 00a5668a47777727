/** Which timings are valid, and which ticks they have. Zones are given as offsets, so tzdata cannot change a result. */
import t from 'tap'
import { isDue, type Position, Timetable } from '../../../../src/protocol/domain/schedules/timetable.ts'
import { ruleOf, timingOfRule, timingProblem } from '../../../../src/protocol/domain/schedules/timing.ts'
import { localTime, type Zone } from '../../../../src/base/timing/zones.ts'
import { type ScheduleTiming, timingOf } from '../../../../src/client/schedule-timing.ts'

const hourMs = 3_600_000
const at = (time: string): number => Date.parse(`2027-${time}Z`)
const shown = (ms: number | undefined): string => new Date(ms!).toISOString().slice(5, 16)
const tableOf = (timing: ScheduleTiming, zone?: Zone): Timetable =>
  new Timetable(timingOf(timing, 'messages'), () => zone)
const hours = (count: number): Zone => () => count * hourMs
const changing = (time: string, before: number, after: number): Zone => ms => (ms < at(time) ? before : after) * hourMs

function ticksOf (table: Timetable, from: string, count: number): string[] {
  const positions = [table.start(at(from))]
  while (positions.length < count) positions.push(table.next(positions.at(-1)!))
  return positions.map(({ dueMs }) => shown(dueMs))
}

t.test('timings as people write them', async t => {
  const problemOf = (timing: ScheduleTiming): string | undefined => timingProblem(timingOf(timing, 'messages'))
  for (
    const cron of [' 0\t9  * jan-Mar mon ', '@Daily', '*/5 * * * * *', '0/15 * * * *', '0 0 12 L * ?', '0 0 29 2 *']
  ) {
    t.equal(problemOf({ cron }), undefined, cron)
  }
  const invalid: ReadonlyArray<[ScheduleTiming, RegExp]> = [
    [{}, /needs a cron expression, or an interval/],
    [{ cron: '@daily', every: '1d' }, /not both/],
    [{ cron: '0 9 * *' }, /five fields .* not 4/],
    [{ cron: '0 9, 17 * * *' }, /without spaces/],
    [{ every: 5 }, /not 5 ms/],
    [{ cron: '0 0 9 * * * 2027' }, /not 7/],
    [{ cron: '0 12 * * ? *' }, /have no year/],
    [{ cron: '0 18 ? * 2-6 *' }, /the hour cannot be \?.*have no year/],
    [{ cron: '0 18 ? * MON-FRI 2027' }, /have no year/],
    [{ cron: '? 18 * * *' }, /the minute cannot be/],
    [{ cron: '09:30 * * * *' }, /30 9 \* \* \*/],
    [{ cron: '@every 5m' }, /use every/],
    [{ cron: '0 9 * * *|x' }, /illegal characters/],
    [{ cron: '0 0 31 4 *' }, /no next tick/],
    [{ cron: '@daily', timeZone: 'BST' }, /ambiguous/],
    [{ cron: '@daily', timeZone: '' }, /unknown/],
    [{ cron: '@daily', offset: '1h' }, /only an interval/],
    [{ cron: '* * 9 * * *', window: '1001s' }, /more than 1000 ticks/],
    [{ every: '1s', window: '1001s' }, /more than 1000 ticks/],
    [{ every: '999ms' }, /from 1s/],
    [{ every: '1h', offset: '1h' }, /shorter than the interval/],
    [{ every: '1d', timeZone: 'Asia/Tokyo' }, /no time zone/]
  ]
  for (const [timing, problem] of invalid) t.match(problemOf(timing), problem)
  t.equal(problemOf({ cron: '* * * * *', window: '1000m' }), undefined)
  t.equal(timingOf({ cron: '0 9 * March,may Monday-Wednesday' }, 'jobs').cron, '0 9 * MAR,MAY MON-WED')
  const timing = timingOf({ cron: '@hourly' }, 'jobs')
  t.match(timing, { cron: '0 * * * *', timeZone: 'UTC', windowMs: 60_000, missed: 'once', overlap: 'wait' })
  t.strictSame(timingOfRule(ruleOf(timing)), timing)
  t.equal(localTime(at('01-01T01:00'), -3.5 * hourMs), '2026-12-31 21:30:00-03:30')
})

t.test('a fixed time runs once when the clocks change, and a wildcard follows them', async t => {
  const [spring, autumn] = [changing('03-28T01:00', 1, 2), changing('10-31T01:00', 2, 1)]
  t.same(ticksOf(tableOf({ cron: '30 2 * * *' }, spring), '03-27T12:00', 2), ['03-28T01:00', '03-29T00:30'])
  t.same(ticksOf(tableOf({ cron: '30 2,14 * * *' }, autumn), '10-31T00:00', 2), ['10-31T00:30', '10-31T13:30'])
  t.same(
    ticksOf(tableOf({ cron: '30 2 * * *' }, autumn), '10-31T01:10', 1),
    ['11-01T01:30'],
    'set in the repeated hour'
  )
  t.same(ticksOf(tableOf({ cron: '*/30 2 * * *' }, autumn), '10-31T00:15', 3), [
    '10-31T00:30',
    '10-31T01:00',
    '10-31T01:30'
  ])
  const atMidnight = changing('03-28T01:00', -2, -1)
  t.same(
    ticksOf(tableOf({ cron: '30 23 * * *' }, atMidnight), '03-27T12:00', 1),
    ['03-28T01:00'],
    'the gap ends the day'
  )
  t.same(ticksOf(tableOf({ cron: '0 0 1 7 *' }, spring), '01-01T00:00', 1), ['06-30T22:00'], 'months ahead')
  t.same(ticksOf(tableOf({ every: '1h', offset: '10m' }), '01-01T00:10', 2), ['01-01T01:10', '01-01T02:10'])
})

t.test('a leader with another zone table, or without the zone, repeats no tick', async t => {
  const nine = { cron: '0 9 * * *' }
  const stored = tableOf(nine, hours(-7)).start(at('01-05T00:00'))
  const after = (table: Timetable, position: Position): string => shown(table.step(position, position.dueMs).next.dueMs)
  t.equal(after(tableOf(nine, hours(-8)), stored), '01-06T17:00')
  t.equal(after(tableOf(nine, hours(-6)), stored), '01-06T15:00')
  t.equal(after(tableOf(nine), stored), '01-06T16:00')
  t.equal(after(tableOf({ cron: '0 * * * *' }, hours(-8)), stored), '01-05T17:00', 'no hour is left out')
})

t.test('a long outage merges into its last tick', async t => {
  for (const [timing, droppedTicks] of [[{ cron: '* * * * *' }, 999], [{ every: '1m' }, 2878]] as const) {
    const table = tableOf(timing, hours(0))
    const step = table.step(table.start(at('01-01T00:00')), at('01-03T00:00:30'))
    t.same(
      [shown(step.tickMs), step.droppedTicks, shown(step.next.dueMs)],
      ['01-02T23:59', droppedTicks, '01-03T00:00']
    )
  }
})

t.test('missed ticks are counted as by stepping through them, with far fewer searches', async t => {
  const zones = [
    changing('03-28T01:00', 1, 2),
    changing('03-28T01:00', 2, 1),
    changing('03-28T01:00', -2, -1),
    hours(5.75)
  ]
  for (const cron of ['*/20 * * * *', '10,30 0-3,23 * * SAT', '5,50 15,30 1-3 * * *', '* 0-9 2 * * *']) {
    for (const zone of zones) {
      const table = tableOf({ cron }, zone)
      const all = [table.start(at('03-26T13:07'))]
      while (all.at(-1)!.dueMs < at('03-29T00:20')) all.push(table.next(all.at(-1)!))
      const ends = ['03-28T00:05:30', '03-28T01:00', '03-28T01:40', '03-29T00:19'].map(at)
      const counts = ends.map(endMs => all.findIndex(({ dueMs }) => dueMs > endMs))
      t.same(
        ends.map(endMs => table.lastUntil(all[0]!, endMs)).map(({ last, count }) => [last.dueMs, count]),
        counts.map(count => [all[count - 1]!.dueMs, Math.min(count, 1000)])
      )
    }
  }
  const table = tableOf({ cron: '* * * * *' }, hours(1))
  const searches = t.capture(table, 'after', table.after)
  t.equal(shown(table.step(table.start(at('01-01T00:00')), at('12-01T12:00:30')).tickMs), '12-01T11:59')
  t.ok(searches().length < 40)
})

t.test('setting a schedule again, and a clock that was wrong', async t => {
  const table = tableOf({ every: '1h' })
  const previous = { timing: table.timing, position: table.start(at('01-01T08:30')) }
  t.equal(tableOf({ every: '1h', window: '5m' }).start(at('01-01T09:00:00.200'), previous), previous.position)
  t.equal(shown(tableOf({ every: '10m' }).start(at('01-01T08:00'), previous).dueMs), '01-01T08:40', 'a clock put back')
  t.same([isDue(previous.position, at('01-01T05:30')), isDue(previous.position, at('01-01T05:29'))], [false, true])
  t.match(table.step(previous.position, at('01-01T05:29')), { tickMs: undefined, next: { dueMs: at('01-01T06:00') } })
})
