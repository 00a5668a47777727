/** What a leader sends to the group's coordinator, and when. */
import t from 'tap'
import { HolderNews } from '../../../../src/actors/partition/share/holder-news.ts'
import { noKey } from '../../../../src/actors/partition/share/key-chains.ts'
import { LeaderReports } from '../../../../src/actors/partition/share/leader-reports.ts'
import { finished, type RecordState, undelivered } from '../../../../src/actors/partition/share/record-state.ts'
import { encodeRuns, readRuns } from '../../../../src/actors/partition/share/runs.ts'
import { clippedState, decodeState, encodeState } from '../../../../src/actors/partition/share/saved-state.ts'
import { StateStore } from '../../../../src/actors/partition/share/state-store.ts'
import { Window } from '../../../../src/actors/partition/share/window.ts'
import { decode } from '../../../../src/base/encoding/msgpack.ts'
import { Leader, lowerLimits, range } from './kit.ts'

const none = new Uint8Array(0)
const locked: RecordState = { ...undelivered, deliveryCount: 1, memberId: 'A', until: 9000 }
const windowWith = (states: readonly RecordState[]): Window => new Window(states.length, new Map(states.entries()))
const textOf = (state: RecordState): string => Object.values({ ...state, savedIndex: 0 }).join()

t.test('a new leader gets every column of a record, with times that count from its own clock', async t => {
  const expired = { memberId: 'B', deliveryCount: 1, barredUntil: 7000 }
  const failing = { ...undelivered, deliveryCount: 2 }
  const pairs: Array<[RecordState, Partial<RecordState>]> = [
    [locked, { until: 104_000, isInherited: true }],
    [{ ...locked, firmUntil: 6000 }, { until: 104_000, firmUntil: 101_000, isInherited: true }],
    [{ ...locked, firmUntil: 4000 }, { until: 104_000, firmUntil: 100_001, isInherited: true }],
    [{ ...locked, firmUntil: 9000 }, { until: 104_000, firmUntil: 0, isInherited: true }],
    [{ ...failing, failedAt: 4001, until: 10 }, { failedAt: 100_000, until: 100_001 }],
    [{ ...failing, failedAt: 4000, lockExpiries: 2, groupSize: 4 }, { failedAt: 99_000 }],
    [{ ...failing, failedAt: 1500, expired }, { failedAt: 97_000, expired: { ...expired, barredUntil: 102_000 } }]
  ]
  const bytes = encodeState(windowWith(pairs.map(([state]) => state)), true, 1, 5000)
  t.same(
    [...decodeState(bytes, none, 100_000).records.values()].map(state => [textOf(state), state.expired]),
    pairs.map(([state, changes]) => [textOf({ ...state, ...changes }), changes.expired ?? null])
  )
})

t.test('a state has the second form only if it needs it', async t => {
  const formOf = (state: RecordState): number => decode<number[]>(encodeState(windowWith([state]), true, 1, 0))[0]!
  const suspect = { ...locked, groupSize: 2 }
  const postponed = { ...undelivered, until: 9000, dueDateMs: 9000, postponements: 1 }
  t.same([locked, suspect, postponed].map(formOf), [1, 2, 2])
})

t.test('parked keys keep their deletions, and a save of changes lists only those that have changed', async t => {
  const ranges = [1, 2].map(hash => ({
    hash,
    first: 5,
    end: 50,
    count: 9,
    deletion: { reported: hash, mark: 40, marked: 7 }
  }))
  const window = new Window(50, new Map(), ranges)
  window.add(1)
  const whole = encodeState(window, true, 1, 0)
  window.trackChanges()
  window.add(2)
  window.unpark(new Map())
  const changes = encodeState(window, false, 1, 0)
  t.same([window.trackedEnd, [...decodeState(changes, none, 0).parked.keys()]], [51, [2]])
  t.same(
    [...decodeState(whole, changes, 0).parked.values()],
    ranges.map(one => ({ ...one, end: 50 + one.hash, count: 10 }))
  )
})

t.test('a state may have more runs than the encoder has room for at first', async t => {
  const states = range(0, 17_000).map(offset => offset % 2 === 0 ? locked : undelivered)
  const { records } = decodeState(encodeState(windowWith(states), true, 1, 0), none, 0)
  t.same(
    [records.size, records.entries().every(([offset, { deliveryCount }]) => deliveryCount + offset % 2 === 1)],
    [17_000, true]
  )
})

t.test('a restored state keeps its term, unless the restored log has not reached it', async t => {
  const whole = encodeState(new Window(100, new Map()), true, 3, 0)
  t.match(decodeState(clippedState(whole, none, 200, 4).bytes, none, 0), { end: 100, term: 3 })
  t.match(decodeState(clippedState(whole, none, 50, 2).bytes, none, 0), { end: 50, term: 2 })
})

t.test('a restored state gives locked records back, and ends back-offs', async t => {
  const whole = encodeState(windowWith([locked, { ...undelivered, deliveryCount: 1, until: 500 }]), true, 1, 0)
  const { records } = decodeState(clippedState(whole, none, 9, 1).bytes, none, 0)
  t.match([...records.values()], [0, 1].map(deliveryCount => ({ deliveryCount, memberId: null, until: 0 })))
})

