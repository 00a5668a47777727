/** The sequences of events around a start with a date before the last run. */
import t, { type Test } from 'tap'
import { clockToleranceMs, deliveryWaitMs } from '../../../src/base/timing/dates.ts'
import { dateGapsMax } from '../../../src/broker/clock/date-gaps.ts'
import { deletionWaitMs } from './kit.ts'
import { type Machine, Machines } from './machines.ts'

const [minute, day] = [60_000, 86_400_000]
const [week, month] = [7 * day, 30 * day]
/** Long enough for the brokers to compare their clocks, and to raise an alert. */
const settleMs = 10_000
const three = (all: Machines) => all.list as [Machine, Machine, Machine]
const in1970 = (all: Machines): number => minute - all.trueMs

function boot (all: Machines, machines: readonly Machine[], downMs: number, aheadMs?: number): void {
  for (const machine of machines) machine.stop()
  all.skip(downMs)
  for (const machine of machines) machine.aheadMs = aheadMs ?? in1970(all)
  for (const machine of machines) machine.start()
  all.run(settleMs)
}

function setClocks (all: Machines): void {
  for (const machine of all.list) {
    machine.aheadMs = 0
    all.run(2000)
  }
  all.run(deliveryWaitMs + settleMs)
}

/** Asserts how far the dates of timestamps and deliveries are ahead of the true one. */
function areAhead (t: Test, machines: readonly Machine[], ms: number): void {
  for (const { errors } of machines) t.same(errors.slice(0, 2), [ms / 1000, ms / 1000])
}

/** Returns brokers that have believed a date a month ahead from their first start. */
function foundedAhead (count: number): Machines {
  const all = new Machines(count)
  for (const machine of all.list) machine.aheadMs = month
  for (const machine of all.list) machine.start()
  all.run(settleMs)
  return all
}

for (const [date, aheadMs] of [['in 1970', undefined], ['with an old but plausible date', -3 * month]] as const) {
  for (const [count, tellsDates] of [[1, true], [3, true], [3, false]] as const) {
    t.test(`${count} of ${count} boot ${date} after a long power cut${tellsDates ? '' : ', and tell no dates'}`, async t => {
      const all = Machines.started(count, tellsDates)
      boot(all, all.list, month, aheadMs)
      areAhead(t, all.list, -month)
      for (const { keeper, clock, hasAlerted } of all.list) {
        t.ok(hasAlerted)
        t.notOk(keeper.isWrong, 'no broker is fitter to lead')
        t.equal(clock.unconfirmedJump()?.leftMs, Infinity, 'a new delay is in doubt')
      }
      setClocks(all)
      areAhead(t, all.list, 0)
      for (const { keeper, clock, worst } of all.list) {
        t.equal(keeper.differenceMs, 0)
        t.equal(clock.unconfirmedJump(), undefined)
        t.same(worst, { earlyDeliveryMs: 0, earlyDeletionMs: 0, oldTimestampMs: month })
      }
    })
  }

  for (const [count, tellsDates] of [[1, true], [2, true], [2, false]] as const) {
    t.test(`${count} of 3 boot ${date}${tellsDates ? '' : ', and tell no dates'}: all follow the clock that has kept running`, async t => {
      const all = Machines.started(3, tellsDates)
      const [a, , c] = three(all)
      boot(all, all.list.slice(0, count), day, aheadMs)
      areAhead(t, all.list, 0)
      t.ok(a.keeper.isWrong)
      t.equal(c.worst.oldTimestampMs, 0)
      setClocks(all)
      t.same(a.errors.slice(0, 2), [0, 0])
      t.same(a.keeper.lastRun.gaps, [], 'nothing is kept longer')
    })
  }

  for (const count of [1, 3]) {
    t.test(`${count} of ${count} boot ${date} twice, and never get the time: retention counts running time`, async t => {
      const all = Machines.started(count)
      const stampedMs = all.trueMs
      for (const runMs of [3 * day, 4 * day - minute]) {
        boot(all, all.list, day, aheadMs)
        all.skip(runMs)
        all.run(settleMs)
      }
      for (const { clock } of all.list) t.ok(clock.expiryMs(0, week) < stampedMs, 'the last run may have been ahead')
      all.run(minute)
      for (const { clock } of all.list) t.equal(clock.expiryMs(0, week), clock.dueMs())
      const estimatedMs = all.list[0]!.clock.wallMs()
      setClocks(all)
      for (const { clock } of all.list) {
        t.ok(clock.expiryMs(0, day) - day < estimatedMs - day, 'a late time ages nothing')
      }
    })
  }

  t.test(`all restart, and two boot ${date}: they follow the one with a battery`, async t => {
    const all = Machines.started(3)
    for (const machine of all.list) machine.stop()
    all.skip(day)
    for (const machine of all.list.slice(1)) machine.aheadMs = aheadMs ?? in1970(all)
    for (const machine of all.list) machine.start()
    all.run(500)
    areAhead(t, all.list, 0)
  })

  t.test(`all boot ${date}, one with an older folder and one with a new one: the latest run counts`, async t => {
    const all = Machines.started(3)
    const [a, b, c] = three(all)
    a.stop()
    all.skip(week)
    b.stop()
    c.stop()
    c.lastRun = undefined
    all.skip(day)
    for (const machine of all.list) machine.aheadMs = aheadMs ?? in1970(all)
    for (const machine of all.list) machine.start()
    all.run(settleMs)
    areAhead(t, all.list, -day)
  })
}

