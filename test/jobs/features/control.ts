/** Cancelling, debounce, pauses, searches, stack traces and trace context. */
import type { JobInfo } from '../../../src/jobs/storage/storage.ts'
import type { RecordState } from '../../../src/protocol/domain/record-states.ts'
import { until } from '../../support/until.ts'
import { newJob } from '../kit.ts'
import {
  bodiesOf,
  bodyOf,
  type Check,
  deleted,
  end,
  type FullStorage,
  hourMs,
  kicked,
  reaches,
  resultOf,
  take,
  takeSoon
} from './kit.ts'

const kept = { keepMs: 24 * hourMs }
const family = [newJob('a', { parent: 2 }), newJob('a', { parent: 2 }), newJob('a', { ...kept, ...bodyOf('root') })]

async function debounced (storage: FullStorage, text: string, more = {}): Promise<number> {
  return (await storage.put([newJob('a', { ...bodyOf(text), debounceId: 'd', ...more })]))[0]!
}

async function search (storage: FullStorage, text: string, state?: RecordState): Promise<string[]> {
  const found = new Map<number, JobInfo>()
  let cursor: string | undefined
  do {
    const page = await storage.search('a', { text, state, cursor })
    for (const job of page.jobs) found.set(job.id, job as JobInfo)
    cursor = page.cursor
  } while (cursor !== undefined)
  return bodiesOf([...found.values()]).sort()
}

