/** Which keys are parked, how their ranges shrink, and when the second scan gives them slots. */
import t from 'tap'
import { BufferPool } from '../../../../src/actors/partition/buffer-pool.ts'
import { type ChunkRead, ChunkReader } from '../../../../src/actors/partition/share/chunk-reader.ts'
import { Chunk } from '../../../../src/actors/partition/share/chunk.ts'
import { noKey } from '../../../../src/actors/partition/share/key-chains.ts'
import { ScanThrottle } from '../../../../src/actors/partition/share/parking/scan-throttle.ts'
import { ParkedKeys, type ParkedRange, uncount } from '../../../../src/actors/partition/share/parking/parked-keys.ts'
import { Parking } from '../../../../src/actors/partition/share/parking/parking.ts'
import { Refill } from '../../../../src/actors/partition/share/parking/refill.ts'
import { finished, type RecordState, undelivered } from '../../../../src/actors/partition/share/record-state.ts'
import { Scan } from '../../../../src/actors/partition/share/scan.ts'
import { Window } from '../../../../src/actors/partition/share/window.ts'
import type { Outbox } from '../../../../src/runtime/actor.ts'
import { batchesOf, batchOf, Leader, lowerLimits, range } from './kit.ts'

const failed: RecordState = { ...undelivered, deliveryCount: 1, failedAt: 1 }
const hashOf = (key: string): number => new Chunk(0, 1, new BufferPool(), batchOf(key), true, true).keyAt(0)

t.test("a range holds its key's offsets from its first to before its end", async t => {
  const parked = new ParkedKeys()
  parked.add({ hash: 7, first: 10, end: 20, count: 5 })
  t.same([9, 10, 19, 20].map(offset => parked.holds(offset, 7)), [false, true, true, false])
  t.same([parked.holds(15, 8), parked.mayHold(15), parked.mayHold(20)], [false, true, false])
})

t.test('deletion reports a share of a range, and lowers its count when it reaches an earlier end', async t => {
  const parked = new ParkedKeys()
  parked.add({ hash: 7, first: 100, end: 200, count: 50 })
  const drop = (logStart: number): number[] => {
    const lost = parked.dropBelow(logStart)
    parked.settle()
    return [lost, parked.count]
  }
  t.same([drop(100), drop(120)], [[0, 50], [10, 50]])
  for (const offset of range(290, 300)) parked.append(7, offset)
  t.same([drop(156), drop(200)], [[10, 60], [12, 10]])
  uncount(parked.get(7)!, 4)
  t.same(parked.get(7)!.deletion, { reported: 0, mark: 300, marked: 6 })
  t.same([drop(298), parked.get(7)!.deletion], [[6, 2], { reported: 2, mark: 300, marked: 2 }])
  t.same([drop(400), parked.size, parked.start], [[1, 0], 0, Infinity])
})

/** Returns a window with so many slots of each key, and slots without a key up to 100. */
function full (...lengths: number[]): Window {
  const window = new Window(0, new Map())
  for (const [key, length] of lengths.entries()) for (let left = length; left > 0; left--) window.add(key)
  while (window.count < 100) window.add(noKey)
  return window
}

/** Returns how many records of each key are parked after attempts at these times. */
function park (window: Window, times = [1000, 1500], parking = new Parking(window)): number[] {
  for (const now of times) parking.makeRoom(100, now)
  window.checkInvariants()
  return [...window.parked.values()].map(({ count }) => count)
}

t.test('the longest chains are parked until half of the window is free', async t => {
  t.same([park(full(30, 60)), park(full(31, 59))], [[50], [49, 21]])
  t.same(park(full(...Array(10).fill(10))), Array(10).fill(5), 'many keys keep fewer slots each')
  const delivered = full(60)
  delivered.set(14, failed)
  t.same(park(delivered), [45], 'a record that was delivered keeps its slot')
  lowerLimits(t, { parkedKeysMax: 1 })
  t.same(park(full(31, 59)), [49])
})

