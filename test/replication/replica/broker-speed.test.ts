import t from 'tap'
import { BrokerSpeed } from '../../../src/replication/replica/pacing/broker-speed.ts'

t.test('one of two followers always comes first, also after both have kept the same commit waiting', async t => {
  const [first, second] = [new BrokerSpeed(1), new BrokerSpeed(2)]
  const order = (): boolean[] => [first.precedes(second), second.precedes(first), first.precedes(first)]
  t.same(order(), [true, false, false])
  first.failed(10)
  t.same(order(), [false, true, false])
  second.failed(10)
  t.same(order(), [true, false, false])
})
