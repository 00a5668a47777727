/**
 * The conformance tests that every job storage must pass. Each storage's own test says how to open it and how to
 * advance its time. Each test here gets an empty storage.
 */
import assert from 'node:assert/strict'
import type { Test } from 'tap'
import {
  type JobState,
  type JobStorage,
  type NewJob,
  type Outcome,
  type StoredJob,
  sweepJobsMax
} from '../../src/jobs/storage/storage.ts'
import fc from '../support/properties.ts'
import { claim, newJob } from './kit.ts'
import { anyCommand, Model } from './reference-storage.ts'

export interface Subject {
  /**
   * One more connection to the same jobs, as another process has it. A storage that only one process can use returns
   * the same one.
   */
  readonly connect: () => Promise<JobStorage>
  /** Time goes on by so much for all connections. */
  readonly advance: (ms: number) => Promise<void>
  /** Sets the clock back. A storage whose clock cannot go back does nothing. */
  readonly putBack: (ms: number) => Promise<void>
  /** Jobs are still there after all connections were closed. */
  readonly isPersistent: boolean
}

const idsOf = (jobs: readonly StoredJob[]): number[] => jobs.map(job => job.id)
/** Whether the storage says in time that something is due, if it needs somebody who sweeps. */
const saysWithin = async (storage: JobStorage, topics: readonly string[], ms: number): Promise<boolean> =>
  storage.canWait === true || await storage.sweep(topics) <= ms
const again: Outcome = { to: 'ready', delayMs: 0 }
const outcomes: readonly Outcome[] = [{ to: 'deleted' }, { to: 'buried' }, again, { to: 'ready', delayMs: 5000 }]