t.test('a failing key is parked at once, and a healthy one if the window advances slowly', async t => {
  const failing = full(30, 60)
  failing.set(0, failed)
  t.same([park(failing, [1000]), park(failing, [1000])], [[29], [29, 50]])
  const idle = full(60)
  t.same([park(idle, [1000, 1499]), idle.isUnsaved], [[], false])
  for (const [advance, parked] of [[49, [50]], [50, []]] as const) {
    const window = full(60)
    const parking = new Parking(window)
    park(window, [1000], parking)
    window.skipTo(100 + advance)
    t.same(park(window, [1500], parking), parked)
  }
})

t.test('an attempt that frees less than a tenth of the window is not repeated at once', async t => {
  for (const [length, retryAt] of [[19, 1600], [20, 1100]] as const) {
    const window = full(length)
    const parking = new Parking(window)
    park(window, undefined, parking)
    t.equal(parking.retryAt, retryAt)
  }
})

/** A log in which all records with a key are parked, unless `records` gives them slots. A read finds 20 records. */
function setUp (keys: string, isOrdered = true, records = new Map<number, RecordState>()) {
  const leader = Object.assign(new Leader('key'), { isInMemory: true }).append(...batchesOf(keys, 10))
  const offsets = range(0, keys.length).filter(offset => keys[offset] !== '-' && !records.has(offset))
  const ranges = Array.from(
    Map.groupBy(offsets, offset => keys[offset]!),
    ([key, own]): ParkedRange => ({ hash: hashOf(key), first: own[0]!, end: own.at(-1)! + 1, count: own.length })
  )
  const window = new Window(keys.length, records, ranges)
  const reader = new ChunkReader(leader.io, leader.settings)
  const throttle = new ScanThrottle({ endsAt: 0 })
  const refill = new Refill(window, reader, throttle, isOrdered)
  const reads: ChunkRead[] = []
  const out = { effect: ({ run }) => run(read => reads.push(read as never)) } as Outbox
  const slots = (): number[] =>
    range(window.firstSlot, window.slotEnd).map(slot => window.offsetAt(slot))
      .filter(offset => window.stateOf(offset) !== finished)
  /** Returns the offsets that get slots. */
  const advance = (windowMax: number, now: number): number[] => {
    const before = slots()
    for (const read of reads.splice(0)) reader.receive(read, out, now)
    refill.advance(windowMax, out, now)
    window.checkInvariants()
    return slots().filter(offset => !before.includes(offset))
  }
  const finish = (offsets: number[]): void => offsets.forEach(offset => window.set(window.slotFrom(offset), finished))
  return { leader, window, reader, throttle, refill, out, advance, finish }
}

t.test('keys share their reads, and get more slots when one of them has eight left', async t => {
  const { refill, advance, finish } = setUp('ab'.repeat(50))
  t.same([refill.dueAt(5), advance(200, 5), refill.dueAt(5)], [6, range(0, 20), 6 + 20 / 4000])
  finish([0])
  t.same([advance(200, 7), refill.dueAt(7)], [[], Infinity])
  finish([2])
  t.same([refill.dueAt(7), advance(200, 7)], [8, range(20, 40)])
})

t.test('a key gets a tenth of a small window, and more when half of that is left', async t => {
  const { throttle, advance, finish } = setUp('ab'.repeat(50))
  t.same(advance(40, 1), range(0, 8))
  finish([0])
  t.same(advance(40, 5), [])
  finish([2])
  t.same(advance(40, 5), [8, 10])
  finish([4, 6])
  t.same([advance(40, 6), advance(40, throttle.resumeAt)], [[], [12, 14]])
})

