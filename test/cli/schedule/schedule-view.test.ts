import t from 'tap'
import { type AnySchedule, scheduleAsLines, schedulesAsText } from '../../../src/cli/schedule/schedule-view.ts'
import { timingOf } from '../../../src/client/schedule-timing.ts'

t.test('next runs in the past are marked as overdue', async t => {
  const schedule: AnySchedule = {
    name: 'report',
    topic: 'reports',
    partition: 0,
    timing: timingOf({ every: 60_000 }, 'messages'),
    nextRuns: [1, 2].map(minute => ({ at: new Date(minute * 60_000), localTime: `00:0${minute}` })),
    bytes: 0,
    lastRun: null,
    droppedTicks: 0
  }
  t.equal(scheduleAsLines(schedule, 90_000)[1], '  next runs: 00:01 (overdue), 00:02')
  t.match(schedulesAsText([schedule], [], 90_000), '00:01 (overdue)')
})