t.test('two of three stay in 1970: all delete by the clock that has kept running', async t => {
  const all = Machines.started(3)
  boot(all, all.list.slice(1), day)
  all.skip(week)
  all.run(settleMs)
  for (const { errors } of all.list) t.same(errors, [0, 0, 0])
})

t.test('all restart, two stay in 1970, and the third is ahead: they delete by their running time', async t => {
  const all = Machines.started(3)
  for (const machine of all.list) machine.stop()
  all.skip(day)
  for (const machine of all.list) machine.aheadMs = machine.member === 1 ? month : in1970(all)
  for (const machine of all.list) machine.start()
  all.run(settleMs)
  all.skip(week)
  all.run(settleMs)
  for (const { errors } of all.list) t.equal(errors[2], -day / 1000)
})

for (const isSetAtBoot of [false, true]) {
  t.test(`a second boot comes before the time, which arrives ${isSetAtBoot ? 'at a third' : 'later'}`, async t => {
    const all = Machines.started(1)
    const [a] = three(all)
    boot(all, [a], month)
    const stampedMs = a.clock.wallMs()
    boot(all, [a], day)
    areAhead(t, [a], -month - day)
    if (isSetAtBoot) boot(all, [a], 0, 0)
    setClocks(all)
    const isExpiredAfter = (ms: number): boolean => {
      all.skip(ms)
      all.run(1000)
      return a.clock.expiryMs(0, week) - stampedMs >= week
    }
    t.notOk(isExpiredAfter(week - day), 'what was stamped meanwhile gets its whole retention')
    t.ok(a.clock.expiryMs(0, week) - week >= stampedMs - settleMs - clockToleranceMs, 'older things expire')
    t.ok(isExpiredAfter(day))
  })
}

for (const count of [1, 3]) {
  t.test(`${count} of ${count} are set to a wrong year after the boot, and corrected: retention goes on`, async t => {
    const all = Machines.started(count)
    const [a] = three(all)
    boot(all, all.list, month)
    const stampedMs = a.clock.wallMs()
    for (const machine of all.list) machine.aheadMs = 120 * month
    all.run(settleMs)
    setClocks(all)
    all.skip(week - day)
    all.run(settleMs)
    for (const { clock } of all.list) t.ok(clock.expiryMs(0, week) - week < stampedMs, 'the gap still counts')
    all.skip(day)
    all.run(settleMs)
    for (const { clock } of all.list) t.equal(clock.expiryMs(0, week), all.trueMs)
  })
}

t.test('a broker believes a date in 1970, until its folder has seen a later one', async t => {
  const all = new Machines(1)
  const [a] = three(all)
  const runIn1970 = (): void => {
    a.aheadMs = in1970(all)
    a.start()
    all.run(settleMs)
  }
  runIn1970()
  a.stop()
  all.skip(month)
  a.start()
  all.skip(deletionWaitMs)
  all.run(settleMs)
  t.equal(a.clock.expiryMs(0, week), a.clock.wallMs(), 'retention goes on')
  a.aheadMs -= day
  all.run(settleMs)
  t.equal(a.clock.dueMs(), a.wallMs(), 'a backward jump counts')
  t.notOk(a.hasAlerted)
  setClocks(all)
  a.stop()
  runIn1970()
  areAhead(t, [a], 0)
})

t.test('only one of three has got the time: a short delay counts from the date that deliveries still use', async t => {
  const all = Machines.started(3)
  boot(all, all.list, month)
  all.list[0]!.aheadMs = 0
  all.run(settleMs)
  for (const { clock } of all.list) t.ok(clock.unconfirmedJump()!.leftMs >= deliveryWaitMs - settleMs)
})

t.test('a peer in 1970 hears the time first, and waits to deliver by it: nobody overtakes it', async t => {
  const all = Machines.started(3)
  const [a, b, c] = three(all)
  const ask = (asker: Machine, { member, keeper }: Machine): void => {
    const dates = { ...keeper.read(), ...keeper.readDates() }
    asker.keeper.heard(member, { kind: 'clock-response', askedAt: asker.monotonicMs(), ...dates })
  }
  boot(all, all.list, month)
  a.aheadMs = 0
  a.keeper.tick()
  ask(b, a)
  ask(c, b)
  all.run(settleMs)
  for (const { errors: [, due] } of all.list) t.equal(due, -month / 1000)
  all.run(deliveryWaitMs)
  areAhead(t, all.list, 0)
})