t.test('a full window gives each key its head, and a failing key gets no more', async t => {
  for (const [room, expected] of [[0, [0, 1]], [3, [0, 1, 2]]] as const) {
    const { leader, window, advance } = setUp('ab'.repeat(50))
    leader.append('-'.repeat(40))
    while (window.count < 40 - room) window.add(noKey)
    t.same(advance(40, 1), expected)
  }
  const { window, refill, advance } = setUp('ab'.repeat(50), true, new Map([[0, failed]]))
  t.same([advance(40, 1), refill.dueAt(1)], [[], Infinity], 'the slots of a saved state are scanned first')
  window.add(hashOf('a'))
  t.same(advance(40, 1), [1, 3, 5, 7])
})

t.test('without order, parked records fill the window', async t => {
  const { advance, finish } = setUp('ab'.repeat(50), false)
  t.same([advance(5, 1), advance(5, 5)], [range(0, 5), []])
  finish([3])
  t.same(advance(5, 5), [5])
})

t.test('every other read is for the key that is furthest behind, and the rest take turns', async t => {
  lowerLimits(t, { cacheBytesMax: 0 })
  const { advance, finish } = setUp([...'abc'].map(key => key.repeat(40)).join(''))
  const firsts = range(0, 6).map(round => {
    const offsets = advance(100, 5 * round)
    finish(offsets)
    return offsets[0]
  })
  t.same(firsts, [0, 40, 10, 80, 20, 50])
})

t.test('a round passes over 16 cached chunks', async t => {
  const { window, reader, out, advance } = setUp(`a${'-'.repeat(398)}a`)
  for (const index of range(0, 20)) reader.load(20 * index, 1, out, 1)
  t.same([advance(100, 1), window.parked.start], [[0], 320])
  t.same([advance(100, 5), window.parked.size], [[399], 0])
})

t.test('the second scan pays for the bytes that it has read and passed over', async t => {
  lowerLimits(t, { scanBytes: 1, passedBytesPerSecond: 1000 })
  for (const isInMemory of [true, false]) {
    const { leader, reader, throttle, refill, advance, finish } = setUp('a'.repeat(100))
    leader.isInMemory = isInMemory
    if (!isInMemory) t.same([advance(50, 100), refill.dueAt(100)], [[], Infinity])
    finish(advance(50, 100))
    const resumeAt = 90 + 0.75 * reader.find(0)!.bytes
    t.equal(throttle.resumeAt, resumeAt)
    t.same(
      [advance(50, resumeAt), throttle.resumeAt],
      [range(5, 10), resumeAt + 1 + 5 / 4000],
      'a cached chunk is free'
    )
  }
})

t.test('the second scan pauses after a failed read, and for a range that is not readable yet', async t => {
  const failing = setUp('a'.repeat(20))
  failing.leader.visible.plan = () => undefined
  t.same([failing.advance(100, 5), failing.refill.dueAt(5)], [[], 115])
  const { leader, refill, advance } = setUp('a'.repeat(20))
  leader.visible.visibleEnd = 0
  t.same([advance(100, 5), refill.dueAt(5)], [[], 105])
  leader.visible.visibleEnd = 20
  t.same(advance(100, 105), range(0, 10))
})

t.test('the first scan pays for the parked records that it passes, and does not cache them', async t => {
  lowerLimits(t, { scanBytes: 1, passedBytesPerSecond: 1000 })
  const { leader, window, reader, out, advance } = setUp('a'.repeat(20))
  advance(40, 1)
  leader.append('a'.repeat(10), 'b'.repeat(10), 'a'.repeat(10))
  const scan = Object.assign(new Scan(window, reader, true, leader.io), { windowMax: 40 })
  scan.step(out, 100)
  const resumeAt = 90 + reader.find(20)!.bytes / 2
  t.same([window.parkedCount, scan.canContinue, leader.memory.scanQueue.endsAt], [26, false, resumeAt])
  scan.advance(out, 100)
  t.same([scan.dueAt(100), scan.dueAt(resumeAt)], [resumeAt, Infinity])
  scan.advance(out, resumeAt)
  t.same([scan.canContinue, scan.step(out, resumeAt), window.parkedCount, reader.find(40)], [true, true, 36, undefined])
})
