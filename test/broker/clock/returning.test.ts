/** The sequences of events in which a broker must, or must not, take the date of its deletions from its peers. */
import t from 'tap'
import { deletionWaitMs } from './kit.ts'
import { type Machine, Machines } from './machines.ts'

const [minute, day] = [60_000, 86_400_000]
/** Every broker asks its peers twice in this time. */
const exchangeMs = 10_000
const three = (all: Machines) => all.list as [Machine, Machine, Machine]
/** How far a broker's deletions are ahead of the true date, rounded to minutes. */
const expiryErrorMs = ({ errors }: Machine): number => Math.round(errors[2] / 60) * minute + 0

/** Returns a cluster whose first broker has been down for a day. */
function withAbsentBroker (count: number, tellsDates?: boolean): Machines {
  const all = Machines.started(count, tellsDates)
  all.list[0]!.stop()
  all.skip(day)
  all.run(2 * exchangeMs)
  return all
}

for (const [count, running] of [[3, 2], [3, 1], [2, 1], [5, 2]] as const) {
  t.test(`a broker returns while ${running} of ${count} run: it deletes by the present date at once`, async t => {
    const all = withAbsentBroker(count)
    const [a] = three(all)
    for (const machine of all.list.slice(1 + running)) machine.stop()
    all.run(2 * exchangeMs)
    a.start()
    all.run(150)
    t.equal(expiryErrorMs(a), 0)
    t.same(a.keeper.lastRun.waits, [], 'its next start does not wait either')
  })
}

t.test('a broker returns while its peers tell no dates: it waits until they do', async t => {
  const all = withAbsentBroker(3, false)
  const [a] = three(all)
  a.start()
  all.run(exchangeMs)
  t.equal(expiryErrorMs(a), -day)
  all.tellsDates = true
  all.run(exchangeMs)
  t.equal(expiryErrorMs(a), 0)
})

t.test('a broker returns with a clock that is ahead: it deletes by the date of the others', async t => {
  const all = withAbsentBroker(3)
  const [a] = three(all)
  a.aheadMs = day
  a.start()
  all.run(exchangeMs)
  t.equal(expiryErrorMs(a), 0)
  t.equal(a.worst.earlyDeletionMs, 0)
})

t.test('a broker returns while the others wait out a shorter downtime: it stays as far behind as they', async t => {
  const all = withAbsentBroker(3)
  const [, b, c] = three(all)
  const downMs = 10 * minute
  for (const machine of [b, c]) machine.stop()
  all.skip(downMs)
  for (const machine of all.list) machine.start()
  all.run(exchangeMs)
  t.same(all.list.map(expiryErrorMs), [-downMs, -downMs, -downMs])
})

t.test('one machine of three sleeps for a day: it deletes by the present date when it wakes', async t => {
  const all = Machines.started(3)
  const [a] = three(all)
  all.skip(a.sleptMs = day)
  all.run(exchangeMs)
  t.equal(expiryErrorMs(a), 0)
})

t.test('all clocks are ahead, and one broker starts on a new folder: the others keep waiting', async t => {
  const all = Machines.started(3)
  const [a, b, c] = three(all)
  for (const machine of all.list) machine.aheadMs = day
  a.start()
  a.keeper.compareWith([])
  all.run(2 * minute)
  t.same([a, b, c].map(expiryErrorMs), [day, 0, 0])
})

t.test('all clocks were believed ahead, and jump again after a correction: late responses end no wait', async t => {
  const all = Machines.started(3)
  const jump = (aheadMs: number, lastsMs: number): void => {
    for (const machine of all.list) machine.aheadMs = aheadMs
    all.run(lastsMs)
  }
  let sent = 0
  all.copies = 2
  all.delayMs = () => sent++ % 2 * 15_000
  jump(day, 2 * minute)
  all.skip(deletionWaitMs)
  all.run(2 * exchangeMs)
  t.same(all.list.map(expiryErrorMs), [day, day, day])
  jump(0, exchangeMs)
  jump(day, 2 * minute)
  t.same(all.list.map(expiryErrorMs), [0, 0, 0])
})
