import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { inOrder } from '../../src/base/overlap.ts'

const items = [0, 1, 2, 3, 4, 5, 6, 7]
const count = 3

/** Later items end sooner. */
function worker (failing?: number) {
  const seen = { begun: 0, inFlight: 0, inFlightMax: 0 }
  const work = async (item: number): Promise<number> => {
    seen.begun++
    seen.inFlightMax = Math.max(seen.inFlightMax, ++seen.inFlight)
    for (let turn = item; turn < items.length; turn++) await nextTurn()
    seen.inFlight--
    if (item === failing) throw new Error('refused')
    return item
  }
  return { seen, work }
}

async function collect (results: AsyncIterable<number>, into: number[]): Promise<void> {
  for await (const result of results) into.push(result)
}

t.test('results keep their order while a bounded number overlap', async t => {
  const { seen, work } = worker()
  t.same(await Array.fromAsync(inOrder(items, count, work)), items)
  t.equal(seen.inFlightMax, count)
})

t.test('a failure comes after the results before it, and no more work begins', async t => {
  for (const failing of items.slice(0, count)) {
    const { seen, work } = worker(failing)
    const results: number[] = []
    await t.rejects(collect(inOrder(items, count, work), results), /refused/)
    t.same(results, items.slice(0, failing))
    t.equal(seen.begun, count)
  }
})

t.test('a failure of the source comes after the results of its items', async t => {
  async function* source () {
    yield* items
    throw new Error('no more')
  }
  const results: number[] = []
  await t.rejects(collect(inOrder(source(), count, worker().work), results), /no more/)
  t.same(results, items)
})

t.test('a caller that leaves early waits for the work in flight', async t => {
  const { seen, work } = worker()
  for await (const result of inOrder(items, count, work)) if (result === 1) break
  t.equal(seen.begun, count + 1)
  t.equal(seen.inFlight, 0)
})
