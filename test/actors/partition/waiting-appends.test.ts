import t from 'tap'
import { WaitingAppends } from '../../../src/actors/partition/writing/waiting-appends.ts'
import type { ActorId, Offset } from '../../../src/base/ids.ts'

t.test('appends keep their order and their fields while the queue wraps and grows', async t => {
  const waiting = new WaitingAppends()
  const [pushed, taken]: [number[][], number[][]] = [[], []]
  for (let n = 1; n <= 300; n++) {
    waiting.push(n as Offset, 2 ** 40 + n, n % 7 as ActorId, 2 ** 31 - n, n % 3, -n)
    pushed.push([n % 7, 2 ** 31 - n, 2 ** 40 + n, n % 3, -n])
    waiting.take(n * 0.7, (...fields) => taken.push(fields))
  }
  t.equal(waiting.count, 90)
  waiting.take(Infinity, (...fields) => taken.push(fields))
  t.same(taken, pushed)
})
