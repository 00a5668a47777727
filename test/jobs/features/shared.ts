/** Tests of results and flows for the storages that several programs use at once. */
import { isDeepStrictEqual } from 'node:util'
import type { Test } from 'tap'
import { MemoryStorage } from '../../../src/jobs/memory/storage.ts'
import type { NewFlowJob } from '../../../src/jobs/storage/storage-features.ts'
import type { Outcome } from '../../../src/jobs/storage/storage.ts'
import fc from '../../support/properties.ts'
import { until } from '../../support/until.ts'
import { newJob } from '../kit.ts'
import { VirtualClock } from '../virtual-clock.ts'
import {
  bodiesOf,
  bodyOf,
  deleted,
  end,
  type FeatureSubject,
  type FullStorage,
  hourMs,
  kicked,
  resultOf,
  take
} from './kit.ts'

export interface SharedSubject extends FeatureSubject {
  /** Counts what the server still holds of jobs, results and flows. */
  readonly leftovers: () => Promise<number>
}

const outcomes: readonly Outcome[] = [resultOf('x'), resultOf('y'), kicked, { to: 'buried', error: 'broken' }]

/** A root with two children, each of which has three of its own. */
const treeOn = (topics: readonly string[]): NewFlowJob[] =>
  [6, 6, 6, 7, 7, 7, 8, 8, undefined].map((parent, index) => ({ ...newJob(topics[index % topics.length]!), parent }))

