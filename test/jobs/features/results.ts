/** The conformance tests of results, progress and last errors. */
import { jobBounds } from '../../../src/protocol/domain/job-bounds.ts'
import { newJob } from '../kit.ts'
import { type Check, deleted, end, hourMs, kicked, resultOf, take } from './kit.ts'

export function results (check: Check): void {
  check('a result is kept for its time, and holds its unique id', async (t, storage, subject) => {
    const kept = newJob('a', { keepMs: hourMs, uniqueId: 'x' })
    const [id] = await storage.put([kept]) as [number]
    t.strictSame(await storage.status(id), { state: 'pending' })
    const [job] = await take(storage, 'a')
    t.equal(job!.keepsResult, true)
    const result = Buffer.alloc(jobBounds.resultBytesMax, Buffer.of(0, 255, 10))
    await end(storage, job, { to: 'deleted', result })
    for (const token of [job!.token, undefined]) {
      for (const late of [resultOf('other'), kicked, { to: 'buried' } as const]) {
        t.equal(await storage.finish(job!, token, late), false, `${late.to} changes nothing`)
      }
    }
    t.equal(await storage.extend(job!, job!.token), false)
    t.hasStrict(await storage.find(id), { id, topic: 'a', state: 'done', idempotencyKey: 'x', result })
    t.strictSame(await storage.counts(), new Map())
    t.strictSame(await storage.put([kept]), [id])
    t.strictSame(await take(storage, 'a'), [])

    if (subject.isPersistent) await storage.close()
    const next = await subject.connect() as typeof storage
    await subject.advance(hourMs - 60_000)
    const status = await next.status(id)
    t.ok(status.state === 'done' && status.result?.equals(result), 'the first result stands')
    await subject.advance(60_001)
    t.strictSame(await next.status(id), { state: 'unknown' })
    t.not((await next.put([kept]))[0], id)
    t.equal((await take(next, 'a')).length, 1)
  })

  check('only a job with keep leaves a result', async (t, storage) => {
    const kept = newJob('a', { keepMs: hourMs })
    const ids = await storage.put([newJob('a'), kept, kept, kept])
    const [plain, empty, dropped] = await take(storage, 'a', 3)
    t.equal(plain!.keepsResult, undefined)
    await end(storage, plain, resultOf('ignored'))
    await end(storage, empty, deleted)
    await end(storage, dropped, { to: 'deleted', isResultDropped: true })
    t.equal(await storage.finish({ id: ids[3]!, topic: 'a' }, undefined, deleted), true)
    t.strictSame(await Promise.all([...ids, 999].map(async id => await storage.status(id))), [
      { state: 'unknown' },
      { state: 'done' },
      { state: 'done', isResultDropped: true },
      { state: 'cancelled' },
      { state: 'unknown' }
    ])
  })

  check('a cancelled job frees its unique id at once, and is known for its time', async (t, storage, subject) => {
    const kept = newJob('a', { keepMs: hourMs, uniqueId: 'x' })
    const [id] = await storage.put([kept]) as [number]
    await end(storage, (await take(storage, 'a'))[0], { to: 'buried', error: 'broken' })
    for (const isDone of [true, false]) t.equal(await storage.finish({ id, topic: 'a' }, undefined, deleted), isDone)
    t.strictSame([(await storage.find(id))?.state, await storage.counts()], ['cancelled', new Map()])
    const [next] = await storage.put([kept])
    t.not(next, id)
    t.strictSame(await storage.status(id), { state: 'cancelled' })
    await subject.advance(hourMs + 1)
    t.strictSame((await take(storage, 'a', 9)).map(job => job.id), [next])
    t.strictSame([await storage.status(id), await storage.put([kept])], [{ state: 'unknown' }, [next]])
  })

  check('progress is seen by other connections until the reservation ends', async (t, storage, subject) => {
    const other = await subject.connect() as typeof storage
    const [id] = await storage.put([newJob('a')]) as [number]
    const [job] = await take(storage, 'a')
    for (const text of ['10 %', '50 %']) t.equal(await storage.extend(job!, job!.token, Buffer.from(text)), true)
    t.equal(await storage.extend(job!, job!.token), true)
    t.equal(await storage.extend(job!, 'other', Buffer.from('99 %')), false)
    t.strictSame(await other.status(id), { state: 'pending', progress: Buffer.from('50 %') })
    await end(storage, job, kicked)
    t.strictSame(await other.status(id), { state: 'pending' })
    const [next] = await take(storage, 'a')
    t.strictSame(await other.status(id), { state: 'pending' }, 'the next attempt starts without progress')
    await storage.extend(next!, next!.token, Buffer.from('5 %'))
    await subject.advance(60_001)
    t.equal((await other.status(id)).progress, undefined, 'it ends with the TTR, even before a sweep')
  })

  check('a job keeps its last error until the next one', async (t, storage, subject) => {
    const [id] = await storage.put([newJob('a')]) as [number]
    const lastError = async (): Promise<unknown> => (await storage.find(id))!.lastError
    const fail = async (outcome: typeof kicked): Promise<void> =>
      await end(storage, (await take(storage, 'a'))[0], outcome)
    t.equal(await lastError(), undefined)
    await fail({ to: 'ready', delayMs: 0, error: "Größe: '; --" })
    await fail({ to: 'ready', delayMs: 0, postpone: true })
    t.strictSame(await storage.status(id), { state: 'pending', error: "Größe: '; --" })
    await fail({ to: 'buried', error: 'no such user' })
    t.strictSame(await storage.status(id), { state: 'buried', error: 'no such user' })
    t.match(await storage.first('a', 'buried', 1), [{ id, lastError: 'no such user' }])
    await storage.finish({ id, topic: 'a' }, undefined, kicked)
    t.equal(await lastError(), 'no such user', 'it survives a kick')
    await take(storage, 'a')
    await subject.advance(60_001)
    await storage.sweep(['a'])
    t.match(await lastError(), /TTR/)
  })
}
