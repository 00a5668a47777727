import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { MemoryPool } from '../../src/console/memory-pool.ts'

function requestsOf (pool: MemoryPool) {
  const started: string[] = []
  const open = (name: string, waitMs = Infinity) => {
    const ended = new AbortController()
    const holder = { caller: { principal: name[0]! }, signal: ended.signal }
    const outcome = pool.reserve(holder, 60, { waitMs }).then(() => started.push(name), ({ code }) => code)
    return { holder, outcome, end: () => ended.abort() }
  }
  const settled = async (): Promise<string> => {
    await setImmediate()
    pool.checkInvariants()
    return started.splice(0).join()
  }
  return { open, settled }
}

t.test('one principal leaves room for another, and waiting principals take turns', async t => {
  const { open, settled } = requestsOf(new MemoryPool(100))
  const [a1, a2, , b1, , c1] = ['a1', 'a2', 'a3', 'b1', 'b2', 'c1'].map(name => open(name))
  t.equal(await settled(), 'a1,b1')
  for (const [ending, next] of [[a1, 'a2'], [b1, 'b2'], [a2, 'c1'], [c1, 'a3']] as const) {
    ending!.end()
    t.equal(await settled(), next)
  }
})

t.test('an unread response keeps its memory, and a request that ends or times out leaves the queue', async t => {
  const pool = new MemoryPool(100)
  const { open, settled } = requestsOf(pool)
  const [first, left, late] = [open('a1'), open('a2'), open('a3', 1), open('a4')]
  pool.keep(first.holder, 50)
  left.end()
  const alive = setInterval(() => {}, 1000)
  t.equal(await late.outcome.finally(() => clearInterval(alive)), 'TOO_MANY_WAITING')
  t.equal(await settled(), 'a1')
  pool.keep(first.holder, 49)
  t.equal(await settled(), 'a4')
  t.notOk(pool.hasWaiters)
})