/** @param topics  the topics that one flow may span */
export function sharedFeatures (t: Test, start: (t: Test) => Promise<SharedSubject>, topics: readonly string[]): void {
  t.test('jobs with and without an inherited place are claimed in one order, at any priority', async t => {
    const subject = await start(t)
    const storage = await subject.connect() as FullStorage
    const priorities = [0, 1024, 2 ** 32 - 1]
    const put = async (name: string, priority: number, delayMs = 0): Promise<void> => {
      const body = `${priority} ${name}`
      await storage.put([newJob('a', { ...bodyOf(body), priority, delayMs, ...name < 'a' && { debounceId: body } })])
    }
    for (const claimed of [['a'], ['a', 'empty']]) {
      for (const priority of priorities.toReversed()) {
        for (const name of 'aBCdeF') await put(name, priority)
        for (const name of 'FCBB') await put(name, priority, name === 'C' ? hourMs : 0)
      }
      await subject.advance(hourMs)
      await storage.sweep(['a'])
      const expected = priorities.flatMap(priority => [...'aBCdeF'].map(name => `${priority} ${name}`))
      t.same(bodiesOf(await storage.first('a', 'ready', 10)), expected.slice(0, 10))
      const jobs = []
      for (const count of [1, 1, 2, 3, 1, 2, 2, 6]) jobs.push(...await take(storage, claimed, count))
      // A claim for several topics sorts the jobs that it has chosen by id.
      const names = (bodies: string[]): string[] => claimed.length === 1 ? bodies : bodies.slice(0, 7).sort()
      t.same(names(bodiesOf(jobs)), names(expected))
      for (const job of jobs) await end(storage, job, deleted)
    }
  })

  t.test('random calls on a flow have the same effects as in memory', async t => {
    const subject = await start(t)
    const storage = await subject.connect() as FullStorage
    const anyCall = fc.record({
      kind: fc.constantFrom('claim', 'claim', 'end', 'end', 'end', 'end', 'kick', 'delete', 'expire'),
      index: fc.nat(8),
      outcome: fc.constantFrom(...outcomes)
    })
    const anyRun = fc.asyncProperty(
      fc.constantFrom('fail', 'run'),
      fc.array(fc.boolean(), { minLength: 9, maxLength: 9 }),
      fc.array(anyCall, { minLength: 12, maxLength: 24 }),
      async (policy, keeps, calls) => {
        const clock = new VirtualClock()
        const model = new MemoryStorage({ clock })
        await model.open()
        const flow = treeOn(topics).map((job, index) => keeps[index] ? { ...job, keepMs: hourMs } : job)
        const sides = await Promise.all([model, storage].map(async side => ({
          side,
          firstId: await side.putFlow(flow, policy) - 8,
          held: [] as Awaited<ReturnType<typeof take>>
        })))
        try {
          for (const { kind, index, outcome } of calls) {
            if (kind === 'expire') {
              clock.advance(60_001)
              await subject.advance(60_001)
            }
            const [expected, found] = await Promise.all(sides.map(async ({ side, firstId, held }) => {
              const key = { id: firstId + index, topic: flow[index]!.topic }
              const [job] = kind === 'end' ? held.splice(index % held.length, 1) : []
              await side.sweep(topics)
              if (kind === 'claim') held.push(...await take(side, topics, 1 + index))
              const response = job !== undefined
                ? await side.finish(job, job.token, outcome)
                : ['kick', 'delete'].includes(kind) &&
                  await side.finish(key, undefined, kind === 'kick' ? kicked : deleted)
              const statuses = await Promise.all(flow.map(async (_, index) => await side.status(firstId + index)))
              // Which buried descendant an ancestor names is up to the storage.
              const states = statuses.map(({ state, result }) => [state, result?.toString()])
              return { response, held: held.map(({ id }) => id - firstId), states, counts: await side.counts() }
            }))
            if (!isDeepStrictEqual(found, expected)) {
              throw new Error(
                `${kind}: ${JSON.stringify([found, [...found!.counts], expected, [...expected!.counts]])}`
              )
            }
          }
        } finally {
          await subject.advance(60_001)
          await storage.sweep(topics)
          await storage.finish({ id: sides[1]!.firstId + 8, topic: flow[8]!.topic }, undefined, deleted)
        }
      }
    )
    await fc.assert(anyRun, { numRuns: 4 })
    await subject.advance(hourMs)
    await storage.sweep(topics)
    t.equal(await subject.leftovers(), 0)
  })

  t.test('programs debounce, cancel and complete at once: no runs overlap, and the last put runs', async t => {
    const subject = await start(t)
    const storages = await Promise.all([0, 1, 2, 3].map(async () => await subject.connect() as FullStorage))
    const names = ['x', 'y']
    const put = async (storage: FullStorage, names: readonly string[]): Promise<number[]> =>
      await storage.put(names.map(debounceId => newJob('a', { debounceId, body: Buffer.from(debounceId) })))
    let overlaps = 0
    await Promise.all(storages.map(async (storage, index) => {
      for (let round = 0; round < 15; round++) {
        const [id] = await put(storage, index % 2 === 0 ? names : names.toReversed())
        const jobs = await take(storage, 'a', 2)
        const running = await storage.first('a', 'reserved', 9)
        overlaps += running.length - new Set(running.map(job => String(job.body))).size
        if (round % 3 === 0) await storage.cancel(id!)
        for (const job of jobs) await storage.finish(job, job.token, round % 2 === 0 ? kicked : resultOf(''))
      }
    }))
    const last = await put(storages[0]!, names)
    const jobs = await take(storages[0]!, 'a', 9)
    for (const job of jobs) await end(storages[0]!, job, resultOf(''))
    t.same([overlaps, jobs.map(({ id }) => id).sort((a, b) => a - b), await subject.leftovers()], [0, last, 0])
  })

  t.test('a search of large jobs takes several steps, and finds each', async t => {
    const storage = await (await start(t)).connect() as FullStorage
    const ids = await storage.put([1, 2, 3].map(() => newJob('a', { body: Buffer.alloc(2 ** 21, 'x') })))
    const first = await storage.search('a', { text: 'X' })
    const second = await storage.search('a', { text: 'X', cursor: first.cursor })
    t.same([first.jobs.length, second.cursor], [2, undefined])
    t.same(new Set([...first.jobs, ...second.jobs].map(({ id }) => id)), new Set(ids))
  })

  t.test('workers complete and cancel flows at once: no parent is early, and nothing stays behind', async t => {
    const subject = await start(t)
    const storages = await Promise.all([1, 2, 3].map(async () => await subject.connect() as FullStorage))
    const flow = treeOn(topics).map(job => job.parent === undefined ? { ...job, keepMs: hourMs } : job)
    const roots = await Promise.all(
      Array.from({ length: 12 }, async (_, index) => await storages[index % 3]!.putFlow(flow, 'fail'))
    )
    const [early, ran, cancelled] = [[] as number[], [] as number[], new Set<number>()]
    await Promise.all(storages.map(async (storage, index) => {
      const doomed = roots.filter((_, root) => root % 6 === index)
      await until(async () => {
        const root = doomed.pop()
        const jobs = await take(storage, topics, 8)
        const cancelling = root !== undefined &&
          storages[(index + 1) % 3]!.finish({ id: root, topic: flow[8]!.topic }, undefined, deleted)
        await Promise.all(jobs.map(async job => {
          if ((await storage.children(job.id)).some(({ state }) => state !== 'done')) early.push(job.id)
          ran.push(job.id)
          await end(storage, job, resultOf('x'))
        }))
        if (await cancelling) cancelled.add(root!)
        return doomed.length === 0 && (await storage.counts()).size === 0
      })
    }))
    t.same(early, [])
    t.equal(new Set(ran).size, ran.length)
    t.ok(cancelled.size > 0)
    t.same(
      await Promise.all(roots.map(async root => (await storages[0]!.status(root)).state)),
      roots.map(root => cancelled.has(root) ? 'cancelled' : 'done')
    )
    await subject.advance(hourMs)
    await (await subject.connect()).sweep(['another topic'])
    await until(async () => await subject.leftovers() === 0, 'a sweep of any topic removes the expired results')
  })
}