export function control (check: Check): void {
  check('a put says whether it has stored its job, which is found by its unique id', async (t, storage) => {
    const job = newJob('a', { uniqueId: 'u', ...kept })
    const [first, second] = await storage.add([job, job])
    const { id } = first!
    t.strictSame([first, second], [{ id, isNew: true }, { id, isNew: false }])
    t.strictSame(await storage.addFlow([newJob('a', { parent: 1 }), job], 'fail'), { id, isNew: false })
    await end(storage, (await take(storage, 'a'))[0], deleted)
    t.strictSame([await storage.findId('a', 'u'), await storage.findId('b', 'u')], [id, undefined])
    t.equal((await storage.addFlow(family, 'fail')).isNew, true)
  })

  check('a job is cancelled in any state, and a finished one stays as it is', async (t, storage) => {
    const ids = await storage.put(
      [0, 0, 0, 0, hourMs].map((delayMs, i) => newJob('a', { ...kept, delayMs, uniqueId: `${i}` }))
    )
    const [done, buried, running] = await take(storage, 'a', 3)
    await end(storage, done, resultOf('7'))
    await end(storage, buried, { to: 'buried' })
    for (const id of ids.slice(1)) t.equal(await storage.cancel(id), 'cancelled')
    t.equal(await storage.extend(running!, running!.token), false)
    t.equal(await storage.finish(running!, running!.token, resultOf('8')), false)
    for (const id of ids) t.equal(await storage.cancel(id), 'finished')
    for (const id of ids.slice(1)) t.strictSame(await storage.status(id), { state: 'cancelled' })
    t.strictSame(await storage.status(done!.id), { state: 'done', result: Buffer.from('7') })
    t.equal(await storage.findId('a', '2'), undefined)
    t.strictSame(await storage.counts(), new Map())
  })

  check('a cancelled job without keep is gone', async (t, storage) => {
    await storage.put([newJob('a')])
    const job = (await take(storage, 'a'))[0]!
    t.strictSame([await storage.cancel(job.id), await storage.cancel(job.id)], ['cancelled', 'unknown'])
    t.strictSame(await storage.status(job.id), { state: 'unknown' })
    t.equal(await storage.finish(job, job.token, deleted), false)
  })

  check('cancelling a running child ends its whole flow, with the reservations', async (t, storage) => {
    const root = await storage.putFlow(family, 'fail')
    const [first, second] = await take(storage, 'a', 2)
    await storage.cancel(first!.id)
    await reaches(storage, root, 'cancelled')
    await until(async () => (await storage.counts()).size === 0)
    t.equal(await storage.finish(second!, second!.token, resultOf('1')), false)
  })

  check('with the policy run, the parent sees its cancelled child', async (t, storage) => {
    const root = await storage.putFlow(family, 'run')
    const [first, second] = await take(storage, 'a', 2)
    await storage.cancel(first!.id)
    await end(storage, second, deleted)
    t.strictSame(bodiesOf(await takeSoon(storage, 'a')), ['root'])
    t.strictSame((await storage.children(root)).map(({ state }) => state), ['cancelled', 'done'])
  })

  check('a worker that is late completes its job, and does not cancel the flow', async (t, storage, { advance }) => {
    await storage.putFlow(family, 'fail')
    const [first, second] = await take(storage, 'a', 2)
    await end(storage, first, deleted)
    await advance(61_000)
    await storage.sweep(['a'])
    await until(async () => (await storage.find(second!.id))?.state === 'ready')
    t.equal(await storage.finish(second!, undefined, { to: 'deleted', isLate: true }), true)
    t.strictSame(bodiesOf(await takeSoon(storage, 'a')), ['root'])
  })

  check('a debounced put replaces the waiting job, and restarts the delay', async (t, storage, { advance }) => {
    await storage.put([
      newJob('b', { debounceId: 'd' }),
      newJob('a', { debounceId: 'd' }),
      newJob('a', { debounceId: 'd' })
    ])
    const replaced = await debounced(storage, '1', { delayMs: 3 * hourMs, ...kept })
    await advance(2 * hourMs)
    await debounced(storage, '2', { delayMs: 3 * hourMs })
    await advance(2 * hourMs)
    t.strictSame(bodiesOf(await take(storage, ['a', 'b'], 5)), ['of b'])
    await reaches(storage, replaced, 'cancelled')
    await advance(2 * hourMs)
    t.strictSame(bodiesOf(await takeSoon(storage, 'a')), ['2'])
  })

  for (const how of ['completed', 'released', 'buried', 'cancelled', 'expired'] as const) {
    check(`one debounced job waits until the running one is ${how}`, async (t, storage, { advance }) => {
      await debounced(storage, '1')
      const [running] = await take(storage, 'a')
      await debounced(storage, '2')
      t.hasStrict(await storage.find(await debounced(storage, '3')), { state: 'delayed', isBlocked: true })
      t.strictSame(await take(storage, 'a'), [])
      if (how === 'cancelled') await storage.cancel(running!.id)
      else if (how === 'expired') await advance(61_000)
      else await end(storage, running, how === 'buried' ? { to: 'buried' } : how === 'released' ? kicked : deleted)
      t.strictSame(bodiesOf(await takeSoon(storage, 'a')), ['3'])
      t.strictSame((await storage.counts()).get('a'), { delayed: 0, ready: 0, reserved: 1, buried: 0 })
    })
  }

  check('a debounced job keeps the place of the job that it replaces', async (t, storage) => {
    await storage.put([newJob('a', bodyOf('before'))])
    for (const revision of ['1', '2', '3']) {
      await debounced(storage, revision)
      await storage.put([newJob('a', bodyOf(`after ${revision}`))])
    }
    const order: string[] = []
    while (order.length < 5) order.push(...bodiesOf(await takeSoon(storage, 'a')))
    t.strictSame(order, ['before', '3', 'after 1', 'after 2', 'after 3'])
  })

  check('a debounced put replaces a buried job, so no kick runs that afterwards', async (t, storage) => {
    const old = await debounced(storage, '1', kept)
    await end(storage, (await take(storage, 'a'))[0], { to: 'buried' })
    await debounced(storage, '2')
    await reaches(storage, old, 'cancelled')
    t.equal(await storage.finish({ id: old, topic: 'a' }, undefined, kicked), false)
    t.strictSame(bodiesOf(await take(storage, 'a', 2)), ['2'])
  })

  check('a failed flow is listed, and is cancelled when it has been kept long enough', async (t, storage, subject) => {
    const root = await storage.putFlow(family.map(job => ({ ...job, keepFailedMs: 3 * hourMs })), 'fail')
    const [first, second] = await take(storage, 'a', 2)
    t.strictSame(await search(storage, '', 'failed'), [])
    await end(storage, first, resultOf('1'))
    await end(storage, second, { to: 'buried' })
    await subject.advance(2 * hourMs)
    await storage.finish(second!, undefined, kicked)
    await end(storage, (await take(storage, 'a'))[0], { to: 'buried' })
    await subject.advance(2 * hourMs)
    await storage.sweep(['a'])
    t.strictSame(await search(storage, '', 'failed'), ['root'], 'the second burial has started a new period')
    await subject.advance(2 * hourMs)
    await take(storage, 'a')
    await reaches(storage, root, 'cancelled')
    await reaches(storage, first!.id, 'unknown')
  })

  check('a buried job expires although its topic has no worker any more', async (t, storage, subject) => {
    const [id] = await storage.put([newJob('a', { keepFailedMs: hourMs })])
    await end(storage, (await take(storage, 'a'))[0], { to: 'buried' })
    await subject.advance(2 * hourMs)
    const other = await subject.connect()
    await other.sweep(['b'])
    await reaches(storage, id!, 'unknown')
    t.strictSame(await storage.counts(), new Map())
  })

  check('a pause holds for all connections, also from before the first job', async (t, storage, subject) => {
    await storage.setPaused('a', true)
    await subject.advance(hourMs)
    const other = await subject.connect() as FullStorage
    await other.put([newJob('a'), newJob('b')])
    t.strictSame([await other.isPaused('a'), await other.isPaused('b')], [true, false])
    t.strictSame(bodiesOf(await take(other, ['a', 'b'], 2)), ['of b'])
    for (const topic of ['a', 'never paused']) await storage.setPaused(topic, false)
    t.strictSame(bodiesOf(await take(other, 'a')), ['of a'])
  })

  check('a search finds bodies and errors in any spelling, among many jobs', async (t, storage) => {
    await storage.put([newJob('a', bodyOf('broken')), newJob('b', bodyOf('Zoë'))])
    await end(storage, (await take(storage, 'a'))[0], { to: 'buried', error: 'Zoë is unknown' })
    await storage.put(Array.from({ length: 1100 }, () => newJob('a')))
    await storage.put([newJob('a', bodyOf('"Zo\\u00eb"')), newJob('a', { ...bodyOf('ZOË 5%'), delayMs: hourMs })])
    t.strictSame(await search(storage, 'zoë'), ['"Zo\\u00eb"', 'ZOË 5%', 'broken'])
    t.strictSame(await search(storage, 'zoë', 'buried'), ['broken'])
    t.strictSame(await search(storage, '%'), ['ZOË 5%'])
  })

  check('a stack trace belongs to the last error, and the trace context to every attempt', async (t, storage) => {
    const id = (await storage.put([newJob('a', { trace: 'context' })]))[0]!
    const stack = 'é'.repeat(2048)
    await end(storage, (await take(storage, 'a'))[0], {
      to: 'ready',
      delayMs: 0,
      postpone: true,
      error: 'first',
      stack
    })
    await end(storage, (await take(storage, 'a'))[0], kicked)
    t.hasStrict(await storage.find(id), { lastError: 'first', stack })
    const [job] = await take(storage, 'a')
    t.hasStrict(job, { trace: 'context', ...bodyOf('of a') })
    await end(storage, job, { to: 'buried', error: 'second' })
    t.equal((await storage.find(id))?.stack, undefined)
  })
}
