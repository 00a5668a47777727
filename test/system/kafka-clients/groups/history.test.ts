import t from 'tap'
import { GroupHistory } from './history.ts'

function judge (events: string): GroupHistory {
  const history = new GroupHistory()
  for (const [consumer, event, ...args] of events.split(', ').map(line => line.split(' '))) {
    history.add(consumer!, event!, args)
  }
  return history
}

t.test('a partition may change its owner, and records may repeat', async t => {
  for (const end of ['revoked 0', 'lost 0', 'closed']) {
    const history = judge(`a assigned 0, a read 0 0, a read 0 1, a ${end}, b assigned 0, b read 0 1, b read 0 2`)
    history.assertRead([3])
    t.match(history.counts, { assignments: 2, records: 3, repeats: 1 })
  }
})

t.test('planted violations are found', async t => {
  const planted = {
    'a assigned 0, b assigned 0': /two owners/,
    'a assigned 0, a assigned 1, a revoked 1, b assigned 0': /two owners/,
    'a assigned 0, c revoked 0, c closed, b assigned 0': /two owners/,
    'a assigned 0, a revoked 0, a read 0 0': /does not own/,
    'a assigned 0, a read 0 1': /record 0 of partition 0 was skipped/,
    'a assigned 0, a read 0 0, a revoked 0, b assigned 0, b read 0 2': /record 1 of partition 0 was skipped/,
    'a read-late 0 1': /skipped/,
    'a assigned 0, a read 0 garbage': /skipped/,
    'a assigned 0, a read 0 0, a read 0 0': /record 1 of partition 0 is unread/,
    'a assigned 0, a read 0 0, a read 0 1': /record 0 of partition 1 is unread/,
    'a asigned 0': /unknown event/
  }
  for (const [events, problem] of Object.entries(planted)) {
    t.throws(() => judge(events).assertRead([2, 1]), problem, events)
  }
})
