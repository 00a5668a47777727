/** The timing wheel against a plain list, with clocks that stand, crawl, jump ahead and go back. */
import fc from '../support/properties.ts'
import t from 'tap'
import { TimingWheel } from '../../src/runtime/timing-wheel.ts'

const day = 24 * 3_600_000
const start = 1_700_000_000_000

interface Task {
  readonly owner: number
  readonly item: number
  readonly due: number
  /** It was due before it was inserted. */
  readonly isLate: boolean
}

/** Everything from a moment to thousands of years, and mostly near the edges of slots. */
const distance = fc.oneof(
  fc.integer({ min: 0, max: 600 }),
  fc.tuple(fc.constantFrom(0, 8, 9, 16, 17, 24, 25, 32, 33, 41, 45), fc.integer({ min: -3, max: 3 })).map((
    [bits, more]
  ) => 2 ** bits + more),
  fc.integer({ min: 0, max: 60 * day })
)
const max = fc.constantFrom(1, 2, 7, 10_000)
const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constant('insert' as const),
      in: distance,
      isPast: fc.integer({ min: 0, max: 9 }).map(n => n === 0)
    })
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('remove' as const), owner: fc.nat(9) }) },
  {
    weight: 4,
    arbitrary: fc.record({ do: fc.constant('advance' as const), by: distance, max, isWhole: fc.boolean() })
  },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('advance' as const),
      by: distance.map(ms => -ms),
      max,
      isWhole: fc.boolean()
    })
  }
)

type Item = [owner: number, item: number]

/**
 * Calls the wheel as often as it has something to do at `now`, at most `callsMax` times. Returns what it handed out.
 */
function advance (wheel: TimingWheel, now: number, max: number, callsMax = Infinity): Item[] {
  const visited: Item[] = []
  let calls = 0
  do {
    if (++calls > 50_000) throw new Error('it never ends')
    const before = visited.length
    wheel.advance(now, (owner, item) => {
      visited.push([owner, item])
    }, max)
    if (visited.length - before > max) throw new Error('too many at a time')
  } while (calls < callsMax && wheel.nextDue <= now)
  return visited
}

t.test('property: all is handed out once, when it is due and in that order', async t => {
  t.doesNotThrow(() =>
    fc.assert(
      fc.property(fc.array(step, { maxLength: 200 }), steps => {
        let now = start
        /** Up to here all was handed out. */
        let doneMs = now
        const wheel = new TimingWheel(now)
        let tasks: Task[] = []
        let item = 0
        for (const one of steps) {
          if (one.do === 'insert') {
            const due = one.isPast ? now - one.in : now + one.in
            const owner = item % 10
            wheel.insert(owner, item, due)
            tasks.push({ owner, item, due, isLate: due <= now })
            item++
          } else if (one.do === 'remove') {
            wheel.removeOf(owner => owner === one.owner, 0, Infinity)
            tasks = tasks.filter(({ owner }) => owner !== one.owner)
          } else if (one.do === 'advance') {
            now += one.by
            doneMs = Math.min(doneMs, now)
            const visited = advance(wheel, now, one.max, one.isWhole ? Infinity : 1).map(([owner, item]) =>
              tasks.find(task => task.item === item && task.owner === owner)
            )
            if (
              new Set(visited).size !== visited.length || visited.some(task => task === undefined || task.due > now)
            ) return false
            const times = visited.filter(task => !task!.isLate).map(task => Math.max(task!.due, doneMs))
            if (times.some((due, index) => index > 0 && due < times[index - 1]!)) return false
            tasks = tasks.filter(task => !visited.includes(task))
            if (one.isWhole) {
              if (tasks.some(({ due }) => due <= now)) return false
              doneMs = now
            }
          }
          if (wheel.count !== tasks.length) return false
          if (wheel.nextDue > Math.min(...tasks.map(({ due }) => Math.max(due, now)))) return false
          if (tasks.length === 0 && wheel.nextDue !== Infinity) return false
        }
        return true
      }),
      { numRuns: 1000 }
    )
  )
})