t.test('the time arrives through a peer whose own clock is still in 1970: the gap stays', async t => {
  const all = Machines.started(3)
  const [a, b] = three(all)
  boot(all, all.list, month)
  const response = { kind: 'clock-response', askedAt: a.monotonicMs(), ...b.keeper.read() } as const
  a.keeper.heard(b.member, { ...response, estimateMs: all.trueMs })
  setClocks(all)
  for (const { keeper } of all.list) t.equal(keeper.lastRun.gaps!.length, 1)
})

t.test('a new folder starts in 1970, and boots there again just after it has got the time', async t => {
  const all = new Machines(1)
  const [a] = three(all)
  a.aheadMs = in1970(all)
  a.start()
  all.run(settleMs)
  t.equal(a.clock.wallMs(), a.wallMs())
  setClocks(all)
  boot(all, [a], day)
  areAhead(t, [a], -day)
})

for (const count of [1, 3]) {
  t.test(`${count} new folders start in 1970, and get the time: nothing is early or deleted`, async t => {
    const all = new Machines(count)
    for (const machine of all.list) machine.aheadMs = in1970(all)
    for (const machine of all.list) machine.start()
    all.run(settleMs)
    const stampedMs = all.list[0]!.clock.wallMs()
    for (const { clock } of all.list) t.equal(clock.unconfirmedJump()?.leftMs, Infinity)
    setClocks(all)
    all.skip(day)
    all.run(settleMs)
    for (const { errors } of all.list) t.same(errors, [0, 0, 0])
    for (const { clock } of all.list) t.ok(clock.expiryMs(0, week) - week < stampedMs)
  })

  t.test(`${count} of ${count} running clocks jump to 1970: the date goes on`, async t => {
    const all = Machines.started(count)
    for (const machine of all.list) machine.aheadMs = in1970(all)
    all.run(minute)
    setClocks(all)
    for (const { worst } of all.list) t.ok(worst.oldTimestampMs <= 100)
  })

  t.test(`${count} of ${count} were ahead for less than the wait: that date is no floor`, async t => {
    const all = Machines.started(count)
    boot(all, all.list, 0, month)
    boot(all, all.list, 0, 0)
    for (const { errors } of all.list) t.same(errors, [0, 0, 0])
  })

  t.test(`${count} of ${count} have a floor in the future, until an operator restarts one without a wait`, async t => {
    const all = foundedAhead(count)
    const [a] = three(all)
    boot(all, all.list, 0, 0)
    t.same(a.errors, [month / 1000, month / 1000, 0], 'nothing is deleted by the floor')
    a.stop()
    a.start(0)
    all.run(settleMs)
    areAhead(t, all.list, 0)
    boot(all, all.list, 0, 0)
    areAhead(t, all.list, 0)
  })

  t.test(`${count} of ${count} boot two minutes back: the clock counts once it has passed the last run`, async t => {
    const all = Machines.started(count)
    boot(all, all.list, 0, -2 * minute)
    areAhead(t, all.list, 0)
    all.run(2 * minute)
    areAhead(t, all.list, -2 * minute)
  })
}

for (const running of [1, 2]) {
  t.test(`one of three has a floor in the future and a right clock: it yields to ${running} running`, async t => {
    const all = Machines.started(3)
    const [a, b, c] = three(all)
    if (running === 1) c.stop()
    a.lastRun = { dateMs: all.trueMs + month, waits: [] }
    a.start()
    all.run(150)
    t.same(a.errors, [0, 0, 0])
    all.run(settleMs)
    t.notOk(a.hasAlerted)
    t.equal(b.worst.earlyDeliveryMs, 0)
  })
}

t.test('a test with fake timers starts a broker before its last run', async t => {
  const all = Machines.started(1)
  const [a] = three(all)
  Object.assign(Date, { isMock: true })
  t.teardown(() => Reflect.deleteProperty(Date, 'isMock'))
  boot(all, [a], 0)
  t.equal(a.clock.dueMs(), a.wallMs())
  t.equal(a.clock.unconfirmedJump(), undefined)
  t.notOk(a.hasAlerted)
})

t.test('a machine boots in 1970 more often than gaps can be stored', async t => {
  const all = Machines.started(1)
  for (let boots = 0; boots <= dateGapsMax; boots++) {
    boot(all, all.list, day)
    setClocks(all)
  }
  t.equal(all.list[0]!.keeper.lastRun.gaps!.length, dateGapsMax)
})
