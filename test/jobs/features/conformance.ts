/** The conformance tests of the optional features. A storage passes those of its features, and rejects the others. */
import type { Test } from 'tap'
import { JobQueue } from '../../../src/jobs/job-queue.ts'
import { control } from './control.ts'
import { flows } from './flows.ts'
import { type Check, type FeatureSubject, type FullStorage, opened } from './kit.ts'
import { keyLimits } from './key-limits.ts'
import { limits } from './limits.ts'
import { results } from './results.ts'
import { schedules } from './schedules.ts'

const suites = { results, flows, limits, schedules, control }
export type Feature = keyof typeof suites
export const allFeatures = Object.keys(suites) as readonly Feature[]

const job = { topic: 'a', body: '' }
/** The ways in which a program can use a feature. */
const uses: Readonly<Record<Feature, ReadonlyArray<(queue: JobQueue) => Promise<unknown>>>> = {
  results: [
    queue => queue.putBatch([job, { ...job, keep: '1h' }]),
    queue => queue.status(1),
    queue => queue.waitFor(1)
  ],
  control: [
    queue => queue.add('a', ''),
    queue => queue.put('a', '', { debounceId: 'd' }),
    queue => queue.put('a', '', { keepFailed: '1h' }),
    queue => queue.cancel(1),
    queue => queue.pause('a'),
    queue => queue.search('a', 'text')
  ],
  flows: [queue => queue.putFlow({ ...job, children: [job] }), queue => queue.children(1)],
  limits: [
    queue => queue.putBatch([job, { ...job, key: 'anna' }]),
    queue => queue.setLimits('a', { concurrency: 1 }),
    queue => queue.limits('a')
  ],
  schedules: [
    queue => queue.setSchedule('report', job, { every: '1h' }),
    queue => queue.deleteSchedule('report'),
    queue => queue.listSchedules()
  ]
}

export function featureConformance (
  t: Test,
  start: (t: Test) => Promise<FeatureSubject>,
  features: readonly Feature[]
): void {
  const check: Check = (name, run) => {
    t.test(name, async t => {
      const subject = await start(t)
      await run(t, await subject.connect() as FullStorage, subject)
    })
  }
  for (const feature of features) suites[feature](check)
  if (features.includes('limits')) keyLimits(check)

  const missing = allFeatures.filter(feature => !features.includes(feature))
  if (missing.length === 0) return
  check('the storage refuses the rate and the hold of a key by name', async (t, storage) => {
    await using queue = await new JobQueue({ storage: opened(storage) }).start()
    await t.rejects(queue.setLimits('a', { keyRate: 1 }), { code: 'NOT_SUPPORTED', message: /keyRate/ })
    await queue.put('a', '')
    const held = (await queue.reserve('a'))!
    await t.rejects(queue.release(held, { delay: '1m', holdKey: true }), { code: 'NOT_SUPPORTED', message: /holdKey/ })
    await queue.delete(held)
  })
  check(`the storage rejects ${missing.join(', ')}, and stores nothing`, async (t, storage) => {
    await using queue = await new JobQueue({ storage: opened(storage) }).start()
    for (const feature of missing) {
      for (const use of uses[feature]) {
        await t.rejects(use(queue), { code: 'NOT_SUPPORTED', message: new RegExp(feature) })
      }
    }
    if (missing.includes('limits')) {
      const keyed = { ...job, key: 'anna' }
      await t.rejects(queue.putFlow({ ...job, children: [keyed] }), { code: 'NOT_SUPPORTED' })
      await t.rejects(queue.setSchedule('report', keyed, { every: '1h' }), { code: 'NOT_SUPPORTED' })
    }
    t.strictSame(await storage.counts(), new Map())
    if (features.includes('schedules')) t.strictSame(await storage.listSchedules(), [])
  })
}
