/** When a connection moves, and when a thread takes or returns one. */
import t from 'tap'
import type { ActorId } from '../../../../src/base/domain/ids.ts'
import { Affinity, itineraryFrom } from '../../../../src/net/kafka/moves/affinity.ts'
import { ThreadLoads } from '../../../../src/net/kafka/moves/thread-loads.ts'

const open = (): Affinity => new Affinity(itineraryFrom(0), actor => actor, 0)

/** Runs one window, in which request `i` goes to the threads `threadsOf(i)`. */
function runWindow (affinity: Affinity, threadsOf: (i: number) => number[], now = 0): number | undefined {
  let chosen: number | undefined
  for (let i = 0; i < 32; i++) {
    for (const thread of threadsOf(i)) affinity.count(thread as ActorId)
    chosen = affinity.choose(now)
  }
  return chosen
}

t.test('a connection chooses the thread that gets nearly all of its requests', async t => {
  t.equal(runWindow(open(), () => [2]), 2)
  t.equal(runWindow(open(), i => [i < 3 ? 1 : 2]), 2)
  t.equal(runWindow(open(), i => [i % 4 === 0 ? 1 : 2]), undefined)
  t.equal(runWindow(open(), () => [1, 2, 2]), undefined, 'each request fans out')
  t.equal(runWindow(open(), i => i === 0 ? [2] : []), undefined, 'most requests need no actor')
  t.equal(runWindow(open(), () => [2], 16_000), undefined, 'it only polls')
})

t.test('it stays twice as long after each attempt, up to about a minute', async t => {
  const affinity = open()
  let now = 0
  const stays = Array.from({ length: 8 }, () => {
    const start = now
    affinity.extendStay(now)
    while (runWindow(affinity, () => [1], now) === undefined) now += 500
    return (now - start) / 1000
  })
  t.strictSame(stays, [1, 2, 4, 8, 16, 32, 64, 64])
})

t.test('a busy thread takes no connection, and a saturated one returns a few to threads with time', async t => {
  const utilization = [0.9, 0.2, 0.7]
  const loads = new ThreadLoads(0, thread => utilization[thread]!)
  const returns = (home: number, guests: number, now: number): number =>
    Array.from({ length: guests }, () => loads.sendsBack(home, guests, now)).filter(Boolean).length
  t.strictSame([0, 1, 2].map(thread => loads.takes(thread)), [false, true, true])
  t.equal(returns(1, 32, 0), 0)
  utilization[0] = 1
  t.strictSame([returns(2, 32, 0), returns(1, 32, 0), returns(1, 28, 1000), returns(1, 28, 2000)], [0, 4, 0, 3])
  t.equal(returns(1, 7, 4000), 0)
})
