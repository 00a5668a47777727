import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { ReadIndexQueue } from '../../../src/replication/replica/read-index-queue.ts'
import type { Outbox } from '../../../src/runtime/actor.ts'

const out = {} as Outbox

class Leader {
  highWatermark = 0 as Offset
  round = 0
  /** Undefined while it does not lead. */
  confirmed: number | undefined = 0

  readIndex (): number {
    return ++this.round
  }

  get confirmedRound (): number {
    if (this.confirmed === undefined) throw new Error('only a leader is confirmed')
    return this.confirmed
  }
}

function setUp (capacity?: number): { leader: Leader, queue: ReadIndexQueue<string> } {
  const leader = new Leader()
  return { leader, queue: new ReadIndexQueue(leader, capacity) }
}

function takeReady (queue: ReadIndexQueue<string>, appliedEnd?: number): string[] {
  const reads = []
  while (queue.hasReady(appliedEnd)) reads.push(queue.take())
  return reads
}

t.test('a late confirmation releases only the reads that arrived before its round', async t => {
  const { leader, queue } = setUp()
  t.same(['a', 'b', 'c'].map(read => queue.add(read, out)), [1, 2, 3])
  t.same(takeReady(queue), [])
  leader.confirmed = 2
  t.same(takeReady(queue), ['a', 'b'])
  leader.confirmed = 3
  t.same(takeReady(queue), ['c'])
})

t.test('a read waits until what was committed at its arrival is applied, and for nothing later', async t => {
  const { leader, queue } = setUp()
  leader.highWatermark = 5 as Offset
  queue.add('a', out)
  leader.highWatermark = 9 as Offset
  queue.add('b', out)
  t.same(takeReady(queue, 9), [], 'applying does not replace the confirmation')
  leader.confirmed = 2
  t.same(takeReady(queue, 4), [])
  t.same(takeReady(queue, 5), ['a'])
  t.same(takeReady(queue, 9), ['b'])
})

t.test('a deposed leader gets all reads back, and the next term releases none of them', async t => {
  const { leader, queue } = setUp()
  for (const read of ['a', 'b']) queue.add(read, out)
  leader.confirmed = undefined
  t.same(queue.clear(), ['a', 'b'])
  t.notOk(queue.hasReady(), 'a follower may check an empty queue')
  leader.round = leader.confirmed = 0
  queue.add('c', out)
  t.same(takeReady(queue), [])
  leader.confirmed = 1
  t.same(takeReady(queue), ['c'])
})

t.test('the capacity counts other requests in flight, and a cancelled read frees its share', async t => {
  const { queue } = setUp(2)
  queue.add('a', out)
  t.same([queue.isFull(), queue.isFull(1)], [false, true])
  queue.add('b', out)
  queue.cancel(read => read === 'unknown')
  t.ok(queue.isFull())
  queue.cancel(read => read === 'a')
  t.notOk(queue.isFull())
  t.same(queue.clear(), ['b'])
})
