/** The order and the bounds of the queue for costly checks. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { CheckQueue } from '../../../src/net/login/check-queue.ts'
import { createSharedPermits, SharedPermits } from '../../../src/runtime/threads/shared-permits.ts'

function open (shared = createSharedPermits(2), thread = 0) {
  const time = { ms: 0 }
  const clock = { wallMs: () => time.ms, monotonicMs: () => time.ms }
  const queue = new CheckQueue({
    clock,
    sleep: async () => await nextTurn(),
    permits: new SharedPermits(shared, thread)
  })
  const ask = async (host: string, bytes = 1): Promise<string | undefined> =>
    await queue.run(host, bytes, async () => host)
  /** Occupies the queue until the result is called. */
  const block = (): () => void => {
    const { promise, resolve } = Promise.withResolvers<void>()
    queue.run('blocker', 0, async () => await promise).catch(t.threw)
    return resolve
  }
  return { queue, time, ask, block }
}

t.test('addresses take turns', async t => {
  const { ask, block } = open()
  const unblock = block()
  const order: unknown[] = []
  const all = [...'aaabbc'].map(async host => order.push(await ask(host)))
  await nextTurn()
  t.same(order, [], 'one check runs at a time')
  unblock()
  await Promise.all(all)
  t.equal(order.join(''), 'abcaba')
})

t.test('a full queue drops the checks of the address with the most', async t => {
  for (const [count, bytes, dropped] of [[1030, 1, 7], [130, 65_536, 3]] as const) {
    const { ask, block } = open()
    const unblock = block()
    const honest = ask('honest', bytes)
    const flood = Array.from({ length: count }, async () => await ask('flood', bytes))
    unblock()
    t.equal(await honest, 'honest')
    t.equal((await Promise.all(flood)).filter(result => result === undefined).length, dropped)
    t.equal(await ask('flood', bytes), 'flood')
  }
})

t.test('a check that has waited too long is dropped, and one that throws stops no other', async t => {
  const { queue, time, ask, block } = open()
  const unblock = block()
  const late = ask('a')
  time.ms += 5001
  unblock()
  t.equal(await late, undefined)
  await t.rejects(queue.run('a', 0, async () => await Promise.reject(new Error('a defect'))), /a defect/)
  t.equal(await ask('a'), 'a')
})

t.test('threads share the permits, and a busy thread lets another one in', async t => {
  const shared = createSharedPermits(1)
  const [busy, other] = [open(shared, 0), open(shared, 1)]
  const unblock = busy.block()
  const order: unknown[] = []
  const all = [...Array.from({ length: 5 }, async () => await busy.ask('busy')), other.ask('other')]
    .map(async result => order.push(await result))
  await nextTurn()
  t.same(order, [])
  unblock()
  await Promise.all(all)
  t.ok(order.indexOf('other') < 5, order.join())
})
