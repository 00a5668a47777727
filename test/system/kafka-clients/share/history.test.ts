import t from 'tap'
import { ShareHistory } from './history.ts'

/** Judges events about two records of the key k, and one of the key m that fails once. */
function judge (events: string, isOrdered = true): ShareHistory {
  const history = new ShareHistory(isOrdered)
  for (const task of [{ key: 'k' }, { key: 'k' }, { key: 'm', failures: 1 }]) history.plan(task)
  for (const line of events.split(', ')) {
    const [consumer, event, ...args] = line.split(' ')
    history.add(consumer!, event!, args)
  }
  return history
}

const first = 'a start k 0 1, a accept k 0'
const both = `${first}, b start k 1 1, b reject k 1`

t.test('a record may repeat until the next one of its key starts, and other keys run meanwhile', async t => {
  const history = judge(`c start m 0 1, ${first}, b start k 0 2, b killed, a start k 1 1, a reject k 1, c accept m 0`)
  history.assertFinished()
  t.match(history.counts, { keys: 2, records: 3, repeats: 1, 'handlers killed': 1 })
})

t.test('planted violations are found', async t => {
  const planted = {
    'a start k 0 1, b start k 0 2': /two workers/,
    'a start k 0 1, a start k 1 1': /two workers/,
    'a start k 0 1, broker-1 killed, c closed, b start k 0 2': /two workers/,
    [`${first}, a start k 0 2, b start k 1 1`]: /two workers/,
    'a start k 1 1': /record 0 of k was overtaken/,
    'a start k 0 1, a release k 0, a start k 1 1': /overtaken/,
    'a start k 0 1, a killed, b start k 1 1': /overtaken/,
    [`${first}, b start k 1 1, b release k 1, a start k 0 2`]: /record 1 of k has already started/,
    [`${first}, a confirmed k 0, b start k 0 2`]: /was confirmed/,
    [both]: /record 0 of m is unfinished/,
    [`${both}, a start m 0 1, a release m 0`]: /record 0 of m is unfinished/,
    'a start k 2 1': /never sent/,
    'a accept k 0': /has not started/,
    'a begin k 0': /unknown event/
  }
  for (const [events, problem] of Object.entries(planted)) {
    t.throws(() => judge(events).assertFinished(), problem, events)
  }
})

t.test('an unordered group shares a key, but not a record', async t => {
  t.doesNotThrow(() => judge('a start k 1 1, b start k 0 1', false))
  t.throws(() => judge('a start k 1 1, b start k 1 2', false), /two workers/)
})

t.test('a wrong delivery count or a needless delivery is found', async t => {
  const released = `${both}, a start m 0 1, a release m 0`
  judge(`${released}, a start m 0 2`).assertExactDeliveries()
  t.throws(() => judge(`${released}, a start m 0 1`).assertExactDeliveries(), /counts 1,1/)
  t.throws(() => judge(`${both}, a start k 1 2`).assertExactDeliveries(), /counts 1,2/)
})

t.test('older records do not count as progress', async t => {
  t.same([0, 1, 2].map(count => judge(both).finishedAfter(count)), [2, 1, 0])
})
