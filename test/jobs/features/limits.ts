/** The conformance tests of keys and limits. */
import { givenBack, interrupted } from '../../../src/jobs/stopping.ts'
import type { NewJob } from '../../../src/jobs/storage/storage.ts'
import { newJob } from '../kit.ts'
import { bodiesOf, bodyOf, type Check, deleted, end, kicked, take } from './kit.ts'

/** Returns jobs whose bodies name their key. The key `-` stands for none. */
const jobsOf = (key: string, count: number, more: Partial<NewJob> = {}): NewJob[] =>
  Array.from({ length: count }, () => newJob('a', { ...bodyOf(key), ...key === '-' ? {} : { key }, ...more }))

export function limits (check: Check): void {
  check('the key with the fewest reservations goes first, after the priority', async (t, storage) => {
    await storage.put(jobsOf('slow', 20))
    t.match(await take(storage, 'a', 3), [{ id: 1, key: 'slow' }, { id: 2 }, { id: 3 }])
    await storage.put(jobsOf('quick', 5))
    for (let i = 0; i < 3; i++) {
      const [job] = await take(storage, 'a')
      t.equal(job!.key, 'quick')
      await end(storage, job, deleted)
    }
    await storage.put(jobsOf('slow', 1, { priority: 1, ...bodyOf('urgent') }))
    t.strictSame(bodiesOf(await take(storage, 'a', 4)), ['urgent', 'quick', 'quick', 'slow'])
  })

  check('keys take turns, and jobs without a key share one', async (t, storage) => {
    await storage.put([...jobsOf('-', 5), ...jobsOf('anna', 5), ...jobsOf('ben', 5)])
    const round = await take(storage, 'a', 3)
    t.strictSame(bodiesOf(round).sort(), ['-', 'anna', 'ben'])
    for (const job of round) await end(storage, job, deleted)
    const served = []
    for (let i = 0; i < 6; i++) {
      served.push(...await take(storage, 'a'))
      await end(storage, served.at(-1), deleted)
    }
    t.strictSame(bodiesOf(served.slice(0, 3)).sort(), ['-', 'anna', 'ben'])
    t.strictSame(bodiesOf(served.slice(3)), bodiesOf(served.slice(0, 3)))
    t.match(await storage.counts('a'), new Map([['a', { ready: 6 }]]))
    t.equal((await storage.first('a', 'ready', 9)).length, 6)
  })

  check('concurrency holds for all connections, and every end frees a place', async (t, storage, subject) => {
    const connections = [storage, await subject.connect(), await subject.connect()]
    await storage.put([...jobsOf('-', 20), newJob('b')])
    const [early] = await take(storage, 'a')
    await storage.setLimits('a', { concurrency: 3 })
    const jobs = (await Promise.all(connections.map(async other => await take(other, 'a', 5)))).flat()
    t.equal(jobs.length, 2, 'the earlier reservation counts')
    t.match(await take(storage, ['a', 'b'], 5), { length: 1, 0: { topic: 'b' } })
    await end(storage, early, deleted)
    await end(storage, jobs[0], kicked)
    await end(storage, jobs[1], { to: 'buried' })
    t.equal((await take(storage, 'a', 5)).length, 3)
    await subject.advance(60_001)
    t.equal((await take(storage, 'a', 5)).length, 3)
    t.strictSame([await storage.limits('a'), await storage.limits('b')], [{ concurrency: 3 }, {}])
    await storage.setLimits('a', {})
    t.strictSame([(await take(storage, 'a', 5)).length, await storage.limits('a')], [5, {}])
  })

  check('a key at its limit is passed over, whatever its priority', async (t, storage) => {
    await storage.setLimits('a', { keyConcurrency: 2 })
    await storage.put([
      ...jobsOf('anna', 4, { priority: 1 }),
      ...jobsOf('-', 4),
      ...jobsOf('ben', 1, { priority: 2000 })
    ])
    const jobs = await take(storage, 'a', 9)
    t.strictSame(bodiesOf(jobs), ['anna', 'anna', '-', '-', 'ben'])
    await end(storage, jobs[0], deleted)
    t.strictSame(bodiesOf(await take(storage, 'a', 9)), ['anna'])
  })

  check('a rate admits its burst, and then one job in each interval', async (t, storage, subject) => {
    const limits = { rate: 1, perMs: 60_000, burst: 3 }
    await storage.setLimits('a', limits)
    await storage.put(jobsOf('-', 20, { ttrMs: 86_400_000 }))
    t.equal((await take(storage, 'a', 9)).length, 3)
    await storage.setLimits('a', limits)
    t.strictSame(await take(await subject.connect(), 'a', 9), [], 'setting it again does not refill the bucket')
    t.ok(storage.canWait || await storage.sweep(['a']) <= 60_000, 'the sweep says when')
    await subject.advance(60_001)
    t.equal((await take(storage, 'a', 9)).length, 1)
    await subject.advance(3_600_000)
    t.equal((await take(storage, 'a', 9)).length, 3)
  })

  check('a strict rate admits no more in any period, however long that is', async (t, storage, subject) => {
    const limits = { rate: 4, perMs: 4 * 3_600_000, burst: 4, isStrict: true }
    await storage.setLimits('a', limits)
    await storage.put(jobsOf('-', 20, { ttrMs: 86_400_000 }))
    t.equal((await take(storage, 'a', 1)).length, 1)
    await subject.advance(3 * 3_600_000)
    await storage.setLimits('a', limits)
    t.strictSame(await storage.limits('a'), limits)
    t.equal((await take(await subject.connect(), 'a', 9)).length, 3)
    t.ok(storage.canWait || await storage.sweep(['a']) <= 3_601_000, 'the sweep says when')
    await subject.advance(2 * 3_600_000)
    t.equal((await take(storage, 'a', 9)).length, 1)
  })

  for (const isStrict of [true, false]) {
    const kind = isStrict ? 'a strict rate' : 'a bucket'
    check(`${kind} refunds each unstarted job once, while its charge still counts`, async (t, storage, subject) => {
      await storage.put(jobsOf('-', 20, { ttrMs: 86_400_000 }))
      const [uncharged] = await take(storage, 'a')
      await storage.setLimits('a', { rate: 4, perMs: 3_600_000, burst: 4, isStrict })
      const [released, buried, started, late] = await take(storage, 'a', 9)
      await end(storage, uncharged, givenBack)
      await end(storage, released, givenBack)
      t.notOk(await storage.finish(released!, released!.token, givenBack))
      await end(storage, buried, { to: 'buried', isUnstarted: true })
      await end(storage, started, interrupted)
      t.equal((await take(await subject.connect(), 'a', 9)).length, 2)
      await subject.advance(2 * 3_600_000)
      t.equal((await take(storage, 'a', 9)).length, 4)
      await end(storage, late, givenBack)
      t.strictSame(await take(storage, 'a', 9), [])
    })
  }

  check(
    'a job that loses its worker too often is buried, and postponing does not count',
    async (t, storage, subject) => {
      await storage.setLimits('a', { attemptsMax: 2 })
      const [id] = await storage.put([newJob('a')]) as [number]
      for (let i = 0; i < 3; i++) {
        await end(storage, (await take(storage, 'a'))[0], { to: 'ready', delayMs: 0, postpone: true })
      }
      for (const attempts of [1, 2]) {
        t.match(await take(storage, 'a'), [{ attempts }])
        await subject.advance(60_001)
      }
      t.strictSame(await take(storage, 'a'), [])
      t.match(await storage.find(id), { state: 'buried', attempts: 2, crashes: 2, lastError: /TTR/ })
    }
  )
}
