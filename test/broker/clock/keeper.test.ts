/** The sequences of events that could make a broker act on a wrong date. */
import t, { type Test } from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import { deletionWaitMs } from './kit.ts'
import { type Machine, Machines } from './machines.ts'

const [minute, hour, day] = [60_000, 3_600_000, 86_400_000]
const month = 30 * day
const right = [0, 0, 0]
const three = (all: Machines) => all.list as [Machine, Machine, Machine]
const seconds = (...ms: number[]): number[] => ms.map(one => one / 1000)

function wasNeverEarly (t: Test, { list }: Machines): void {
  for (const { worst } of list) t.match(worst, { earlyDeliveryMs: 0, earlyDeletionMs: 0 })
}

for (const [way, aheadMs] of [['ahead', month], ['behind', -month]] as const) {
  t.test(`one of three jumps a month ${way}, stays there, and is then corrected`, async t => {
    const all = Machines.started(3)
    const [a, b] = three(all)
    b.aheadMs = aheadMs
    t.same(b.errors, right, 'before its keeper has noticed')
    all.run(10_000)
    t.match(b.keeper, { isWrong: true })
    t.equal(Math.round(b.keeper.differenceMs / day), aheadMs / day)
    all.run(2 * deletionWaitMs)
    t.same(b.errors, right)
    b.aheadMs = 0
    all.run(3000)
    t.match(b.keeper, { isWrong: false, differenceMs: 0 })
    t.same(b.errors, right, 'nothing waits')
    t.notOk(a.hasAlerted)
    t.ok(b.worst.oldTimestampMs <= 100)
    wasNeverEarly(t, all)
  })

  t.test(`one of three starts a month ${way}, with its data or without`, async t => {
    const all = Machines.started(3)
    const [, b] = three(all)
    b.stop()
    b.aheadMs = aheadMs
    b.start()
    t.notOk(b.keeper.isCompared)
    all.run(150)
    t.ok(b.keeper.isCompared)
    t.same(b.errors, right)
    wasNeverEarly(t, all)
    b.lastRun = undefined
    b.start()
    all.run(150)
    t.same(b.errors.slice(0, 2), [0, 0])
    t.ok(b.errors[2] <= 0)
  })

  t.test(`a broker that is a month ${way} loses the peers that corrected it`, async t => {
    const all = Machines.started(3)
    const [, b] = three(all)
    b.aheadMs = aheadMs
    all.run(10_000)
    b.isCut = true
    all.run(2 * deletionWaitMs)
    t.same(b.errors, right)
    wasNeverEarly(t, all)
  })

  t.test(`the third broker is down, and one of the others restarts a month ${way}`, async t => {
    const all = Machines.started(3)
    const [a, b, c] = three(all)
    c.stop()
    b.stop()
    all.run(5 * minute)
    b.aheadMs = aheadMs
    b.start()
    all.run(2 * deletionWaitMs)
    const expected = seconds(0, 0, Math.min(0, aheadMs))
    t.same([a.errors, b.errors], [expected, expected], 'both delete by the earlier clock')
    t.same([a.keeper.isWrong, b.keeper.isWrong, a.hasAlerted, b.hasAlerted], [false, true, true, true])
    c.start()
    all.run(3000)
    t.same([a.errors, b.errors], [right, right])
    wasNeverEarly(t, all)
  })

  t.test(`a clock jumps a month ${way} while its process is paused`, async t => {
    const all = Machines.started(3)
    const [, b] = three(all)
    b.isPaused = true
    all.run(5 * minute)
    b.aheadMs = aheadMs
    b.isPaused = false
    all.run(10_000)
    t.ok(b.worst.oldTimestampMs <= 100)
    wasNeverEarly(t, all)
  })
}

t.test('a broker starts a month ahead, half a minute before the others', async t => {
  const all = Machines.started(3)
  const [a, b, c] = three(all)
  for (const machine of all.list) machine.stop()
  b.aheadMs = month
  b.start()
  all.run(30_000)
  a.start()
  c.start()
  all.run(2 * minute)
  t.same(b.errors, right)
  wasNeverEarly(t, all)
})

for (const isNew of [false, true]) {
  t.test(`the third is down, and one runs alone a month ahead for long${isNew ? ', on a new folder' : ''}`, async t => {
    const all = Machines.started(3)
    const [a, b] = three(all)
    for (const machine of all.list) machine.stop()
    if (isNew) b.lastRun = undefined
    b.aheadMs = month
    b.start()
    all.run(5 * minute)
    a.start()
    all.run(1000)
    t.same([a.errors.slice(0, 2), b.errors.slice(1, 2)], [[0, 0], [0]])
    t.ok(b.errors[2] <= 0)
  })
}

