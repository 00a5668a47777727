import t from 'tap'
import { Traffic } from '../../../src/actors/partition/traffic.ts'
import type { ThreadIndex } from '../../../src/base/ids.ts'

/** Runs a load of requests a millisecond, and returns when the first move is wanted, and where to. */
function firstMove (
  load: (ms: number) => readonly number[],
  options: { fresh?: boolean, ms?: number } = {}
): { at: number, to: number } | undefined {
  const traffic = new Traffic({ own: 0 as ThreadIndex, threads: 3, now: 0, fresh: options.fresh ?? true })
  for (let ms = 0; ms < (options.ms ?? 30_000); ms++) {
    for (const thread of load(ms)) {
      const to = traffic.count(thread, ms)
      if (to !== undefined) return { at: ms, to }
    }
  }
  return undefined
}

t.test('one busy connection on another thread draws the partition there, soon at first, later with patience', t => {
  const first = firstMove(() => [2])
  t.equal(first?.to, 2)
  t.ok(first!.at >= 500 && first!.at < 1000, `after ${first!.at} ms`)
  const again = firstMove(() => [1], { fresh: false })
  t.equal(again?.to, 1)
  t.ok(again!.at >= 10_000 && again!.at < 11_000, `after ${again!.at} ms`)
  t.end()
})

t.test('it stays when the requests are few, spread, its own, or change their thread', t => {
  t.equal(firstMove(ms => ms % 10 === 0 ? [1] : []), undefined, 'a hundred a second')
  t.equal(firstMove(ms => ms % 3 === 0 ? [0] : [1]), undefined)
  t.equal(firstMove(() => [0, 0, 0]), undefined)
  t.equal(firstMove(ms => [1 + Math.floor(ms / 250) % 2]), undefined)
  t.equal(firstMove(() => [77]), undefined, 'no thread has that index')
  t.end()
})

t.test('two windows with nine tenths of 200 requests a second move a partition, and one request less does not', async t => {
  /** Returns what the last of 1,280 requests yields in each window. */
  const moves = (windowMs: number, ownCount: number, now = 0): unknown[] => {
    const traffic = new Traffic({ own: 0 as ThreadIndex, threads: 2, now, fresh: true })
    return [1, 2].map(window => {
      for (let i = 1; i < 1280; i++) traffic.count(i <= ownCount ? 0 : 1, now + (window - 1) * windowMs)
      traffic.count(2, now)
      return traffic.count(1, now + window * windowMs)
    })
  }
  t.same([moves(6400, 128), moves(250, 0)], [[undefined, 1], [undefined, 1]])
  t.same([moves(6401, 128), moves(6400, 129), moves(249, 0)].flat().filter(to => to !== undefined), [])
})

t.test('the work counts each request, and each 4 KiB as another', async t => {
  const traffic = new Traffic({ own: 0 as ThreadIndex, threads: 1, now: 0, fresh: true })
  traffic.count(0, 0, 8192)
  traffic.count(5, 0)
  t.same([traffic.takeWork(), traffic.takeWork()], [4, 0])
})