t.test('what is due when it is inserted comes with the next advance, and not with the present one', async t => {
  const wheel = new TimingWheel(start)
  const visited: number[] = []
  const again = (_owner: number, item: number): void => {
    visited.push(item)
    if (item < 10) wheel.insert(1, item + 5, start)
  }
  wheel.insert(1, 1, start)
  wheel.insert(1, 2, start - day)
  t.equal(wheel.nextDue, start)
  wheel.advance(start, again, 100)
  t.same(visited, [1, 2])
  wheel.advance(start, again, 100)
  t.same(visited, [1, 2, 6, 7])
})

t.test('a slot with many entries is in place before it begins', async t => {
  const [count, max] = [50_000, 500]
  const wheel = new TimingWheel(start)
  const slotMs = 2 ** 16
  const begin = (Math.floor(start / slotMs) + 20) * slotMs
  // The entry that is due first is the last in its slot.
  const due = Float64Array.from({ length: count }, (_, item) => begin + count - 1 - item)
  for (const [item, at] of due.entries()) wheel.insert(0, item, at)
  let lateMs = 0
  let calls = 0
  // Each call takes a millisecond of this clock.
  for (let now = start; wheel.count > 0; now = Math.max(now + 1, wheel.nextDue)) {
    wheel.advance(now, (_owner, item) => {
      lateMs = Math.max(lateMs, now - due[item]!)
    }, max)
    if (++calls > 3 * count) throw new Error('it never ends')
  }
  t.equal(lateMs, 0)
})

t.test('memory grows with the entries, and is given back with the last one', async t => {
  const wheel = new TimingWheel(start)
  const { bytes } = wheel
  for (let item = 0; item < 100_000; item++) wheel.insert(65_535 - item % 2, 4_294_967_295 - item, start + item)
  t.equal(wheel.count, 100_000)
  t.ok(wheel.bytes > 100_000 * 16)
  wheel.removeOf(owner => owner === 65_534, 0, Infinity)
  t.equal(advance(wheel, start + day, 10_000).length, 50_000)
  t.equal(wheel.bytes, bytes)
  t.same(advance(wheel, start + day, 1), [])
})

t.test('times are whole milliseconds, owners are small', async t => {
  const wheel = new TimingWheel(start)
  for (const due of [start + 0.5, NaN, Infinity, 2 ** 53]) t.throws(() => wheel.insert(0, 0, due), /whole milliseconds/)
  for (const owner of [-1, 65_536]) t.throws(() => wheel.insert(owner, 0, start), /owner out of range/)
  t.throws(() => wheel.advance(start + 0.5, () => {}, 1), /whole milliseconds/)
  t.equal(wheel.count, 0)
})

t.test('a wheel that gives up its memory with the last entry of an owner works on', async t => {
  const wheel = new TimingWheel(0)
  // More than the places that an empty wheel keeps.
  for (let item = 0; item < 5000; item++) wheel.insert(0, item, item < 2500 ? 1_000_000 : 5)
  wheel.advance(5, () => {}, 10_000)
  t.equal(wheel.removeOf(() => true, 0, 10_000), 0)
  for (let item = 0; item < 10; item++) wheel.insert(1, item, 10)
  const due: number[] = []
  wheel.advance(20, (_owner, item) => due.push(item), 10_000)
  t.same([due.length, wheel.count, wheel.nextDue], [10, 0, Infinity])
})

t.test('a wheel gives back the memory of a burst while a few entries stay', async t => {
  const wheel = new TimingWheel(0)
  const { bytes } = wheel
  for (let item = 0; item < 50_000; item++) wheel.insert(item % 7, item, item % 10_000 === 9999 ? 40 * day - item : 5)
  wheel.advance(5, () => {}, 100_000)
  wheel.shrink(100)
  t.equal(wheel.bytes, bytes)
  const due: number[][] = []
  t.ok(wheel.advance(40 * day, (owner, item) => due.push([owner, item]), 100))
  t.same(due, [49_999, 39_999, 29_999, 19_999, 9999].map(item => [item % 7, item]))
})