t.test('the third is down, and one jumps while it is cut off', async t => {
  const all = Machines.started(3)
  const [a, b, c] = three(all)
  c.stop()
  b.isCut = true
  b.aheadMs = month
  all.run(5 * minute)
  b.isCut = false
  all.run(2000)
  t.same([a.errors, b.errors], [right, right])
})

t.test('the third is down, and after a day one clock goes on from the stop: the right one keeps its date', async t => {
  const all = Machines.started(3)
  const [a, b, c] = three(all)
  for (const machine of all.list) machine.stop()
  all.skip(day)
  b.aheadMs = -12 * hour
  a.start()
  b.start()
  all.run(10_000)
  t.same([a.errors[0], a.keeper.isWrong, a.hasAlerted], [0, false, true])
  t.equal(a.clock.unconfirmedJump()?.leftMs, 0, 'new delays count from its own date')
  c.start()
  all.run(2 * minute)
  t.same([a.errors.slice(0, 2), b.errors.slice(0, 2)], [[0, 0], [0, 0]])
  wasNeverEarly(t, all)
})

t.test('a second jump gets its own minute, and the state of a wait is worth saving at once', async t => {
  const all = Machines.started(1)
  const [a] = three(all)
  a.aheadMs = 2 * minute
  all.run(58_000)
  t.ok(a.keeper.isWaiting)
  a.aheadMs = month
  all.run(58_000)
  wasNeverEarly(t, all)
})

t.test('a corrected broker becomes the only one, and its clock is then slowly put right', async t => {
  const all = Machines.started(3)
  const [a, b, c] = three(all)
  a.aheadMs = 200_000
  all.run(10_000)
  b.stop()
  c.stop()
  all.list.length = 1
  Object.assign(all.state.brokers, { size: 1 })
  a.exchange.follow(a.monotonicMs())
  all.run(2 * minute)
  t.same([a.errors, a.keeper.isWrong], [right, true])
  while ((a.aheadMs -= 10_000) > 0) all.run(1000)
  all.run(1000)
  t.same([a.errors, a.keeper.isWrong], [right, false])
})

t.test('a broker has believed a clock that is behind: its deliveries follow the others at once', async t => {
  const all = Machines.started(3)
  const [, b] = three(all)
  b.isCut = true
  b.aheadMs = -month
  all.run(2 * hour)
  b.isCut = false
  all.run(2000)
  t.same(b.errors.slice(0, 2), [0, 0])
})

t.test('two of five jump apart, and hear only each other at first', async t => {
  const all = Machines.started(5)
  for (const machine of all.list.slice(0, 3)) machine.isCut = true
  all.list[3]!.aheadMs = -month
  all.list[4]!.aheadMs = month
  all.run(3000)
  for (const { errors } of all.list) t.same(errors.slice(0, 2), [0, 0])
})

t.test('two of five are wrong alike', async t => {
  const all = Machines.started(5)
  for (const machine of all.list.slice(3)) machine.aheadMs = month
  all.run(5 * minute)
  t.same(all.list.map(({ keeper }) => keeper.isWrong), [false, false, false, true, true])
  wasNeverEarly(t, all)
})

for (const count of [1, 3]) {
  t.test(`${count} of ${count} jump ahead: deliveries wait a minute, and deletions longer`, async t => {
    const all = Machines.started(count)
    for (const machine of all.list) {
      machine.aheadMs = month
      all.run(700)
    }
    const expect = (...ms: number[]): void => all.list.forEach(({ errors }) => t.same(errors, seconds(...ms)))
    all.run(55_000)
    expect(month, 0, 0)
    all.run(10_000)
    expect(month, month, 0)
    all.run(deletionWaitMs - 10_000)
    expect(month, month, 0)
    all.run(10_000)
    expect(month, month, month)
    t.notOk(all.list.some(({ hasAlerted }) => hasAlerted))
  })

  t.test(`${count} of ${count} jump ahead, and return before deletions follow`, async t => {
    const all = Machines.started(count)
    for (const machine of all.list) machine.aheadMs = month
    all.run(10 * minute)
    for (const machine of all.list) machine.aheadMs = 0
    all.run(3000)
    for (const { errors, worst } of all.list) t.same([errors, worst.earlyDeletionMs], [right, 0])
  })

  t.test(`${count} of ${count} are down for a month: deliveries go on at once, and deletions later`, async t => {
    const all = Machines.started(count)
    for (const machine of all.list) machine.stop()
    all.skip(month)
    for (const machine of all.list) machine.start()
    all.run(150)
    for (const { errors } of all.list) t.same(errors, seconds(0, 0, -month))
    all.run(deletionWaitMs + 2000)
    for (const { errors, hasAlerted } of all.list) t.same([errors, hasAlerted], [right, false])
  })

  t.test(`${count} of ${count} sleep on a laptop`, async t => {
    const all = Machines.started(count)
    all.skip(8 * hour)
    for (const machine of all.list) machine.sleptMs = 8 * hour
    if (count === 1) t.equal(all.list[0]!.errors[0], 0, "clients' timestamps are valid at once")
    all.run(minute + 3000)
    for (const { errors, hasAlerted } of all.list) t.same([errors, hasAlerted], [seconds(0, 0, -8 * hour), false])
  })
}

