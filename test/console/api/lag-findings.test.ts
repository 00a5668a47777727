/** The advice on a lagging group compares a rate of offsets with a rate of messages. */
import t from 'tap'
import { lagFindings } from '../../../src/console/api/survey/lag-findings.ts'

/** 100 messages arrive in a second, and the group is 6,000 offsets behind. */
function adviceFor (outRate: number, unreadCount?: number): unknown {
  const partition = {
    topic: 't',
    partition: 0,
    leader: 0,
    member: 'm',
    start: 0,
    committed: 0,
    stableEnd: 6000,
    end: 6000
  }
  const group = {
    type: 'classic',
    state: 'Stable',
    members: [{ id: 'm' }],
    partitions: [{ ...partition, lag: 6000, lagSeconds: 60 }],
    blockedKeys: [],
    waits: [],
    failures: { retries: 0 },
    lag: 6000,
    unread: unreadCount && { count: unreadCount, accuracy: 'exact' },
    inRate: 100,
    outRate
  }
  return lagFindings(group as never, [], 0)
}

t.test('transaction markers do not make a group seem to catch up', async t => {
  t.match(adviceFor(150, 6000), [{
    code: 'catching-up',
    detail: /150 offsets a second, and 100 messages.* about 2 ?m/
  }])
  t.same(adviceFor(150), adviceFor(150, 6000), 'without a count, each offset is taken for a message')
  t.match(adviceFor(150, 3000), [{ code: 'behind', detail: /may not catch up/ }])
  t.match(adviceFor(300, 3000), [{ code: 'catching-up', detail: /about 1 ?m/ }])
  t.match(adviceFor(90, 3000), [{ code: 'too-slow' }])
})
