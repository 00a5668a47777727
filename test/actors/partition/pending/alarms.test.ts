/** Registering slots with the timing wheel: each slot fires once it is due, whatever happens to slots and the clock. */
import t from 'tap'
import { Alarms, portionMin } from '../../../../src/actors/partition/pending/alarms.ts'
import { TimingWheelActor } from '../../../../src/actors/timing-wheel/timing-wheel.ts'
import type { ActorId } from '../../../../src/base/ids.ts'
import { PendingSlots, SlotState } from '../../../../src/storage/pending/slots.ts'
import type { Outbox } from '../../../../src/runtime/actor.ts'
import fc from '../../../support/properties.ts'

const hourMs = 3_600_000
const place = { segment: 0, position: 0, bytes: 10 }

/** One partition's alarms and the thread's wheel. A reported slot is ended if it is due, as a delivery would do. */
class Leader {
  nowMs = 100 * hourMs
  readonly slots = new PendingSlots()
  readonly wheel = new TimingWheelActor(() => this.nowMs, 0)
  isCrowded = false
  /** How many due messages wait for their delivery. */
  queued = 0
  readonly alarms = new Alarms(2 as ActorId, () => this.slots, () => this.isCrowded)
  readonly rang: number[] = []
  checks = 0
  reports = 0
  #id = 0
  #mail: object[] = []
  readonly #out = {
    self: 7,
    ask: () => 1,
    timer: () => 1,
    cancel: () => {},
    reportProgress: () => this.reports++,
    tell: (to: ActorId, message: { items: number[], nowMs: number }) => {
      if (to === 2) this.#mail.push(message)
      else this.#told(message)
    }
  } as unknown as Outbox

  constructor () {
    this.alarms.begin(this.#out)
  }

  put (dueMs: number, state: SlotState = SlotState.waiting, priority = 0): void {
    const slot = this.slots.set(this.#id++, {
      due: dueMs,
      state,
      idempotencyKey: '',
      priority,
      attempts: 0,
      token: 0
    }, place)
    this.alarms.set(slot)
  }

  reschedule (slot: number, dueMs: number): void {
    if (slot >= this.slots.end || this.slots.state(slot) === 0) return
    this.slots.setDue(slot, dueMs)
    this.alarms.set(slot)
    this.alarms.outdated()
  }

  end (slot: number): void {
    if (slot >= this.slots.end || this.slots.state(slot) === 0) return
    this.slots.remove(slot)
    this.alarms.outdated()
  }

  /** Runs until no message is left. @param queued  the length of the queue once a slot has been reported */
  settle (queued = this.queued): void {
    for (let isQuiet = false; !isQuiet;) {
      if (this.rang.length > 0) this.queued = queued
      this.alarms.flush(this.#out, this.queued)
      const mail = this.#mail.splice(0)
      for (const message of mail) this.wheel.receive(message as never, this.#out, 0)
      isQuiet = !this.wheel.followDate(this.#out, 0) && mail.length === 0
    }
  }

  #told ({ items, nowMs }: { items: number[], nowMs: number }): void {
    if (items.includes(2 ** 32 - 1)) this.checks++
    this.alarms.rang(items, nowMs, this.#out, this.queued)
    for (const slot of items) {
      if (slot >= this.slots.end || this.slots.state(slot) === 0 || this.slots.due(slot) > nowMs) continue
      this.rang.push(this.slots.id(slot))
      this.slots.remove(slot)
    }
  }

  get late (): number {
    let late = 0
    for (let slot = 0; slot < this.slots.end; slot++) {
      if (this.slots.state(slot) !== 0 && this.slots.due(slot) <= this.nowMs) late++
    }
    return late
  }
}

t.test('both passes of a long scan, and the wheel that gets its timers, report their progress', async t => {
  const leader = new Leader()
  for (let i = 0; i < 20_000; i++) leader.put(leader.nowMs + 1000)
  leader.settle()
  t.equal(leader.reports, 3)
})

t.test('no slot that is due is left, whatever its time and however the clock moves', async () => {
  const time = fc.oneof(fc.integer({ min: -hourMs, max: 3 * hourMs }), fc.integer({ min: -10, max: 10 }))
  const step = fc.oneof(
    fc.record({ do: fc.constant('put'), slot: fc.constant(0), ms: time }),
    fc.record({ do: fc.constantFrom('reschedule', 'end'), slot: fc.nat(20), ms: time }),
    fc.record({ do: fc.constant('pass'), slot: fc.constant(0), ms: time })
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), steps => {
      const leader = new Leader()
      for (const { do: what, slot, ms } of steps) {
        if (what === 'put') leader.put(leader.nowMs + ms)
        else if (what === 'reschedule') leader.reschedule(slot, leader.nowMs + ms)
        else if (what === 'end') leader.end(slot)
        else leader.nowMs += ms
        leader.settle()
        if (leader.late > 0) return false
      }
      return true
    }),
    { numRuns: 500 }
  )
})

t.test('the wheel knows only of what is due soon', async t => {
  const leader = new Leader()
  for (let i = 0; i < 1000; i++) leader.put(leader.nowMs + hourMs + i * 60_000)
  leader.settle()
  t.equal(leader.wheel.entries, 1, 'the next look')
  leader.nowMs += hourMs - 60_000
  leader.settle()
  t.equal(leader.rang.length, 0)
  t.ok(leader.wheel.entries > 5 && leader.wheel.entries < 20)
  leader.nowMs += 1000 * hourMs
  leader.settle()
  t.equal(leader.rang.length, 1000)
  t.equal(leader.wheel.entries, 0, 'nothing is left to wake up for')
})