t.test('the last broker that runs sleeps, just after the others have responded', async t => {
  const all = Machines.started(3)
  const [a, b, c] = three(all)
  b.stop()
  c.stop()
  all.skip(a.sleptMs = 8 * hour)
  all.run(deletionWaitMs + 2 * minute)
  t.same([a.errors, a.hasAlerted], [right, false])
})

t.test('a restart does not shorten the wait, and short runs add up', async t => {
  const all = Machines.started(1)
  const [a] = three(all)
  a.aheadMs = month
  for (let run = 0; run < 3; run++) {
    all.run(10 * minute)
    t.equal(a.worst.earlyDeletionMs, 0)
    a.stop()
    all.skip(day)
    a.start()
  }
  all.run(2 * minute)
  t.same(a.errors, seconds(month, month, month - 3 * day))
})

t.test('more jumps wait than can be stored', async t => {
  const all = Machines.started(1)
  const [a] = three(all)
  for (let jump = 0; jump < 12; jump++) {
    a.aheadMs += day
    all.run(2 * minute)
  }
  t.same([a.worst.earlyDeletionMs, a.keeper.lastRun.waits.length], [0, 8])
  all.run(deletionWaitMs)
  t.same(a.errors, seconds(12 * day, 12 * day, 12 * day))
})

t.test('an operator ends the wait with the setting', async t => {
  const all = Machines.started(1)
  const [a] = three(all)
  a.aheadMs = month
  all.run(2 * minute)
  a.stop()
  a.start(0)
  t.same(a.errors, seconds(month, month, month))
})

t.test('a single clock goes back, and returns: only deletions wait', async t => {
  const all = Machines.started(1)
  const [a] = three(all)
  a.aheadMs = -month
  t.same(a.errors, seconds(-month, -month, -month))
  all.run(minute)
  a.aheadMs = 0
  all.run(1000)
  t.same(a.errors, seconds(0, 0, -month))
})

t.test('a small step counts at once', async t => {
  const all = Machines.started(3)
  const [a] = three(all)
  a.aheadMs = 30_000
  t.same(a.errors, [30, 30, 30])
  all.run(minute)
  t.same([a.errors, a.hasAlerted], [[30, 30, 30], false])
})

t.test('a clock drifts past the tolerance, and wavers there', async t => {
  const all = Machines.started(3)
  const [a] = three(all)
  for (const aheadMs of [20_000, 40_000, 61_000, 59_000, 61_000, 45_000]) {
    a.aheadMs = aheadMs
    all.run(10_000)
    if (a.hasAlerted) t.same([a.errors, a.keeper.isWrong], [right, true])
  }
  t.ok(a.hasAlerted)
  a.aheadMs = 10_000
  all.run(2000)
  t.notOk(a.keeper.isWrong)
})

t.test('responses are late, doubled and reordered, and a broker pauses', async t => {
  const all = Machines.started(3)
  const random = seededRandom(1)
  all.delayMs = () => 40_000 * random.next() ** 4
  all.copies = 2
  for (let round = 0; round < 30; round++) {
    const machine = all.list[round % 3]!
    machine.isPaused = true
    all.run(1000 * Math.floor(200 * random.next()))
    machine.isPaused = false
    all.run(20_000)
  }
  for (const { errors, hasAlerted } of all.list) t.same([errors, hasAlerted], [right, false])
})

t.test('a corrected date is never ahead, and never goes back, on a link with jitter', async t => {
  const all = Machines.started(3)
  const [, b] = three(all)
  const random = seededRandom(2)
  all.delayMs = () => 125 + 400 * random.next()
  b.aheadMs = month
  all.run(10_000)
  const dates = Array.from({ length: 2000 }, () => {
    all.run(50)
    return b.clock.wallMs()
  })
  t.same(dates, dates.toSorted((x, y) => x - y))
  wasNeverEarly(t, all)
})

t.test('a healthy broker asks each peer every five seconds', async t => {
  const all = Machines.started(3)
  all.sent = 0
  all.run(minute)
  t.equal(all.sent, 3 * 2 * 2 * 12)
})
