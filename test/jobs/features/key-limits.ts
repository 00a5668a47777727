/** The conformance tests of the rates and holds of fairness keys. The numbers name reports of taskforcesh/bullmq. */
import { JobQueue } from '../../../src/jobs/job-queue.ts'
import { givenBack } from '../../../src/jobs/stopping.ts'
import type { JobStorage, NewJob, Outcome } from '../../../src/jobs/storage/storage.ts'
import { newJob } from '../kit.ts'
import { bodiesOf, bodyOf, type Check, deleted, end, hourMs, kicked, opened, take, takeSoon } from './kit.ts'

const intervalMs = 10_000
const rate = { keyRate: 1, keyPerMs: intervalMs }
const held = (delayMs = hourMs): Outcome => ({ to: 'ready', delayMs, postpone: true, holdKey: true })

/** Returns a job for each letter, which is its key and its body. A dot stands for a job without a key. */
const jobsOf = (keys: string, more: Partial<NewJob> = {}): NewJob[] =>
  Array.from(keys, key => newJob('a', { ...bodyOf(key), ...key !== '.' && { key }, ttrMs: 100 * hourMs, ...more }))

/** Reserves every job that may start, and returns their sorted keys. */
const started = async (storage: JobStorage): Promise<string> => bodiesOf(await take(storage, 'a', 100)).sort().join('')

