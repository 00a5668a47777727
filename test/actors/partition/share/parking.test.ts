/** Plays the sequences of events that parked keys can meet. */
import assert from 'node:assert/strict'
import t, { type Test } from 'tap'
import { clippedState, decodeState } from '../../../../src/actors/partition/share/saved-state.ts'
import { Codec } from '../../../../src/protocol/record/compression.ts'
import { frameBatch } from '../../../../src/protocol/record/records.ts'
import { batchesOf, Leader, lowerLimits, range } from './kit.ts'

const nothing = new Uint8Array(0)
const nameOf = (index: number): string => String.fromCharCode(0x100 + index)

function lagOf ({ saves, visible }: Leader): number {
  return visible.visibleEnd - saves.at(-1)!.startOffset - saves.at(-1)!.finishedCount
}

/** Accepts records until none has come for two seconds, and returns their offsets. */
function work (leader: Leader, countMax = Infinity): number[] {
  const done: number[] = []
  for (let idle = 0; idle < 40 && done.length < countMax;) {
    const offsets = leader.take('worker')
    leader.acknowledge('worker', 'accept', offsets)
    done.push(...offsets)
    idle = offsets.length > 0 ? 0 : idle + 1
    leader.pass(idle > 0 ? 50 : 1)
  }
  return done
}

/** Returns a leader with 1,000 records of the key `a`, whose first is locked, and then one of `b`. */
function blocked (t: Test): Leader {
  lowerLimits(t, { windowMax: 100 })
  const leader = new Leader('key', { lockMs: 600_000 }).append(...batchesOf('a'.repeat(1000)), 'b')
  assert.deepEqual(leader.take('slow', 1), [0])
  return leader
}

function parked (t: Test): Leader {
  const leader = blocked(t)
  assert.deepEqual(work(leader), [1000])
  return leader
}

function repair (leader: Leader, countMax?: number): number[] {
  assert.equal(leader.acknowledge('slow', 'accept', [0]).errorCode, 0)
  return work(leader, countMax)
}

t.test('a backlog behind one key counts as lag, and needs no more memory as it grows', async t => {
  const leader = parked(t)
  const { windowBytes } = leader.memory
  t.equal(lagOf(leader), 1000)
  leader.changeLeader()
  leader.append(...batchesOf('a'.repeat(4000)), 'c')
  t.same(work(leader), [5001])
  t.equal(lagOf(leader), 5000)
  t.ok(leader.memory.windowBytes <= windowBytes)
  t.ok(leader.saves.every(({ bytes }) => bytes.length < 120))
  t.same(repair(leader), [...range(1, 1000), ...range(1001, 5001)])
  t.same([lagOf(leader), leader.saves.at(-1)!.bytes[1]], [0, 1], 'the state has form 1 again')
})

t.test('a single member that asks for more than a slow key offers gets other keys', async t => {
  const leader = blocked(t)
  let offsets = [0]
  while (offsets.length === 1) {
    leader.pass(50)
    leader.acknowledge('slow', 'accept', offsets)
    offsets = leader.take('slow')
  }
  t.ok(offsets[0]! < 30 && offsets[1] === 1000)
})

t.test('a window that advances quickly parks nothing', async t => {
  const leader = blocked(t)
  t.equal(repair(leader).length, 1000)
  t.ok(leader.saves.every(({ bytes }) => bytes[1] === 1))
})

t.test('a new leader keeps what is parked', async t => {
  const leader = blocked(t)
  t.same(work(leader), [1000])
  leader.changeLeader()
  t.same(repair(leader, 99), range(1, 100))
  leader.changeLeader()
  t.same(work(leader), range(100, 1000))
})

t.test('deletion and compaction shorten a parked range', async t => {
  const leader = parked(t)
  leader.changeLeader()
  t.same(work(leader), [])
  leader.compact(500)
  leader.compact(950)
  leader.visible.logStart = 225
  t.same(repair(leader), [...range(225, 500), ...range(550, 950)])
  t.equal(lagOf(leader), 0)
})

t.test('the lag and the reported loss stay near the truth while retention deletes a growing backlog', async t => {
  lowerLimits(t, { windowMax: 100 })
  const leader = new Leader('key', { deliveryLimit: 0, backoffMs: 30_000 })
  const { visible } = leader
  // Each day brings 40 records of the failing key among 200, and the log keeps five days.
  for (let day = 1; day <= 30; day++) {
    if (day % 3 === 0) leader.changeLeader()
    visible.logStart = visible.visibleStart = 200 * Math.max(0, day - 5)
    leader.append('a----'.repeat(40))
    for (let poll = 0; poll < 12; poll++) {
      const { release = [], accept = [] } = Object.groupBy(leader.take('A'), n => n % 5 === 0 ? 'release' : 'accept')
      leader.acknowledge('A', 'release', release)
      leader.acknowledge('A', 'accept', accept)
      leader.pass(100)
    }
    const lag = lagOf(leader)
    if (day >= 5) assert(lag >= 200 && lag <= 400, `the lag on day ${day} is ${lag}`)
  }
  const lost = leader.reports.reduce((sum, report) => sum + Number(/^lost (\d+)/.exec(report)?.[1] ?? 0), 0)
  t.ok(Math.abs(lost - 1000) < 50, `${lost} of 1,000 deleted records are reported`)
})