t.test('what is long overdue is told, all of it', async t => {
  const leader = new Leader()
  const count = 15_000
  for (let i = 0; i < count; i++) leader.put(leader.nowMs + hourMs + (i * 7919 % count) * 10)
  leader.settle()
  leader.nowMs += 48 * hourMs
  leader.settle()
  t.equal(leader.rang.length, count, 'also what is more than one turn takes')
})

t.test('messages that are due just behind what the wheel knows do not lead to a look each', async t => {
  const leader = new Leader()
  for (let i = 0; i < 1000; i++) {
    leader.put(leader.nowMs + 600_000)
    leader.settle()
    leader.nowMs++
  }
  t.ok(leader.checks < 5, `${leader.checks} looks`)
})

t.test('none of those that are overdue by many days is forgotten', async t => {
  for (const days of [5, 7, 40, 20_000]) {
    const leader = new Leader()
    for (let i = 0; i < 100; i++) leader.put(leader.nowMs + hourMs + Math.floor(i * days * 24 * hourMs / 99))
    leader.settle()
    leader.nowMs += (days + 1) * 24 * hourMs
    leader.settle()
    t.equal(new Set(leader.rang).size, 100, `${days} days`)
    t.equal(leader.late, 0)
  }
})

t.test('a slot enters the wheel once, ten minutes ahead at most, whether it is new or found by a scan', async t => {
  for (const hasScanned of [false, true]) {
    const leader = new Leader()
    if (hasScanned) leader.settle()
    for (const ms of [599_999, 600_000, 600_001, 900_000, 900_001]) leader.put(leader.nowMs + ms)
    const entries = [0, 299_999, 1].map(ms => {
      leader.nowMs += ms
      leader.settle()
      return leader.wheel.entries
    })
    t.same(entries, [3, 3, 5], 'one entry is the next scan')
  }
})

t.test('a slot that no time can make due gets no timer, and causes no scan', async t => {
  for (const hasScanned of [false, true]) {
    const leader = new Leader()
    if (hasScanned) leader.settle()
    for (const state of [SlotState.inDoubt, SlotState.open, SlotState.condition, SlotState.schedule]) {
      for (const ms of [1000, hourMs]) leader.put(leader.nowMs + ms, state)
    }
    leader.settle()
    t.equal(leader.wheel.entries, 0)
  }
})

t.test('a backlog that crowds the memory falls due in portions, in order but for urgent messages', async t => {
  for (const dueTimes of [1, 7]) {
    const [leader, count] = [new Leader(), 10 * portionMin]
    leader.isCrowded = true
    leader.settle()
    for (let id = 0; id < count; id++) leader.put(leader.nowMs + 1000 + id % dueTimes)
    const urgent = count - 1
    leader.slots.setRare(urgent, { priority: 1 })
    for (let turn = 0; turn < 3; turn++) leader.settle()
    t.ok(leader.wheel.entries < 3 * portionMin)
    const byDue = (a: number, b: number): number => a % dueTimes - b % dueTimes || a - b
    const portions: number[][] = []
    while (leader.slots.count > 0 && portions.length < count) {
      leader.nowMs += 2000
      leader.queued = 0
      leader.settle(count)
      portions.push(leader.rang.splice(0).sort(byDue))
    }
    t.ok(portions[0]!.includes(urgent))
    t.equal(
      portions.flat().filter(id => id !== urgent).join(),
      Array.from({ length: urgent }, (_, id) => id).sort(byDue).join()
    )
  }
})

t.test('portions go on after a clock that was far ahead has been corrected', async t => {
  const [leader, count] = [new Leader(), 10 * portionMin]
  leader.isCrowded = true
  for (let id = 0; id < count; id++) leader.put(leader.nowMs + 1000)
  leader.queued = count
  leader.nowMs += 24 * hourMs
  leader.settle()
  t.ok(leader.late > 0, 'the next portion waits for the deliveries')
  leader.nowMs -= 23 * hourMs
  leader.queued = 0
  for (let turn = 0; turn < count / portionMin; turn++) {
    leader.nowMs += 1000
    leader.settle()
  }
  t.equal(leader.late, 0)
})

t.test('a backlog of any priority falls due in portions, and more urgent messages overtake it', async t => {
  for (const priority of [10, 5000]) {
    const [leader, count] = [new Leader(), 10 * portionMin]
    leader.isCrowded = true
    leader.queued = count
    for (let id = 0; id < count; id++) leader.put(leader.nowMs - 1000, SlotState.waiting, priority)
    leader.settle()
    t.ok(leader.rang.length < 2 * portionMin, `portions at ${priority}`)
    leader.put(leader.nowMs, SlotState.waiting, priority - 1)
    leader.settle()
    t.equal(leader.rang.at(-1), count, `overtaken at ${priority}`)
  }
})

t.test('an urgent held message does not expire ahead of the backlog, which may release it', async t => {
  const [leader, count] = [new Leader(), 10 * portionMin]
  leader.isCrowded = true
  leader.queued = count
  for (let id = 0; id < count; id++) leader.put(leader.nowMs - 1000)
  leader.put(leader.nowMs, SlotState.held, 1)
  leader.settle()
  t.notOk(leader.rang.includes(count))
})
