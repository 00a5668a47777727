import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import { Liveness, livenessTiming } from '../../../src/net/peers/liveness.ts'

const { beatMs } = livenessTiming

const one = 1 as MemberId
const two = 2 as MemberId

function setUp (): {
  liveness: Liveness
  told: string[]
  ticks: (count: number, responses?: readonly MemberId[]) => void
} {
  const told: string[] = []
  let now = 1000
  const liveness = new Liveness(now, (member, up) => told.push(`${member} ${up ? 'up' : 'down'}`))
  liveness.add(one, now)
  liveness.add(two, now)
  return {
    liveness,
    told,
    ticks: (count, responses = []) => {
      for (; count > 0; count--) {
        for (const member of responses) liveness.heard(member, 7)
        now += beatMs
        liveness.tick(now)
      }
    }
  }
}

t.test('up with the first answer, down after half a second without one, up with the next', async t => {
  const { liveness, told, ticks } = setUp()
  t.equal(liveness.isUp(one), undefined)
  liveness.heard(one, 7)
  t.same(told, ['1 up'])
  ticks(20, [one, two])
  t.same(told, ['1 up', '2 up'])
  ticks(5, [two])
  t.same(told, ['1 up', '2 up'], 'half a second is not over')
  ticks(1, [two])
  t.same(told, ['1 up', '2 up', '1 down'])
  t.equal(liveness.isUp(one), false)
  ticks(50, [two])
  liveness.heard(one, 7)
  t.same(told, ['1 up', '2 up', '1 down', '1 up'])
})

t.test('a peer that never responds is down', async t => {
  const { told, ticks } = setUp()
  ticks(6, [two])
  t.same(told, ['2 up', '1 down'])
})

t.test('another process of the same peer has been down', async t => {
  const { liveness, told } = setUp()
  liveness.heard(one, 7)
  liveness.heard(one, 7)
  liveness.heard(one, 8)
  liveness.heard(one, 8)
  t.same(told, ['1 up', '1 down', '1 up'])
})

t.test('gone is down at once, and told once', async t => {
  const { liveness, told, ticks } = setUp()
  liveness.heard(one, 7)
  liveness.gone(one)
  liveness.gone(one)
  t.same(told, ['1 up', '1 down'])
  ticks(3, [two])
  liveness.heard(one, 7)
  t.same(told, ['1 up', '1 down', '2 up', '1 up'])
})

t.test('a thread that stood still does not judge: its peers get another round', async t => {
  const { liveness, told, ticks } = setUp()
  ticks(3, [one, two])
  liveness.tick(1000 + 4 * beatMs + 60_000)
  t.same(told, ['1 up', '2 up'])
  let now = 1000 + 4 * beatMs + 60_000
  for (let i = 0; i < 5; i++) liveness.tick(now += beatMs)
  t.same(told, ['1 up', '2 up'])
  liveness.tick(now += beatMs)
  t.same(told, ['1 up', '2 up', '1 down', '2 down'], 'but silence after it counts')
})

t.test('the liveness of a broker that is not a current peer is not tracked', async t => {
  const { liveness, told, ticks } = setUp()
  liveness.heard(3 as MemberId, 1)
  liveness.gone(3 as MemberId)
  liveness.heard(one, 7)
  liveness.remove(one)
  liveness.heard(one, 7)
  ticks(10, [two])
  t.same(told, ['1 up', '2 up'])
  t.equal(liveness.isUp(one), undefined)
})

t.test('a peer may be silent for the election timeout, which stalls of this thread do not restart', t => {
  const liveness = new Liveness(0, () => {}, 20_000)
  liveness.add(one, 0)
  liveness.heard(one, 7)
  for (let now = 0; now <= 20_000; now += now % 5000 === 0 ? 1000 : beatMs) liveness.tick(now)
  t.equal(liveness.isUp(one), true)
  liveness.tick(20_000 + beatMs)
  t.equal(liveness.isUp(one), false)
  t.end()
})

t.test('false alarms extend the timeout to 3 s at most, and it shrinks again', async t => {
  const { liveness, told, ticks } = setUp()
  for (let pause = 0; pause < 5; pause++) {
    ticks(5, [one, two])
    ticks(9, [two])
  }
  t.same(told, ['1 up', '2 up', '1 down', '1 up'])
  for (let pause = 0; pause < 3; pause++) {
    ticks(5, [one, two])
    ticks(31, [two])
    t.equal(liveness.isUp(one), false)
  }
  t.equal(liveness.silentMsMax(two), 500)
  ticks(1000, [one, two])
  ticks(6, [two])
  t.equal(liveness.isUp(one), false)
})

t.test('a peer is down while one of its threads is silent, and may restart with fewer threads', async t => {
  const { liveness, ticks } = setUp()
  const isUpAfter = (seconds: number, threads: number[], incarnation = 7): boolean | undefined => {
    for (; seconds > 0; seconds--) {
      for (const thread of threads) liveness.heardThread(one, thread)
      liveness.sweep()
      liveness.heard(one, incarnation)
      ticks(1)
    }
    return liveness.isUp(one)
  }
  t.same([isUpAfter(9, [0, 1]), isUpAfter(3, [0]), isUpAfter(9, [0]), isUpAfter(1, [0, 1])], [true, true, false, true])
  t.ok(isUpAfter(9, [0], 8))
  liveness.heardThread(one, 1)
  t.ok(isUpAfter(9, [0], 8), 'also after a late report about its former self')
})