export function keyLimits (check: Check): void {
  check('keys do not delay each other (1322), and a delayed job slows none (3325)', async (t, storage, subject) => {
    await storage.setLimits('a', rate)
    await storage.put([...jobsOf('aaabbc..'), ...jobsOf('a.', { delayMs: hourMs })])
    t.equal(await started(storage), '.abc')
    await subject.advance(intervalMs - 1)
    t.equal(await started(await subject.connect()), '')
    if (!storage.canWait) t.equal(await storage.sweep(['a']), 1, 'a sweep says when the keys open')
    t.equal((await storage.first('a', 'ready', 9)).length, 4, 'the waiting jobs are still listed as ready')
    await subject.advance(1)
    t.equal(await started(storage), '.ab')
  })

  check('the children and the parent of a flow obey the rate (745)', async (t, storage, { advance }) => {
    await storage.setLimits('a', rate)
    await storage.putFlow([...jobsOf('aa').map(job => ({ ...job, parent: 2 })), ...jobsOf('a')], 'fail')
    for (const name of ['the second child', 'the parent']) {
      await end(storage, (await take(storage, 'a'))[0], deleted)
      t.equal(await started(storage), '', `${name} waits`)
      await advance(intervalMs)
    }
    t.equal(await started(storage), 'a')
  })

  check('a job without a key is ready after a retry, and takes its turn (1084)', async (t, storage, { advance }) => {
    await storage.setLimits('a', rate)
    await storage.put(jobsOf('.'))
    const [job] = await take(storage, 'a')
    await end(storage, job, { to: 'buried' })
    await storage.finish(job!, undefined, kicked)
    t.equal((await storage.find(job!.id))?.state, 'ready')
    await advance(intervalMs)
    t.equal(await started(storage), '.')
  })

  check('a program that awaits each job does not escape the rate', async (t, storage) => {
    await storage.setLimits('a', rate)
    await storage.put(jobsOf('a'))
    await end(storage, (await take(storage, 'a'))[0], deleted)
    await storage.put(jobsOf('a'))
    t.equal(await started(storage), '')
  })

  check('the key rate is set again, raised and removed after a burst', async (t, storage, { advance }) => {
    const limits = { keyRate: 3, keyPerMs: 1000, keyBurst: 3 }
    await storage.setLimits('a', limits)
    t.strictSame(await storage.limits('a'), limits)
    await storage.put(jobsOf('a'.repeat(12)))
    t.equal(await started(storage), 'aaa')
    await advance(hourMs)
    t.equal(await started(storage), 'aaa', 'a key saves up only its burst')
    await storage.setLimits('a', { ...limits, concurrency: 100 })
    t.equal(await started(storage), '')
    await storage.setLimits('a', { ...limits, keyRate: 100 })
    await advance(20)
    t.equal(await started(storage), 'aa', 'the new rate applies at once')
    await storage.setLimits('a', { concurrency: 100 })
    t.equal(await started(storage), 'aaaa')
  })

  check("an unstarted job is refunded, but not from a later job's charge", async (t, storage, { advance }) => {
    await storage.setLimits('a', rate)
    await storage.put(jobsOf('aaa'))
    await end(storage, (await take(storage, 'a'))[0], givenBack)
    const [late] = await take(storage, 'a')
    await advance(intervalMs)
    t.equal(await started(storage), 'a')
    await end(storage, late, givenBack)
    t.equal(await started(storage), '')
  })

  check('the clock is set back while a key waits', async (t, storage, { advance, putBack }) => {
    await storage.setLimits('a', rate)
    await storage.put(jobsOf('aa'))
    await started(storage)
    await putBack(hourMs)
    t.equal(await started(storage), '')
    await advance(intervalMs)
    t.equal(await started(storage), 'a')
  })

  for (const key of 'a.') {
    check(`two jobs hold the key "${key}" without limits, and one is delayed again`, async (t, storage, subject) => {
      await storage.put(jobsOf(key.repeat(3)))
      const [first, second] = await take(storage, 'a', 2)
      await end(storage, first, held(2 * hourMs))
      await end(storage, second, held(hourMs))
      await subject.advance(hourMs)
      t.equal(await started(await subject.connect()), '', 'the longest hold counts')
      await storage.put(jobsOf(`${key}b`))
      t.equal(await started(storage), 'b')
      await subject.advance(hourMs)
      const [again] = await take(storage, 'a')
      t.has(again, { id: first!.id, attempts: 1 })
      await end(storage, again, { to: 'ready', delayMs: hourMs })
      t.equal(await started(storage), key.repeat(3), 'an ordinary delay holds nothing')
    })
  }

  check('the holding job is kicked, buried, cancelled or replaced by a job of another key', async (t, storage) => {
    const endings = {
      kicked: (id: number, topic: string) => storage.finish({ id, topic }, undefined, kicked),
      buried: (id: number, topic: string) => storage.finish({ id, topic }, undefined, { to: 'buried' }),
      cancelled: (id: number) => storage.cancel(id),
      replaced: (_id: number, topic: string) => storage.put(jobsOf('b', { topic, debounceId: 'd', delayMs: hourMs }))
    }
    for (const [topic, ending] of Object.entries(endings)) {
      await storage.put([...jobsOf('a', { topic, debounceId: 'd', keepMs: hourMs }), ...jobsOf('a', { topic })])
      const [job] = await take(storage, topic)
      await end(storage, job, held())
      t.same(await take(storage, topic), [])
      await ending(job!.id, topic)
      t.equal((await takeSoon(storage, topic)).length, 1, topic)
    }
  })

  for (const when of ['before', 'after']) {
    for (const [key, delayMs] of [['a', 0], ['.', 1000], ['a', 3 * hourMs], ['.', 3 * hourMs]] as const) {
      check(
        `debounced puts of "${key}" with a delay of ${delayMs} come ${when} a hold`,
        async (t, storage, subject) => {
          const debounce = async (): Promise<number> =>
            (await storage.put(jobsOf(key + key, { debounceId: 'd', delayMs, ...bodyOf('n') }))).at(-1)!
          await storage.put([...jobsOf(key, { debounceId: 'd' }), ...jobsOf(key)])
          const [job] = await take(storage, 'a')
          let id = when === 'before' ? await debounce() : 0
          await end(storage, job, held())
          id ||= await debounce()
          t.has(await storage.find(id), { state: 'delayed' })
          t.equal(await started(storage), '')
          await subject.advance(hourMs / 2)
          await debounce()
          await subject.advance(hourMs / 2 - 1)
          t.equal(await started(await subject.connect()), '', 'each successor inherits the hold')
          if (!storage.canWait) t.equal(await storage.sweep(['a']), 1, 'a sweep says when the hold ends')
          await subject.advance(1)
          const due = delayMs < hourMs ? [key, 'n'] : [key]
          t.same(bodiesOf(await takeSoon(storage, 'a', due.length)).sort(), due, 'the hold ends on time')
          if (delayMs < hourMs) return
          await debounce()
          await storage.put(jobsOf(key))
          t.equal(await started(storage), key, 'a hold that has ended is not passed on')
          await subject.advance(delayMs)
          t.equal(await started(storage), 'n', 'the successor keeps its own delay')
        }
      )
    }
  }

  check('a successor is kicked, or has another key', async (t, storage) => {
    await storage.put([...jobsOf('a', { debounceId: 'd' }), ...jobsOf('a', { debounceId: 'e' }), ...jobsOf('a')])
    const [first, second] = await take(storage, 'a', 2)
    const [heir] = await storage.put([...jobsOf('a', { debounceId: 'd' }), ...jobsOf('b', { debounceId: 'e' })])
    for (const job of [first, second]) await end(storage, job, held())
    t.equal(await started(storage), 'b')
    await storage.finish({ id: heir!, topic: 'a' }, undefined, kicked)
    t.equal(await started(storage), 'aa')
  })

  check('a queue validates and passes the options of keys', async (t, storage) => {
    await using queue = await new JobQueue({ storage: opened(storage) }).start()
    const invalid = (message: RegExp) => ({ code: 'INVALID_ARGUMENT', message })
    await t.rejects(queue.setLimits('a', { keyBurst: 2 }), invalid(/need a keyRate/))
    await t.rejects(queue.setLimits('a', { keyPer: '1m' }), invalid(/need a keyRate/))
    await t.rejects(queue.setLimits('a', { keyRate: 1, keyPer: '25h' }), invalid(/keyPer/))
    const slow = queue.setLimits('a', { keyRate: 59, keyPer: '1h' })
    if (storage.hasSlowKeyRates === true) await t.resolves(slow)
    else await t.rejects(slow, invalid(/^keyRate must allow at least one job a minute.*BrokerStorage/))
    await queue.setLimits('a', { keyRate: 60, keyPer: '1h', keyBurst: 2 })
    t.strictSame(await queue.limits('a'), { keyRate: 60, keyPer: hourMs, keyBurst: 2 })
    await storage.put(jobsOf('aa'))
    const job = (await queue.reserve('a'))!
    await t.rejects(queue.release(job, { holdKey: true }), invalid(/needs a delay/))
    await queue.release(job, { delay: '1h', holdKey: true })
    t.equal(await started(storage), '')
  })
}
