/** The sequences of events after a run whose clock was ahead: the estimate then leads a clock that may be right. */
import t from 'tap'
import { deliveryWaitMs } from '../../../src/base/timing/dates.ts'
import { leadMsMax } from '../../../src/broker/clock/floor.ts'
import { type Machine, Machines } from './machines.ts'

const [minute, hour, day] = [60_000, 3_600_000, 86_400_000]
const settleMs = 10_000
const leadsOf = ({ list }: Machines): number[] => list.map(({ clock }) => clock.unconfirmedJump()?.leadMs ?? 0)
const each = ({ list }: Machines, ms: number): number[] => list.map(() => ms)

function restart (all: Machines, downMs: number, aheadMs: (machine: Machine) => number = () => 0): void {
  for (const machine of all.list) if (machine.isRunning) machine.stop()
  all.skip(downMs)
  for (const machine of all.list) machine.aheadMs = aheadMs(machine)
  for (const machine of all.list) machine.start()
  all.run(settleMs)
}

/** Returns brokers with right clocks, whose only earlier run was ahead. */
function wereAhead (count: number, aheadMs: number): Machines {
  const all = new Machines(count)
  restart(all, 0, () => aheadMs)
  restart(all, 0)
  return all
}

for (const count of [1, 3]) {
  t.test(`${count} of ${count} were ahead: the lead lasts until the estimate ends`, async t => {
    const all = wereAhead(count, day)
    t.same(leadsOf(all), each(all, day))
    for (const { clock, errors } of all.list) {
      t.equal(errors[0], day / 1000, 'timestamps go by the estimate')
      t.equal(clock.correctionMs, 0, "the console goes by the machine's clock")
    }
    all.skip(day - 2 * settleMs)
    all.run(settleMs / 2)
    t.same(leadsOf(all), each(all, day))
    all.run(2 * settleMs)
    for (const { clock } of all.list) t.equal(clock.unconfirmedJump(), undefined)
    for (const { errors } of all.list) t.same(errors, [0, 0, 0])
  })

  t.test(`${count} of ${count} restart again and again: the estimate goes on, and ends no later`, async t => {
    const all = wereAhead(count, hour)
    const endMs = all.nowMs - settleMs + hour
    for (const runMs of [0, 0, 20 * minute, ...Array.from({ length: 12 }, () => minute)]) {
      all.skip(runMs)
      restart(all, 0)
      t.same(leadsOf(all), each(all, hour))
    }
    all.skip(endMs - all.nowMs)
    all.run(settleMs)
    for (const { errors } of all.list) t.same(errors, [0, 0, 0])
  })

  t.test(`${count} of ${count} are down when the estimate would end: no date is early at their start`, async t => {
    const all = wereAhead(count, hour)
    all.skip(50 * minute)
    for (const machine of all.list) machine.stop()
    all.skip(20 * minute)
    const { clock } = (all.list[0]!.start(), all.list[0]!)
    t.equal(clock.dueMs() - leadsOf(all)[0]!, all.trueMs, 'even before a peer has responded')
    restart(all, 0)
    for (const { errors } of all.list) t.same(errors.slice(0, 2), [0, 0])
  })

  t.test(`${count} of ${count} boot a day back and are set: the lead lasts while deliveries wait`, async t => {
    const all = Machines.started(count)
    restart(all, hour, () => -day)
    for (const machine of all.list) machine.aheadMs = 0
    all.run(settleMs)
    t.same(leadsOf(all), each(all, day - hour))
    all.run(deliveryWaitMs)
    for (const { clock } of all.list) t.equal(clock.unconfirmedJump(), undefined)
  })
}

t.test('a clock that is more than a week behind the estimate is wrong', async t => {
  t.same(leadsOf(wereAhead(1, leadMsMax)), [leadMsMax])
  t.same(leadsOf(wereAhead(1, leadMsMax + minute)), [0])
})

t.test('a boot in 1970 has no lead, even after a run in 1970, and its running time raises the floor', async t => {
  for (const lastRunMs of [day, 1_700_000_000_000]) {
    const all = new Machines(1)
    restart(all, 0, () => lastRunMs - all.trueMs)
    restart(all, 0, () => minute - all.trueMs)
    const { keeper } = all.list[0]!
    t.ok(keeper.isEstimate)
    t.same(leadsOf(all), [0])
    t.same(keeper.lastRun.waits, [])
  }
})

for (const [title, behindMs] of [['in 1970', 1_700_000_000_000], ['three days back', 3 * day]] as const) {
  t.test(`all were ahead, and one boots ${title}: all go by the two right clocks`, async t => {
    const all = wereAhead(3, day)
    restart(all, 0, ({ member }) => member === 1 ? -behindMs : 0)
    for (const leadMs of leadsOf(all)) t.equal(Math.round(leadMs / 1000), day / 1000)
  })
}

t.test('a clock that a majority has contradicted is not believed when the peers stop', async t => {
  const all = Machines.started(3)
  const [behind, ...others] = all.list as [Machine, Machine, Machine]
  restart(all, 0, machine => machine === behind ? -day : 0)
  for (const machine of others) machine.stop()
  all.run(2 * minute)
  t.ok(behind.keeper.isEstimate)
  t.equal(leadsOf(all)[0], 0)
})
