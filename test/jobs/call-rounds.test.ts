import t from 'tap'
import { Semaphore } from '../../src/base/semaphore.ts'
import { CallRounds } from '../../src/jobs/storage/call-rounds.ts'
import { blockEventLoop } from '../client/outage-kit.ts'

/** Calls that say when they begin and end. */
function started (
  rounds: CallRounds<'put' | 'change'>
): { readonly log: string[], readonly call: (kind: 'put' | 'change', name: string, key?: unknown) => Promise<string> } {
  const log: string[] = []
  const call = async (kind: 'put' | 'change', name: string, key?: unknown): Promise<string> =>
    await rounds.run(kind, async () => {
      log.push(`+${name}`)
      await new Promise(resolve => setImmediate(resolve))
      log.push(`-${name}`)
      if (name === 'bad') throw new Error(name)
      return name
    }, key)
  return { log, call }
}

t.test('neighbours run at once, and others wait for them', async t => {
  const { log, call } = started(new CallRounds({ put: 2, change: 10 }, 60_000))
  const results = await Promise.all([
    call('put', 'a'),
    call('put', 'b'),
    call('put', 'c'),
    call('change', 'd', 1),
    call('change', 'e', 2),
    call('change', 'f', 1),
    call('put', 'g')
  ])
  t.same(results, ['a', 'b', 'c', 'd', 'e', 'f', 'g'])
  t.equal(log.join(' '), '+a +b -a -b +c -c +d +e -d -e +f -f +g -g')
})

t.test('a call passes another kind to join a round, but never one of its own kind', async t => {
  const rounds = new CallRounds({ put: 10, change: 10 }, 60_000)
  const order: string[] = []
  const put = (name: string, passes?: 'change') => rounds.run('put', async () => order.push(name), {}, passes)
  const change = (name: string) => rounds.run('change', async () => order.push(name))
  await Promise.all([put('a', 'change'), change('1'), put('b', 'change'), change('2'), put('c'), put('d', 'change')])
  t.same(order, ['a', 'b', '1', '2', 'c', 'd'])
})

t.test('two lines of calls overtake each other, within their common number of connections', async t => {
  const connections = { free: new Semaphore(2), sharedBy: ['put' as const] }
  const [main, urgent] = [0, 1].map(() => new CallRounds({ put: 9, change: 9 }, 60_000, connections))
  const upload = Promise.withResolvers<void>()
  const puts = [1, 2, 3].map(() => main!.run('put', () => upload.promise))
  t.same([main!.hasRoomFor('change'), urgent!.hasRoomFor('change')], [false, true])
  const { log, call } = started(urgent!)
  await Promise.all([call('change', 'a'), call('change', 'b')])
  t.same(log, ['+a', '-a', '+b', '-b'])
  upload.resolve()
  await Promise.all(puts)
  t.ok(main!.hasRoomFor('change'))
})

t.test('a call that fails concerns no other', async t => {
  const { call } = started(new CallRounds({ put: 2, change: 1 }, 60_000))
  t.match(await Promise.allSettled([call('put', 'bad'), call('put', 'a'), call('change', 'b')]), [
    { reason: { message: 'bad' } },
    { value: 'a' },
    { value: 'b' }
  ])
})

t.test('calls that wait without any answer are refused', async t => {
  const { log, call } = started(new CallRounds({ put: 1, change: 1 }, 0))
  await t.rejects(call('put', 'a'), { code: 'UNAVAILABLE', canRetry: true })
  t.same(log, [])
})

t.test('their error names the failure of the earlier calls', async t => {
  const rounds = new CallRounds({ put: 1 }, 300)
  const first = rounds.run('put', async () => {
    blockEventLoop(310)
    throw new Error('connect ECONNREFUSED')
  })
  await Promise.all([
    t.rejects(first, /^connect ECONNREFUSED/),
    t.rejects(rounds.run('put', async () => {}), /behind earlier.*ECONNREFUSED/)
  ])
})

t.test('a call is not refused because the program has blocked its event loop after making it', async t => {
  const { call } = started(new CallRounds({ put: 1, change: 1 }, 500))
  const putting = call('put', 'a')
  blockEventLoop(510)
  t.equal(await putting, 'a')
})
