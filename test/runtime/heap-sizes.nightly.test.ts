// own process: it sets V8's flags, and measures the heap
/** The sizes of the heap around collections, which also depend on V8's heuristics. */
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'
import t from 'tap'
import { MemoryBoard } from '../../src/runtime/memory-board.ts'
import { MemoryPressure } from '../../src/runtime/threads/memory-pressure.ts'
import { collectGarbage, collectStartGarbage, restrainEngine } from '../../src/runtime/threads/start-garbage.ts'

const mib = 2 ** 20

t.test('a collection at the brink shrinks the young generation, which stays small while V8 is restrained', async t => {
  const youngBytes = (): number => getHeapSpaceStatistics().find(space => space.space_name === 'new_space')!.space_size
  // V8 would learn to put the objects of a literal straight into the old generation.
  const allocate = (): unknown => Array.from({ length: 200_000 }, () => Object.create(Object.prototype) as object)
  const board = MemoryBoard.create(1, 512 * mib)
  board.publishBytes('brink', 60 * mib)
  board.publishBytes('used', 500 * mib)
  allocate()
  const grownBytes = youngBytes()
  restrainEngine(true)
  new MemoryPressure(board, 0, undefined).check()
  allocate()
  const heldBytes = youngBytes()
  t.ok(heldBytes < grownBytes / 2)
  restrainEngine(false)
  for (let i = 0; i < 5; i++) allocate()
  t.ok(youngBytes() > 2 * heldBytes)
})

t.test('at the brink, only a full broker collects a little garbage in one go from a heap above 64 MiB', async t => {
  collectGarbage()
  const liveMib = Math.ceil(80 - getHeapStatistics().used_heap_size / mib)
  const live = Array.from({ length: liveMib }, () => new Array<number>(mib / 8).fill(1))
  for (const recovering of [0, 1]) {
    let trims = 0
    const board = MemoryBoard.create(1, 512 * mib)
    board.publishBytes('brink', 60 * mib)
    board.publishBytes('used', 470 * mib)
    board.publish('recovering', recovering)
    const pressure = new MemoryPressure(board, 0, () => trims++)
    // The first check collects, which shows the size of the live heap. A trim follows each collection.
    for (let i = 0; i < 2; i++) pressure.check(true)
    live.push(new Array<number>(10 * mib / 8).fill(1))
    for (let i = 0; i < 2; i++) pressure.check(true)
    t.equal(trims, 1 + recovering)
  }
  t.ok(live.length > liveMib)
})

t.test('what nobody holds is collected, at once', async t => {
  // Held until the heap has been looked at with it.
  let held: unknown[] = Array.from({ length: 200_000 }, (_, i) => ({ i }))
  const before = getHeapStatistics().used_heap_size
  t.equal(held.length, 200_000)
  held = []
  collectStartGarbage(Infinity)
  t.ok(getHeapStatistics().used_heap_size < before - 2_000_000)
})