t.test('changes are saved until they have cost as much as a whole state, with a byte for 16 of its slots', async t => {
  const leader = new Leader('none')
  leader.replica.log.termAt = offset => offset
  const store = new StateStore('workers', leader.io)
  const empty = windowWith([])
  t.same([1, 2, 3].map(() => store.buildSave(empty, 0).wholeSequence), [1, 1, 3])
  const window = new Window(0, new Map())
  while (window.count < 1900) window.add(noKey)
  for (const slot of range(0, 1900)) window.set(slot, slot < 300 ? finished : locked)
  const [whole, ...later] = range(0, 20).map(() => store.buildSave(window, 0))
  const changeCount = Math.ceil((whole!.bytes.length + 1600 / 16) / later[0]!.bytes.length)
  t.equal(later.findIndex(({ sequence, wholeSequence }) => sequence === wholeSequence), changeCount)
  t.equal(decodeState(whole!.bytes, none, 0).term, 1899, 'the term is that of the last offset')
})

t.test('saves keep to their byte rate, after a burst of 100 ms', async t => {
  lowerLimits(t, { saveBytesPerSecond: 50 })
  const leader = new Leader('none').append('a')
  leader.pass(999)
  leader.take('A')
  leader.acknowledge('A', 'accept', [0])
  leader.pass(3000)
  t.same(leader.requests, [
    { kind: 'open-share-state', at: 1000, waitMs: 2000, timeoutMs: 2250 },
    { kind: 'save-share-state', at: 1000, waitMs: 2000, timeoutMs: 2250 },
    { kind: 'save-share-state', at: 900 + 20 * leader.saves[0]!.bytes.length, waitMs: 2000, timeoutMs: 2250 }
  ])
})

t.test('a failed save is repeated with a back-off, as a whole state', async t => {
  const leader = new Leader('none').append('-'.repeat(50))
  leader.take('A')
  leader.acknowledge('A', 'accept', [0])
  leader.coordinator = 'absent'
  leader.acknowledge('A', 'accept', [1])
  leader.pass(200)
  leader.coordinator = 'up'
  leader.pass(200)
  t.same(leader.requests.slice(-4).map(({ at }) => at), [1, 51, 151, 351])
  t.same(leader.saves.map(({ sequence, wholeSequence }) => sequence === wholeSequence), [true, false, true])
})

t.test('a leader checks its state every five seconds while a fetch waits, and at once for a new member', async t => {
  const leader = new Leader('none')
  leader.take('A')
  leader.pass(6000)
  leader.subscribe('A')
  leader.pass(7000)
  leader.subscribe('A')
  leader.pass(1)
  leader.subscribe('B')
  t.same(leader.requests.filter(({ kind }) => kind === 'check-share-state').map(({ at }) => at), [6001, 11_001, 13_002])
})

t.test('a leader remembers a bounded number of member ids', async t => {
  for (const [count, checkAt] of [[23, 7], [24, 0]] as const) {
    const store = Object.assign(new StateStore('workers', new Leader('none').io), { members: 3 })
    for (const member of range(0, count)) store.noteMember(`${member}`)
    store.checkAt = 7
    store.noteMember('0')
    t.equal(store.checkAt, checkAt)
  }
  const reports = new LeaderReports()
  for (const member of range(0, 2001)) reports.noteFetch(`${member}`, 0)
  t.equal(reports.take(true, 0)!.fetchers.length, 2000)
})

t.test('recent fetchers are reported once a second, and losses with every save until one succeeds', async t => {
  const reports = new LeaderReports()
  reports.noteFetch('A', 1000)
  t.same([reports.take(false, 6000), reports.take(true, 6999)], [{ fetchers: ['A'], lostCount: 0 }, undefined])
  reports.noteFetch('B', 1999)
  t.same(reports.take(true, 7000), { fetchers: [], lostCount: 0 })
  reports.lostCount = 3
  t.same([false, true, true].map(isSave => reports.take(isSave, 7001)?.lostCount), [undefined, 3, 3])
  reports.lostCount++
  reports.confirm()
  t.equal(reports.lostCount, 1)
})

t.test('news about holders is passed on once', async t => {
  const news = new HolderNews()
  news.overdue.add('A')
  news.renewing.add('B')
  t.same([news.takeReport(), news.takeReport()], [{ overdue: ['A'], renewing: ['B'] }, { overdue: [], renewing: [] }])
  const facts = { leaders: 2, gone: ['A'], renewing: ['B'] }
  news.receive(facts)
  news.receive({ leaders: 3, gone: [], renewing: [] })
  t.same([news.unread, news.leaders], [facts, 3])
})

t.test('neighbours with the same state are one run, and a clipped state ends before its limit', async t => {
  const window = new Window(9, new Map([0, 1, 2, 4, 5].map(offset => [offset, locked])))
  t.same([...readRuns(encodeRuns(window, -1).bytes)], [[3, 3], [1, 1], [2, 3], [3, 1]])
  const clipped = clippedState(encodeState(window, true, 1, 0), none, 5, 1)
  t.same([...decodeState(clipped.bytes, none, 0).records.keys()], [0, 1, 2, 4])
})

t.test('offsets without records need a save only if the progress passes them', async t => {
  const [idle, busy] = [windowWith([]), windowWith([])]
  busy.add(noKey)
  for (const window of [idle, busy]) window.skipTo(5)
  t.same([idle.isUnsaved, busy.isUnsaved], [true, false])
})

t.test("a new state starts at the coordinator's offset, unless the log has not reached it", async t => {
  const leader = new Leader('none').append('abcd')
  Object.assign(leader.visible, { visibleStart: 1, visibleEnd: 3 })
  const store = Object.assign(new StateStore('workers', leader.io), { settings: leader.settings })
  t.same([-1, 0, 4, 5].map(offset => store.chooseStart(offset)), [1, 0, 4, 3])
  store.settings = { ...store.settings, deliveryLimit: 0 }
  t.hasStrict(
    store.inherit(locked),
    { memberId: null, deliveryCount: 1 },
    'without a limit, a freed lock stays counted'
  )
})