/** @param modelRuns  how many series of random calls run beside the model */
export function conformance (t: Test, start: (t: Test) => Promise<Subject>, modelRuns = 60): void {
  const check = (name: string, run: (t: Test, storage: JobStorage, subject: Subject) => Promise<void>): void => {
    t.test(name, async t => {
      const subject = await start(t)
      await run(t, await subject.connect(), subject)
    })
  }

  check('a job is put, claimed and deleted', async (t, storage) => {
    t.strictSame(await storage.put([newJob('a', { body: Buffer.from([0, 255, 10]), priority: 7, ttrMs: 5000 })]), [1])
    t.strictSame(await claim(storage, ['b']), [], 'another topic has none')
    const claimed = await claim(storage, ['a'])
    t.strictSame(claimed.map(({ putMs: _put, startMs: _start, ...job }) => job), [{
      id: 1,
      topic: 'a',
      body: Buffer.from([0, 255, 10]),
      priority: 7,
      ttrMs: 5000,
      attempts: 1,
      crashes: 0
    }])
    t.strictSame(await claim(storage, ['a'], 1, 'other'), [], 'it is reserved')
    t.equal(await storage.finish({ id: 1, topic: 'a' }, 'token', { to: 'deleted' }), true)
    t.equal(await storage.find(1), undefined)
    t.strictSame(await storage.counts(), new Map())
  })

  check('the smallest priority goes first, then the oldest job, over all topics', async (t, storage) => {
    await storage.put([
      newJob('a', { priority: 5 }),
      newJob('b', { priority: 5 }),
      newJob('a', { priority: 4 }),
      newJob('b', { priority: 0 }),
      newJob('c', { priority: 0 }),
      newJob('a', { priority: 4294967295 })
    ])
    t.strictSame(idsOf(await claim(storage, ['b', 'a'], 3, 'first')), [4, 3, 1])
    t.strictSame(idsOf(await claim(storage, ['a', 'b'], 10, 'second')), [2, 6])
  })

  check(
    'a worker stalls past its TTR and finishes: it is too late, and the next worker does not notice',
    async (t, storage, subject) => {
      await storage.put([newJob('a')])
      const [job] = await claim(storage, ['a'], 1, 'slow')
      await subject.advance(60_001)
      for (const outcome of outcomes) {
        t.equal(await storage.finish(job!, 'slow', outcome), false, `${outcome.to}, before anybody has swept`)
      }
      t.equal(await storage.extend(job!, 'slow'), false)
      t.match(await claim(storage, ['a'], 1, 'next'), [{ id: 1, attempts: 2 }])
      for (const outcome of outcomes) {
        t.equal(await storage.finish(job!, 'slow', outcome), false, `${outcome.to}, while another one has it`)
      }
      t.equal(await storage.extend(job!, 'slow'), false)
      t.equal(await storage.finish(job!, 'next', { to: 'deleted' }), true)
    }
  )

  check('a reservation ends once, whatever comes after', async (t, storage) => {
    for (const [index, outcome] of outcomes.entries()) {
      const topic = `topic-${index}`
      await storage.put([newJob(topic)])
      const [job] = await claim(storage, [topic])
      t.equal(await storage.finish(job!, 'token', outcome), true)
      for (const late of outcomes) {
        t.equal(await storage.finish(job!, 'token', late), false, `${late.to} after ${outcome.to}`)
      }
      t.equal(await storage.extend(job!, 'token'), false)
    }
  })

  check('many claims at once: each job goes to one of them', async (t, storage, subject) => {
    const connections = [storage, await subject.connect(), await subject.connect()]
    await storage.put(Array.from({ length: 100 }, (_, index) => newJob(index % 2 === 0 ? 'a' : 'b')))
    const claims = Array.from(
      { length: 30 },
      async (_, index) => await connections[index % 3]!.claim(['a', 'b'], 5, `token-${index}`)
    )
    const ids = (await Promise.all(claims)).flatMap(idsOf)
    t.equal(new Set(ids).size, ids.length, 'nobody got the same')
    t.equal(ids.length, 100)
  })

  check(
    'a worker dies between its claim and the answer: the job comes back after its TTR',
    async (t, storage, subject) => {
      await storage.put([newJob('a')])
      await claim(await subject.connect(), ['a'], 1, 'dead')
      await subject.advance(59_000)
      t.strictSame(await claim(storage, ['a'], 1, 'next'), [])
      t.ok(await saysWithin(storage, ['a'], 1000), 'the sweep says when')
      await subject.advance(1001)
      t.strictSame(idsOf(await claim(storage, ['a'], 1, 'next')), [1])
    }
  )

  check('the clock is put back: no job waits longer than its delay or its TTR', async (t, storage, subject) => {
    await storage.put([newJob('a'), newJob('b', { delayMs: 30_000 })])
    await claim(storage, ['a'], 1, 'dead')
    await subject.putBack(3_600_000)
    t.ok(await saysWithin(storage, ['a', 'b'], 60_000))
    await subject.advance(60_001)
    t.strictSame(idsOf(await claim(storage, ['a', 'b'], 5, 'next')), [1, 2])
  })

  check('a touch gives the whole TTR again, from now on', async (t, storage, subject) => {
    await storage.put([newJob('a')])
    const [job] = await claim(storage, ['a'])
    for (let i = 0; i < 3; i++) {
      await subject.advance(50_000)
      t.equal(await storage.extend(job!, 'token'), true)
    }
    t.equal(await storage.extend(job!, 'other'), false)
    await subject.advance(60_001)
    t.equal(await storage.extend(job!, 'token'), false)
  })

  check('a delayed job is ready when it is due, at its place', async (t, storage, subject) => {
    t.equal(await storage.sweep(['a']), Infinity)
    await storage.put([newJob('a', { delayMs: 10_000 }), newJob('a', { delayMs: 20_000, priority: 1 }), newJob('a')])
    t.ok(await storage.sweep(['a']) > 0)
    t.ok(await saysWithin(storage, ['a'], 10_000))
    t.match(await storage.find(1), { state: 'delayed' })
    await subject.advance(10_001)
    t.strictSame(idsOf(await claim(storage, ['a'], 1, 'first')), [1], 'older than the one that was ready before')
    await subject.advance(10_001)
    t.strictSame(idsOf(await claim(storage, ['a'], 5, 'second')), [2, 3])
  })

  check('a release can change priority and delay; without, the job keeps its priority', async (t, storage, subject) => {
    await storage.put([newJob('a', { priority: 5 }), newJob('a', { priority: 5 }), newJob('a', { priority: 5 })])
    const [first, second, third] = await claim(storage, ['a'], 3)
    t.equal(await storage.finish(first!, 'token', { to: 'ready', delayMs: 0, priority: 9 }), true)
    t.equal(await storage.finish(second!, 'token', { to: 'ready', delayMs: 1000, priority: 1 }), true)
    t.equal(await storage.finish(third!, 'token', again), true)
    t.match(await claim(storage, ['a'], 3, 'other'), [
      { id: 3, priority: 5, attempts: 2 },
      { id: 1, priority: 9, attempts: 2 }
    ])
    await subject.advance(1001)
    t.match(await claim(storage, ['a'], 3, 'third'), [{ id: 2, priority: 1, attempts: 2 }])
  })

  check('a buried job rests until it is kicked, and begins anew', async (t, storage, subject) => {
    await storage.put([newJob('a')])
    const [job] = await claim(storage, ['a'])
    t.equal(await storage.finish(job!, 'token', { to: 'buried', priority: 3 }), true)
    await subject.advance(86_400_000)
    t.strictSame(await claim(storage, ['a']), [])
    t.match(await storage.first('a', 'buried', 5), [{
      id: 1,
      state: 'buried',
      priority: 3,
      remainingMs: 0,
      attempts: 1
    }])
    t.equal(await storage.finish(job!, undefined, again), true)
    t.match(await claim(storage, ['a'], 1, 'next'), [{ id: 1, priority: 3, attempts: 1 }])
  })

  check('a job keeps its count of postponements until it is kicked', async (t, storage) => {
    const next = async (token: string): Promise<unknown> => (await claim(storage, ['a'], 1, token))[0]!.postponements
    const job = { id: (await storage.put([newJob('a')]))[0]!, topic: 'a' }
    t.equal(await next('postponing'), undefined)
    await storage.finish(job, 'postponing', { to: 'ready', delayMs: 0, postpone: true, postponements: 1 })
    t.equal(await next('stopping'), 1)
    await storage.finish(job, 'stopping', { to: 'ready', delayMs: 0, postpone: true })
    t.equal(await next('burying'), 1)
    await storage.finish(job, 'burying', { to: 'buried', error: 'no' })
    t.equal((await storage.find(job.id))!.postponements, 1)
    await storage.finish(job, undefined, again)
    t.equal(await next('last'), undefined)
  })

  check(
    'postponing gives the attempt back, an expired TTR counts as a crash, and a kick resets both',
    async (t, storage, subject) => {
      const next = async (token: string): Promise<unknown> =>
        (await claim(storage, ['a'], 1, token)).map(job => [job.attempts, job.crashes])
      const job = { id: (await storage.put([newJob('a')]))[0]!, topic: 'a' }
      t.strictSame(await next('first'), [[1, 0]])
      t.equal(await storage.finish(job, 'first', { to: 'ready', delayMs: 5000, postpone: true }), true)
      t.equal(await storage.finish(job, 'first', { to: 'ready', delayMs: 5000, postpone: true }), false, 'only once')
      t.match(await storage.find(job.id), { state: 'delayed', attempts: 0, crashes: 0 })
      await subject.advance(5001)
      t.strictSame(await next('dead'), [[1, 0]], 'the end of a delay is no crash')
      await subject.advance(60_001)
      t.strictSame(await next('failing'), [[2, 1]])
      await storage.finish(job, 'failing', { to: 'ready', delayMs: 5000 })
      await storage.finish(job, undefined, { to: 'ready', delayMs: 0, postpone: true })
      t.strictSame(await next('postponing'), [[3, 1]], 'a job that is not reserved has no attempt to give back')
      await storage.finish(job, 'postponing', { to: 'ready', delayMs: 0, postpone: true })
      t.strictSame(await next('burying'), [[3, 1]])
      await storage.finish(job, 'burying', { to: 'buried' })
      await storage.finish(job, undefined, again)
      t.strictSame(await next('last'), [[1, 0]])
    }
  )

  check('a job that nobody has can be moved and deleted without a token, a reserved one cannot', async (t, storage) => {
    await storage.put([newJob('a', { delayMs: 1000 }), newJob('a'), newJob('b')])
    const [reserved] = await claim(storage, ['b'])
    for (const outcome of outcomes) t.equal(await storage.finish(reserved!, undefined, outcome), false)
    t.equal(await storage.finish({ id: 1, topic: 'a' }, undefined, again), true)
    t.match(await storage.find(1), { state: 'ready' })
    for (const id of [1, 2]) t.equal(await storage.finish({ id, topic: 'a' }, undefined, { to: 'deleted' }), true)
    t.equal(await storage.finish({ id: 2, topic: 'a' }, undefined, { to: 'deleted' }), false)
    t.equal(await storage.finish({ id: 99, topic: 'nowhere' }, undefined, again), false)
    t.strictSame(await storage.counts(), new Map([['b', { delayed: 0, ready: 0, reserved: 1, buried: 0 }]]))
  })

  check('jobs are found by id and by state, and counted', async (t, storage, subject) => {
    await storage.put([
      newJob('a', { delayMs: 2000 }),
      newJob('a', { delayMs: 1000 }),
      newJob('a', { priority: 2 }),
      newJob('a', { priority: 1 }),
      newJob('b'),
      newJob('b'),
      newJob('b')
    ])
    const reserved = await claim(storage, ['b'], 3)
    await storage.finish(reserved[2]!, 'token', { to: 'buried' })
    await storage.finish(reserved[1]!, 'token', { to: 'buried' })
    t.strictSame(
      await storage.counts(),
      new Map([
        ['a', { delayed: 2, ready: 2, reserved: 0, buried: 0 }],
        ['b', { delayed: 0, ready: 0, reserved: 1, buried: 2 }]
      ])
    )
    t.strictSame(await storage.counts('a'), new Map([['a', { delayed: 2, ready: 2, reserved: 0, buried: 0 }]]))
    t.strictSame(await storage.counts('nowhere'), new Map())
    t.strictSame(idsOf(await storage.first('a', 'delayed', 9)), [2, 1])
    t.strictSame(idsOf(await storage.first('a', 'ready', 1)), [4])
    t.strictSame(idsOf(await storage.first('b', 'reserved', 9)), [5])
    t.strictSame(idsOf(await storage.first('b', 'buried', 9)), [6, 7])
    t.strictSame(await storage.first('nowhere', 'ready', 9), [])
    const found = await storage.find(5)
    t.match(found, { id: 5, topic: 'b', body: Buffer.from('of b'), state: 'reserved', attempts: 1 })
    t.ok(found!.remainingMs! > 0 && found!.remainingMs! <= 60_000)
    await subject.advance(3_600_000)
    t.match(await storage.find(5), { remainingMs: 0 }, 'time that has passed is shown as 0')
    t.equal(await storage.find(8), undefined)
  })

  check('more jobs are due at once than one sweep takes', async (t, storage, subject) => {
    const count = 2 * sweepJobsMax + 1
    await storage.put(Array.from({ length: count }, () => newJob('a', { delayMs: 1000 })))
    await subject.advance(1001)
    if (storage.canWait !== true) {
      t.equal(await storage.sweep(['a']), 0)
      t.match((await storage.counts()).get('a'), { ready: sweepJobsMax })
    }
    let claimed = 0
    for (let more = 1; more > 0; claimed += more) more = (await claim(storage, ['a'], count, `after-${claimed}`)).length
    t.equal(claimed, count)
  })

  check('while a job with a unique id is in its topic, no other one is put', async (t, storage, subject) => {
    const unique = (topic: string, uniqueId: string, text = 'first'): NewJob =>
      newJob(topic, { uniqueId, body: Buffer.from(text) })
    const [first] = await storage.put([unique('a', 'x')])
    const [plain, again, other, same, elsewhere] = await storage.put([
      newJob('a'),
      unique('a', 'x', 'second'),
      unique('a', 'y'),
      unique('a', 'y'),
      unique('b', 'x')
    ]) as [number, number, number, number, number]
    t.strictSame([again, same], [first, other])
    t.equal(new Set([first, plain, other, elsewhere]).size, 4)
    t.match((await storage.find(first!))!.body, Buffer.from('first'))
    const stays = async (state: JobState): Promise<void> => {
      t.match(await storage.find(first!), { state })
      t.strictSame(await storage.put([unique('a', 'x')]), [first], state)
    }
    await claim(storage, ['a'], 9)
    await stays('reserved')
    await storage.finish({ id: first!, topic: 'a' }, 'token', { to: 'buried' })
    await stays('buried')
    await storage.finish({ id: first!, topic: 'a' }, undefined, { to: 'ready', delayMs: 0 })
    await claim(storage, ['a'], 1, 'next')
    await storage.finish({ id: first!, topic: 'a' }, 'next', { to: 'ready', delayMs: 5000 })
    await stays('delayed')
    t.equal(await storage.finish({ id: first!, topic: 'a' }, undefined, { to: 'deleted' }), true)
    const [next] = await storage.put([unique('a', 'x')])
    t.not(next, first)
    const connections = [storage, await subject.connect(), await subject.connect()]
    const ids = await Promise.all(
      Array.from({ length: 30 }, async (_, index) => await connections[index % 3]!.put([unique('a', 'z'), newJob('c')]))
    )
    t.equal(new Set(ids.map(([id]) => id)).size, 1, 'many at once')
    t.match(await storage.counts('c'), new Map([['c', { ready: 30 }]]))
  })

  check('nobody changes a body that is stored', async (t, storage) => {
    const body = Buffer.from('mine')
    await storage.put([newJob('a', { body })])
    const [job] = await claim(storage, ['a'])
    job!.body.fill(0)
    await storage.finish(job!, 'token', again)
    t.equal(String((await claim(storage, ['a']))[0]!.body), 'mine')
  })

  check('any text can name a topic, any bytes can be a body', async (t, storage) => {
    const topics = ['a b', '}{', '订单', "'; --", 'a:b', '%', '\n', '__proto__']
    await storage.put(topics.map(topic => newJob(topic, { body: Buffer.alloc(0) })))
    t.strictSame([...(await storage.counts()).keys()].sort(), [...topics].sort())
    for (const [index, topic] of topics.entries()) {
      t.match(await claim(storage, [topic], 1, `token-${index}`), [{ id: index + 1, topic, body: Buffer.alloc(0) }])
    }
  })

  check('all is as before after a restart, and ids go on', async (t, storage, subject) => {
    await storage.put([
      newJob('a', { priority: 1 }),
      newJob('a', { priority: 2 }),
      newJob('a', { priority: 3 }),
      newJob('a', { delayMs: 5000 }),
      newJob('gone')
    ])
    const [released, reserved, buried] = await claim(storage, ['a'], 3)
    await storage.finish(released!, 'token', { to: 'ready', delayMs: 0, priority: 8 })
    await storage.finish(buried!, 'token', { to: 'buried' })
    await storage.finish({ id: 5, topic: 'gone' }, undefined, { to: 'deleted' })
    const before = await storage.counts()
    await storage.close()
    const next = await subject.connect()
    if (!subject.isPersistent) return
    t.strictSame(await next.counts(), before)
    t.strictSame(await next.put([newJob('b')]), [6], 'the id of a deleted job is not given again')
    t.match(await claim(next, ['a'], 9, 'other'), [{ id: 1, priority: 8, attempts: 2 }])
    t.equal(
      await next.finish(reserved!, 'token', { to: 'deleted' }),
      true,
      'a worker keeps its job while the storage restarts'
    )
    await subject.advance(5001)
    t.strictSame(idsOf(await claim(next, ['a'], 9, 'third')), [4])
  })

  t.test('any calls have the same effect as on a plain model', async t => {
    await fc.assert(
      fc.asyncProperty(fc.array(anyCommand, { maxLength: 60 }), async commands => {
        const subject = await start(t)
        const storage = await subject.connect()
        const model = new Model()
        for (const command of commands) assert.deepEqual(...swapped(await model.run(command, storage, subject.advance)))
        assert.deepEqual(...swapped(await model.jobs(storage)))
        await storage.close()
      }),
      { numRuns: modelRuns }
    )
  })
}

/** Asserts take what is there first. */
const swapped = ([expected, found]: readonly [unknown, unknown]): [unknown, unknown] => [found, expected]
