/** A buried debounced job and a schedule whose runs wait, in any storage: how they were stored, and how they continue. */
import type { Test } from 'tap'
import type { JobStorage } from '../../../src/jobs/index.ts'
import { deleted, end, type FullStorage, hourMs, take, takeSoon } from '../../jobs/features/kit.ts'
import { until } from '../../support/until.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'
import { hourly, put, template } from '../0.3.0/job-control.ts'

export type BurialIds = Readonly<Record<'debounced' | 'plain', number>>

const waiting = { ...hourly, windowMs: 7 * dayMs, overlap: 'wait' } as const

export async function storeRuns (given: JobStorage, prefix: string): Promise<BurialIds> {
  const storage = given as FullStorage
  const topic = `${prefix}-uploads`
  const ids = { debounced: await put(storage, topic, '', { debounceId: 'ü' }), plain: await put(storage, topic, '') }
  for (const job of await takeSoon(storage, topic, 2)) await end(storage, job, { to: 'buried' })
  await storage.setSchedule({ name: `${prefix}-waiting`, timing: waiting, job: template(`${prefix}-bills`, 'bill') })
  await storage.setSchedulePaused(`${prefix}-waiting`, `${prefix}-bills`, true)
  return ids
}

export async function checkRuns (t: Test, given: JobStorage, prefix: string, ids: BurialIds): Promise<void> {
  const storage = given as FullStorage
  t.hasStrict(await storage.find(ids.debounced), { state: 'buried' })
  t.hasStrict(await storage.find(ids.plain), { state: 'buried' })
  t.hasStrict(await storage.findSchedule(`${prefix}-waiting`), { timing: waiting, isPaused: true })
}

/** Checks the schedule when more than a day has passed. */
export async function checkDueRuns (t: Test, given: JobStorage, prefix: string): Promise<void> {
  const [storage, topic] = [given as FullStorage, `${prefix}-bills`]
  const runNext = async (): Promise<number> => {
    await until(async () => {
      await storage.sweep([topic])
      return ((await storage.counts()).get(topic)?.ready ?? 0) > 0
    }, 'the schedule has put a job')
    const jobs = await take(storage, topic, 2)
    t.equal(jobs.length, 1, 'the later runs wait')
    await end(storage, jobs[0], deleted)
    return jobs[0]!.schedule!.tickMs
  }
  await storage.setSchedulePaused(`${prefix}-waiting`, topic, false)
  const [first, second] = [await runNext(), await runNext()]
  t.equal(second - first, hourMs, 'the runs of the pause are made up one by one')
}
