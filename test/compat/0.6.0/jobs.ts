/** A task's waiting jobs, a key rate and a held key, in any storage: how they were stored, and how they continue. */
import type { Test } from 'tap'
import * as today from '../../../src/jobs/index.ts'
import { bodiesOf, end, type FullStorage, kicked, take, takeSoon } from '../../jobs/features/kit.ts'
import { until } from '../../support/until.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'
import { put } from '../0.3.0/job-control.ts'

export type WaitingIds = Readonly<Record<'postponed' | 'failed', number>>

const keyRate = { keyRate: 5, keyPerMs: 1000, keyBurst: 2 }
const letters = ['1', '2', '3', '4', '5', '6']

/** Returns a queue that neither opens nor closes the storage. */
async function borrow ({ JobQueue }: typeof today, given: today.JobStorage): Promise<today.JobQueue> {
  const storage = new Proxy(given, {
    get: (target, name) => {
      const member: unknown = name === 'open' || name === 'close' ? async () => {} : Reflect.get(target, name)
      return typeof member === 'function' ? member.bind(target) : member
    }
  })
  return await new JobQueue({ storage }).start()
}

/** One job was postponed twice, and the other has failed once. Both wait for a day. */
export async function storeWaitingJobs (library: typeof today, storage: today.JobStorage, prefix: string): Promise<WaitingIds> {
  await using queue = await borrow(library, storage)
  const task = new library.Task<string>(queue, {
    topic: `${prefix}-webhooks`,
    backOff: () => '1d',
    onError: () => {},
    handler: async (text, { postpone, postponements }) => {
      if (text === 'failed') throw new Error('no response')
      await postpone(postponements === 0 ? '10ms' : '1d')
    }
  })
  const ids = { postponed: await task.put('postponed'), failed: await task.put('failed') }
  task.start()
  await until(async () =>
    (await storage.find(ids.postponed))!.postponements === 2 && (await storage.find(ids.failed))!.state === 'delayed')
  return ids
}

export async function checkWaitingJobs (t: Test, storage: today.JobStorage, prefix: string, ids: WaitingIds): Promise<void> {
  await storage.sweep([`${prefix}-webhooks`])
  t.hasStrict(await storage.find(ids.postponed), { state: 'delayed', attempts: 0, postponements: 2 })
  t.hasStrict(await storage.find(ids.failed), { state: 'delayed', attempts: 1, postponements: undefined })
}

export async function checkDueJobs (t: Test, storage: today.JobStorage, prefix: string): Promise<void> {
  await using queue = await borrow(today, storage)
  const runs: string[] = []
  new today.Task<string>(queue, {
    topic: `${prefix}-webhooks`,
    handler: (text, { job, postponements }) => runs.push(`${text}: attempt ${job.attempts}, postponements ${postponements}`)
  }).start()
  await until(() => runs.length === 2, 'both jobs have run')
  t.same(runs.sort(), ['failed: attempt 2, postponements 0', 'postponed: attempt 1, postponements 2'])
}

/** The jobs of one tube wait for their key's rate. In another, a job holds its key for a day. */
export async function storeKeyLimits (given: today.JobStorage, prefix: string): Promise<void> {
  const [storage, metered, held] = [given as FullStorage, `${prefix}-metered`, `${prefix}-quotas`]
  await storage.setLimits(metered, keyRate)
  for (const body of letters) await put(storage, metered, body, { key: 'anna' })
  await put(storage, held, 'holder', { key: 'jörg' })
  const [holder] = await takeSoon(storage, held)
  await end(storage, holder, { to: 'ready', delayMs: dayMs, postpone: true, holdKey: true })
  await put(storage, held, 'held', { key: 'jörg' })
  await put(storage, held, 'free', { key: 'anna' })
}

export async function checkKeyLimits (t: Test, given: today.JobStorage, prefix: string): Promise<void> {
  const [storage, metered, held] = [given as FullStorage, `${prefix}-metered`, `${prefix}-quotas`]
  t.strictSame(await storage.limits(metered), keyRate)
  const claims: string[][] = []
  await until(async () => {
    await storage.sweep([metered])
    claims.push(bodiesOf(await take(storage, metered, letters.length)))
    return claims.flat().length === letters.length
  }, 'all jobs of the key have started')
  t.same(claims.flat(), letters)
  t.same(claims.filter(({ length }) => length > keyRate.keyBurst), [], 'no more than the burst start at once')

  const started = await take(storage, held, 3)
  t.same(bodiesOf(started), ['free'], 'only the other key starts')
  await end(storage, started[0], kicked)
}

export async function checkEndedHold (t: Test, storage: today.JobStorage, prefix: string): Promise<void> {
  const topic = `${prefix}-quotas`
  await storage.sweep([topic])
  t.same(bodiesOf(await takeSoon(storage, topic, 3)).sort(), ['free', 'held', 'holder'])
}
