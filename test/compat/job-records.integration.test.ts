/** Today's job library works with a broker of 0.7.0 or is refused, and the jobs of that broker outlast its upgrade. */
import t from 'tap'
import { openRelease, withoutRelease } from './0.7.0/release.ts'
import { install } from './kit/installation.ts'

t.test('jobs of 0.7.0', { skip: withoutRelease }, async t => {
  const brokers = await install(t, 1)
  const once = (idempotencyKey: string) => ({ idempotencyKey, key: 'anna', keep: '1d' } as const)
  await brokers.start({ roots: [openRelease().root] })
  {
    await using clients = await brokers.connect()
    const queue = clients.sdk.jobs()
    await queue.put('mail', 'first', once('ended'))
    await queue.delete((await queue.reserve('mail'))!)
    await queue.put('mail', 'second', once('waiting'))
    await queue.put('mail', 'third', { key: 'bo' })
    const refused = { code: 'NOT_SUPPORTED', message: /upgrade all brokers/ }
    await t.rejects(queue.put('mail', '', { retries: 0 }), refused)
    await t.rejects(queue.setSchedule('daily', { topic: 'mail', body: '', retries: 0 }, { every: '1d' }), refused)
    await t.rejects(Array.fromAsync(queue.list('mail', { state: 'done' })), refused)
    await t.rejects(queue.empty('mail', { key: 'bo' }), refused)
    t.has(await Array.fromAsync(queue.list('mail', { state: 'ready', key: 'bo' })), [{ id: 3 }])
  }
  await brokers.stop()
  await brokers.start({})
  await using clients = await brokers.connect()
  const queue = clients.sdk.jobs()
  t.equal(await queue.empty('mail', { key: 'bo' }), 1)
  await queue.delete((await queue.reserve('mail'))!)
  const done = await Array.fromAsync(queue.list('mail', { state: 'done' }))
  t.strictSame(
    done.map(({ idempotencyKey, body, key, putMs }) => [idempotencyKey, body?.toString(), key, putMs !== undefined]),
    [['ended', undefined, undefined, false], ['waiting', 'second', 'anna', true]]
  )
  t.equal(await queue.put('mail', 'first', once('ended')), 1)
})
