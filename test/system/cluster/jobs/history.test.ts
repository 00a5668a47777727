/** What is wrong with jobs is found. */
import t from 'tap'
import { type Hold, JobHistory } from './history.ts'

const hold = (untilMs = Infinity, isAlive = true): Hold => ({ untilMs, isAlive: () => isAlive })

/** Three stored jobs, and one whose `put` failed. The first one is done, the second one held. */
function soundHistory (second: Hold): JobHistory {
  const history = new JobHistory()
  for (const id of [11, 12, 13]) history.told(history.put(), id)
  history.put()
  const first = hold()
  history.reserved(0, 11, first)
  history.ending(0)
  history.ended(0, true, first, true)
  history.reserved(1, 12, second)
  history.ending(1)
  return history
}

/** The third job is done. */
function finish (history: JobHistory): string[] {
  const third = hold()
  history.reserved(2, 13, third)
  history.ending(2)
  history.ended(2, true, third, true)
  return history.problems()
}

t.test('sound histories', async t => {
  t.same(finish(soundHistory(hold())), [], 'a job whose delete was not answered may be gone')
  const allowed: Record<string, (history: JobHistory) => void> = {
    'a job whose put failed may be stored': history => history.reserved(3, 14, hold()),
    'a delete that is repeated may find nothing': history => history.ended(1, false, hold(), false)
  }
  for (const [what, happens] of Object.entries(allowed)) {
    const history = soundHistory(hold())
    happens(history)
    t.same(finish(history), [], what)
  }
  for (const over of [hold(0), hold(Infinity, false)]) {
    const history = soundHistory(over)
    history.reserved(1, 12, hold())
    t.same(finish(history), [], 'a job comes again when its time is over, or its worker is gone')
  }
})

t.test('each thing that must not be', async t => {
  const wrong: ReadonlyArray<readonly [RegExp, (history: JobHistory) => void]> = [
    [/^held by two workers: 1, such as 1, id 12/, history => history.reserved(1, 12, hold())],
    [/^given out after its end: 1, such as 0, id 11/, history => history.reserved(0, 11, hold())],
    [/^deleted twice: 1, such as 0/, history => history.ended(0, true, hold(), false)],
    [/^taken from its worker: 1, such as 1/, history => history.ended(1, false, hold(), true)],
    [/^another id than its put was told: 1, such as 2, ids 13 and 15/, history => history.reserved(2, 15, hold(0))],
    [/^stored twice by one put: 1, such as 3, ids 14 and 15/, history => {
      for (const id of [14, 15]) history.reserved(3, id, hold(0))
    }],
    [/^never put: 1, such as 4/, history => history.reserved(4, 16, hold())]
  ]
  for (const [expected, damage] of wrong) {
    const history = soundHistory(hold())
    damage(history)
    t.match(history.problems().find(problem => expected.test(problem)), expected)
  }
  t.match(soundHistory(hold()).problems(), [/^lost: 1, such as 2, id 13/])
})
