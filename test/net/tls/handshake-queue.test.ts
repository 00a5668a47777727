import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { type Handshake, HandshakeQueue, readingMax } from '../../../src/net/tls/handshake-queue.ts'

/** A queue on a virtual clock, which the handshakes advance by their cost. */
function setUp () {
  let now = 0
  let due: { readonly at: number, readonly callback: () => void } | undefined
  const later = (delayMs: number, callback: () => void): () => void => {
    due = { at: now + delayMs, callback }
    return () => {}
  }
  const queue = new HandshakeQueue({
    clock: { monotonicMs: () => now, wallMs: () => now },
    afterTurn: callback => later(0, callback),
    later
  })
  const begun: string[] = []
  const reading = new Set<Handshake>()
  const seen = { readingMost: 0, resumed: new Set<Handshake>() }
  const read = (handshake: Handshake): void => {
    seen.readingMost = Math.max(seen.readingMost, reading.add(handshake).size)
  }
  const add = (host: string, { costMs = 2, stalls = false } = {}): Handshake => {
    const handshake: Handshake = {
      host,
      begin: () => {
        begun.push(host)
        now += costMs
        if (stalls) read(handshake)
        else queue.remove(handshake)
      },
      pause: () => reading.delete(handshake),
      resume: () => {
        seen.resumed.add(handshake)
        read(handshake)
      }
    }
    queue.add(handshake)
    return handshake
  }
  /** Runs until nothing is due before `endMs`, and returns the time. */
  const run = async (endMs = Infinity): Promise<number> => {
    while (due !== undefined && due.at <= endMs) {
      const { at, callback } = due
      now = at
      due = undefined
      callback()
      await nextTurn()
    }
    return now
  }
  return { queue, add, run, begun, seen }
}

t.test('a few handshakes begin at once, and many get a quarter of the time', async t => {
  const { add, run, begun } = setUp()
  for (let i = 0; i < 5; i++) add('a')
  t.same(begun, [], 'not within the call')
  t.equal(await run(), 10)
  for (let i = 0; i < 1000; i++) add('a')
  const tookMs = await run()
  t.equal(begun.length, 1005)
  t.ok(Math.abs(2 * 1005 / tookMs - 0.25) < 0.01)
})

t.test('a hello that is held back counts too, and an interrupted turn does not stop the queue for long', async t => {
  const cheap = setUp()
  for (let i = 0; i < 1000; i++) cheap.add('a', { costMs: 0 })
  t.ok(await cheap.run() > 3900)
  const interrupted = setUp()
  interrupted.add('a', { costMs: 1000 })
  interrupted.add('a')
  t.equal(await interrupted.run(), 1002)
})

t.test('the event loop runs between slow turns', async t => {
  const { add, run, begun } = setUp()
  for (let i = 0; i < 3; i++) add('a', { costMs: 100 })
  await run(0)
  t.equal(begun.length, 1)
})

t.test('addresses take turns, and a connection that has closed gets none', async t => {
  const { queue, add, run, begun } = setUp()
  for (let i = 0; i < 4; i++) add('flood')
  queue.remove(add('gone'))
  for (const host of ['a', 'a', 'b']) add(host)
  await run()
  t.same(begun, ['flood', 'a', 'b', 'flood', 'a', 'flood', 'flood'])
})

t.test('stalled handshakes neither all read at once nor keep others out, and each reads again', async t => {
  const { add, run, begun, seen } = setUp()
  for (let i = 0; i < 200; i++) add('slow', { stalls: true })
  await run(4000)
  t.equal(seen.readingMost, readingMax)
  t.equal(seen.resumed.size, 200)
  add('new')
  await run(4020)
  t.equal(begun.at(-1), 'new')
})

t.test('a suspended handshake does not wait behind a crowd of new ones', async t => {
  for (const hostOf of [() => 'one', String]) {
    const { add, run, begun, seen } = setUp()
    const [first] = Array.from({ length: 1000 }, (_, index) => add(hostOf(index), { stalls: true }))
    await run(400)
    t.ok(seen.resumed.has(first!))
    t.ok(begun.length >= 50, 'new ones keep their rate')
  }
})
