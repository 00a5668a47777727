/** Random flows with keys and limits, in memory and in SQLite side by side, and the budget of their results. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import t, { type Test } from 'tap'
import { MemoryStorage } from '../../src/jobs/memory/storage.ts'
import { SQLiteStorage } from '../../src/jobs/sqlite/storage.ts'
import { finishedJobBytes } from '../../src/jobs/storage/flow-rules.ts'
import type { JobStorage, Outcome } from '../../src/jobs/storage/storage.ts'
import { recordStates } from '../../src/protocol/domain/record-states.ts'
import fc from '../support/properties.ts'
import { deleted, end, type FullStorage, hourMs, kicked, resultOf, take } from './features/kit.ts'
import { claim, newJob } from './kit.ts'
import { VirtualClock } from './virtual-clock.ts'

const topics = ['a', 'b']
const anyJob = fc.record({
  topic: fc.constantFrom(...topics),
  key: fc.constantFrom(undefined, 'anna', 'ben'),
  keepMs: fc.constantFrom(undefined, 90_000),
  delayMs: fc.constantFrom(0, 0, 0, 30_000),
  priority: fc.nat(1),
  distance: fc.integer({ min: 1, max: 3 })
})
const outcomes: readonly Outcome[] = [resultOf('result'), deleted, kicked, { to: 'buried', error: 'broken' }]
const anyStep = fc.record({
  kind: fc.constantFrom('claim', 'claim', 'finish', 'finish', 'finish', 'move', 'advance'),
  index: fc.nat(99),
  outcome: fc.constantFrom(...outcomes)
})

t.test('no parent is claimed early, no flow is stuck, and nothing is left over', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const clock = new VirtualClock()
  const storages = [new MemoryStorage({ clock, bytesMax: 100_000 }), new SQLiteStorage({ path, clock, flush: 'os' })]
  const both = async <T>(call: (storage: MemoryStorage | SQLiteStorage) => Promise<T>): Promise<T> => {
    const [first, second] = await Promise.all(storages.map(call))
    assert.deepEqual(first, second)
    return first!
  }
  await both(storage => storage.open())
  await both(storage => storage.setLimits('a', { keyConcurrency: 1, attemptsMax: 2 }))
  let claims = 0
  const anyFlow = fc.array(anyJob, { minLength: 2, maxLength: 8 })
  const anyCase = [anyFlow, fc.constantFrom('fail', 'run'), fc.array(anyStep, { minLength: 8, maxLength: 25 })] as const
  await fc.assert(
    fc.asyncProperty(...anyCase, async (shape, policy, steps) => {
      const flow = shape.map(({ topic, distance, ...options }, index) => ({
        ...newJob(topic, options),
        parent: index === shape.length - 1 ? undefined : Math.min(index + distance, shape.length - 1)
      }))
      const firstId = await both(storage => storage.putFlow(flow, policy)) - flow.length + 1
      const jobs = flow.map(({ topic }, index) => ({ id: firstId + index, topic }))
      const tokens = new Map<number, string>()
      const claimAll = async (): Promise<number[]> => {
        const token = `token-${++claims}`
        // Keys that are equal in all respects may be served in any order.
        const ids = await both(async storage => (await claim(storage, topics, 9, token)).map(({ id }) => id).sort())
        for (const id of ids) {
          tokens.set(id, token)
          const children = await both(storage => storage.children(id))
          assert.equal(children.length, flow.filter(({ parent }) => parent === id - firstId).length)
          const allowed = policy === 'fail' ? ['done'] : ['done', 'failed', 'cancelled']
          for (const child of children) assert(allowed.includes(child.state))
        }
        return ids
      }
      for (const { kind, index, outcome } of steps) {
        const job = jobs[index % jobs.length]!
        if (kind === 'claim') await claimAll()
        else if (kind === 'advance') clock.advance(60_001)
        else await both(storage => storage.finish(job, kind === 'move' ? undefined : tokens.get(job.id) ?? '', outcome))
        await both(storage => Promise.all([storage.counts(), ...jobs.map(({ id }) => storage.status(id))]))
        const key = index % 2 === 0 ? 'anna' : undefined
        const state = recordStates[index % (recordStates.length + 1)]
        await both(storage =>
          Promise.all([storage.counts('a', key), storage.search('a', { key, state, withFinished: true })])
        )
      }
      for (let round = 0; (await both(storage => storage.counts())).size > 0; round++) {
        assert(round <= flow.length, 'each round finishes a job')
        clock.advance(60_001)
        await both(storage => storage.sweep(topics).then(() => {}))
        await both(storage => Promise.all(jobs.map(job => storage.finish(job, undefined, kicked))))
        for (const id of await claimAll()) {
          await both(storage => storage.finish(jobs[id - firstId]!, tokens.get(id), deleted))
        }
      }
    }),
    { numRuns: 25 }
  )

  clock.advance(hourMs)
  await both(storage => storage.sweep(topics))
  using database = new DatabaseSync(path)
  for (const table of ['jobs', 'bodies', 'ringmq_lanes']) {
    t.same(database.prepare(`SELECT * FROM ${table}`).all(), [], table)
  }
  t.same(database.prepare('SELECT * FROM ringmq_finished').all(), [{ count: 0, bytes: 0 }])
  await t.rejects(storages[0]!.put([newJob('a', { body: Buffer.alloc(100_000 - 299) })]), { code: 'QUEUE_FULL' })
  await t.resolves(storages[0]!.put([newJob('a', { body: Buffer.alloc(100_000 - 300) })]), 'all memory is free again')
})

for (const name of ['memory', 'SQLite']) {
  const open = async (t: Test): Promise<FullStorage> => {
    const bytesMax = 400_000
    const storage = (name === 'memory'
      ? new MemoryStorage({ bytesMax })
      : new SQLiteStorage({ path: join(t.testdir(), 'jobs.db'), bytesMax, flush: 'os' })) as JobStorage as FullStorage
    await storage.open()
    return storage
  }

  t.test(`children that wait for their parent cost the budget only their results: ${name}`, async t => {
    const storage = await open(t)
    const [id] = await storage.put([newJob('a', { keepMs: hourMs })]) as [number]
    const children = Array.from({ length: 210 }, () => ({ ...newJob('a'), parent: 210 }))
    const root = await storage.putFlow([...children, newJob('b')], 'fail')
    await Promise.all((await take(storage, 'a', 211)).map(async job => await end(storage, job, resultOf('x'))))
    const statuses = [await storage.status(id), ...await storage.children(root)]
    t.equal(statuses.filter(({ result }) => result !== undefined).length, 211)
  })

  t.test(`a key is evicted only when no result is left, and the oldest first: ${name}`, async t => {
    const storage = await open(t)
    const keptMax = 400_000 / 4 / finishedJobBytes
    const complete = async (first: number, count: number, result: string): Promise<void> => {
      const uniqueIds = Array.from({ length: count }, (_, index) => `key-${first + index}`)
      await storage.put(uniqueIds.map(uniqueId => newJob('a', { uniqueId, keepMs: hourMs })))
      await Promise.all((await take(storage, 'a', count)).map(async job => await end(storage, job, resultOf(result))))
    }
    await complete(1, 1, '')
    await complete(2, 20, 'x'.repeat(10_000))
    await complete(22, keptMax - 21, '')
    t.strictSame(
      [await storage.status(1), await storage.status(21)],
      [{ state: 'done' }, { state: 'done', isResultDropped: true }]
    )
    await complete(keptMax + 1, 1, '')
    t.strictSame([await storage.findId('a', 'key-1'), await storage.findId('a', 'key-2')], [undefined, 2])
  })

  t.test(`a debounced job keeps its own turn and that of its fairness key: ${name}`, async t => {
    const storage = await open(t)
    const [revision, ofAnna] = [newJob('a', { key: 'anna', debounceId: 'document' }), newJob('a', { key: 'anna' })]
    await storage.put([revision, newJob('a', { key: 'ben' }), revision, ofAnna, revision])
    t.strictSame((await storage.first('a', 'ready', 2)).map(({ id }) => id), [5, 2])
    t.strictSame((await take(storage, 'a', 9)).map(({ id }) => id), [5, 2, 4])
  })

  t.test(`results beyond the budget evict the oldest, but never a child's: ${name}`, async t => {
    const storage = await open(t)
    const completeAll = async (): Promise<void> => {
      for (const job of await take(storage, 'a', 9)) await end(storage, job, resultOf('x'.repeat(40_000)))
    }
    const ids = await storage.put([2, 1, 3].map(hours => newJob('a', { keepMs: hours * hourMs })))
    await completeAll()
    const statuses = await Promise.all(ids.map(async id => await storage.status(id)))
    t.strictSame(statuses.map(status => status.result?.length ?? status.isResultDropped), [true, 40_000, 40_000])
    const root = await storage.putFlow([...[1, 2, 3].map(() => ({ ...newJob('a'), parent: 3 })), newJob('b')], 'fail')
    await completeAll()
    const children = await storage.children(root)
    t.strictSame(children.map(child => child.result?.length ?? child.isResultDropped), [40_000, 40_000, true])
  })
}