for (
  const [limit, recordsMax, bytesMax, locksMax] of [
    ['as many records as the burst has keys', 4, 1 << 20, 2000],
    ['few bytes', 500, 90, 2000],
    ['the few locks of its group', 500, 1 << 20, 3]
  ] as const
) {
  t.test(`a member that is limited to ${limit} reaches the key behind a burst`, async t => {
    lowerLimits(t, { windowMax: 100, backlogSlots: 10 })
    const leader = new Leader('key', { locksMax }).append(...batchesOf('abcd'.repeat(500), 100), 'x')
    const done: number[] = []
    while (!done.includes(2000) && done.length < 500) {
      const offsets = leader.take('A', recordsMax, bytesMax)
      leader.pass(200)
      leader.acknowledge('A', 'accept', offsets)
      done.push(...offsets)
    }
    t.ok(done.includes(2000))
  })
}

t.test('a leader whose log has more of a key than was counted delivers its newest records too', async t => {
  const leader = blocked(t)
  const { batches } = leader
  leader.compact(500)
  t.same(work(leader), [1000])
  leader.changeLeader()
  leader.batches = batches
  t.same(repair(leader), range(1, 1000))
})

t.test('records that take the offsets of a lost part of a range are delivered once', async t => {
  const leader = parked(t)
  leader.changeLeader()
  leader.batches.length = 10
  leader.termEnd = leader.visible.visibleEnd = 500
  leader.append('caca')
  t.same(work(leader), [500, 502])
  t.same(repair(leader), [...range(1, 500), 501, 503])
})

t.test('a restored state keeps a range, under a hash that never changes', async t => {
  const { saves } = parked(t)
  const whole = saves.findLast(save => save.sequence === save.wholeSequence)!
  const restored = clippedState(whole.bytes, whole === saves.at(-1) ? nothing : saves.at(-1)!.bytes, 600, 1)
  t.match(restored, { startOffset: 0, finishedCount: 0 })
  const ranges = [...decodeState(restored.bytes, nothing, 0).parked.values()]
  t.same(ranges, [{ hash: 1_501_296_486_664_606, first: 10, end: 600, count: 590 }])
})

t.test('a batch that cannot be opened waits for all parked records', async t => {
  const leader = parked(t)
  leader.append(frameBatch({ records: [{ value: '' }], attributes: Codec.gzip }, Buffer.from('no gzip')), 'c')
  t.same(work(leader), [])
  t.same(repair(leader), [...range(1, 1000), 1001, 1002])
})

t.test('a damaged batch in a range stops only its key', async t => {
  const leader = parked(t)
  leader.changeLeader()
  leader.batches[10]![70]! ^= 1
  t.same(repair(leader), range(1, 500))
  t.same(work(leader.append('cac')), [1001, 1003])
  t.ok(leader.reports.includes('damaged 500'))
  leader.batches[10]![70]! ^= 1
  t.same(work(leader), [...range(500, 1000), 1002])
})

t.test('a group that gives up its order, and takes it up again, gets each parked record once', async t => {
  const leader = parked(t).append('aa')
  const setOrder = (isOrdered: boolean): void => {
    leader.settings = { ...leader.settings, isOrdered }
    leader.changeLeader()
  }
  setOrder(false)
  const done = repair(leader, 300)
  setOrder(true)
  done.push(...work(leader, 300))
  setOrder(false)
  t.same([...done, ...work(leader)], [...range(1, 1000), 1001, 1002])
})

t.test('without order, the scan of the saved slots gives no slot to a later record of a parked key', async t => {
  const leader = parked(t).append('c')
  t.same(leader.take('slow', 1), [1001])
  leader.append('aa')
  leader.settings = { ...leader.settings, isOrdered: false, inheritsLocks: true }
  leader.changeLeader()
  const done = work(leader, 1)
  t.ok(done.every(offset => offset < 1000))
  leader.settings = { ...leader.settings, isOrdered: true }
  leader.changeLeader()
  t.same([...done, ...repair(leader)], [...range(1, 1000), 1002, 1003])
})

for (const [keyCount, windowMax] of [[1, 10_000], [20, 10_000], [500, 10_000], [1, 100], [20, 100]] as const) {
  t.test(`other keys pass a burst of ${keyCount} keys in a window of ${windowMax}`, async t => {
    lowerLimits(t, { windowMax })
    const burst = range(0, 3 * windowMax).map(i => nameOf(i % keyCount)).join('')
    const leader = new Leader('key', { lockMs: 600_000 }).append(...batchesOf(burst, 1000), 'xyx')
    t.equal(leader.take('slow', keyCount).length, keyCount)
    t.same(work(leader), range(burst.length, burst.length + 3))
    t.equal(lagOf(leader), burst.length)
    t.ok(leader.describe().windowCount < windowMax)
  })
}

t.test('the longest chains are shortened until half of the window is free, and no further', async t => {
  lowerLimits(t, { windowMax: 1000 })
  // Up to five keys keep 100 slots each, and more keys share 500. In the last case, nine keys would keep 55 each.
  for (
    const [long, short, parkedCount] of [
      [[1, 600], [4, 100], 500],
      [[2, 450], [2, 50], 700],
      [[7, 130], [9, 10], 525]
    ] as const
  ) {
    const lengths = [long, short].flatMap(([keys, length]) => Array<number>(keys).fill(length))
    const heads = lengths.map((_, key) => nameOf(key)).join('')
    const rest = lengths.map((length, key) => nameOf(key).repeat(length - 1)).join('')
    const leader = new Leader('key', { lockMs: 600_000 }).append(heads, ...batchesOf(rest), 'x')
    t.equal(leader.take('slow', lengths.length).length, lengths.length)
    t.same(work(leader), [1000])
    t.hasStrict(leader.describe(), { parkedKeyCount: long[0], parkedCount })
  }
})
