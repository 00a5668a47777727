/** Results, flows, schedules and limits of jobs in any storage: how the release stored them, and how they go on. */
import type { Test } from 'tap'
import type { JobStorage, NewJob, Outcome, Timing } from '../../../src/jobs/index.ts'
import { bodiesOf, deleted, end, type FullStorage, kicked, reaches, resultOf, take, takeSoon } from '../../jobs/features/kit.ts'
import { until } from '../../support/until.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'

export type WorkflowIds = Readonly<Record<'done' | 'brief' | 'retried' | 'open' | 'failed' | 'tolerant', number>>

/** A result that is not UTF-8. */
const result = Buffer.of(0, 255, 13, 10, 39)
const broken: Outcome = { to: 'buried', error: 'no paper: ü' }
/** It ticks at half past each hour of UTC. */
const hourly: Timing =
  { cron: '0 * * * *', timeZone: 'Asia/Kolkata', everyMs: 0, offsetMs: 0, windowMs: 60_000, missed: 'once', overlap: 'skip' }
const limits = { concurrency: 5, keyConcurrency: 1, rate: 100, perMs: 1000, burst: 50, attemptsMax: 3 }

const job = (topic: string, body: string, more: Partial<NewJob> = {}): NewJob =>
  ({ topic, body: Buffer.from(body), priority: 7, delayMs: 0, ttrMs: dayMs, keepMs: 7 * dayMs, ...more })

export async function storeWorkflows (given: JobStorage, prefix: string): Promise<WorkflowIds> {
  const storage = given as FullStorage
  const run = async (name: string, outcome: Outcome, more?: Partial<NewJob>): Promise<number> => {
    const [id] = await storage.put([job(`${prefix}-results`, name, { uniqueId: name, ...more })])
    await end(storage, (await takeSoon(storage, `${prefix}-results`))[0], outcome)
    return id!
  }
  /** The first of the flow's two children ends with `outcome`, and the second stays ready. */
  const flow = async (name: string, policy: 'fail' | 'run', outcome: Outcome): Promise<number> => {
    const parts = `${prefix}-${name}-parts`
    const children = ['first', 'second'].map(body => ({ ...job(parts, body, { keepMs: undefined }), parent: 2 }))
    const root = await storage.putFlow([...children, job(`${prefix}-${name}`, 'root')], policy)
    await end(storage, (await takeSoon(storage, parts))[0], outcome)
    return root
  }

  const { delayMs: _, ...template } = job(`${prefix}-sweeps`, 'sweep')
  for (const name of ['hourly', 'deleted']) {
    await storage.setSchedule({ name: `${prefix}-${name}`, job: template, timing: hourly })
  }
  await storage.deleteSchedule(`${prefix}-deleted`)
  if (given.setLimits !== undefined) {
    await storage.setLimits(`${prefix}-tenants`, limits)
    await storage.put(['anna', 'anna', 'ben'].map(key => job(`${prefix}-tenants`, key, { key })))
    await takeSoon(storage, `${prefix}-tenants`)
  }
  return {
    done: await run('done', { to: 'deleted', result }),
    brief: await run('brief', { to: 'deleted', isResultDropped: true }, { keepMs: dayMs }),
    retried: await run('retried', { to: 'ready', delayMs: dayMs, error: 'busy' }),
    open: await flow('open', 'fail', resultOf('one')),
    failed: await flow('failed', 'fail', broken),
    tolerant: await flow('tolerant', 'run', broken)
  }
}

/** Runs the ready children of a flow, and then its root. @returns what the root learned about its children */
async function finishFlow (storage: FullStorage, topic: string, root: number, readyCount: number): Promise<string[]> {
  for (const child of await takeSoon(storage, `${topic}-parts`, readyCount)) {
    await end(storage, child, resultOf(String(child.body)))
  }
  const [parent] = await takeSoon(storage, topic)
  const children = await storage.children(root)
  await end(storage, parent, deleted)
  await reaches(storage, root, 'done')
  return children.map(({ state, result, error }) => `${state}: ${result ?? error}`)
}

/** Checks the jobs right after they were stored, and finishes all flows but the open one. */
export async function checkWorkflows (t: Test, given: JobStorage, prefix: string, ids: WorkflowIds): Promise<void> {
  const storage = given as FullStorage
  t.hasStrict(await storage.status(ids.done), { state: 'done', result })
  t.hasStrict(await storage.status(ids.brief), { state: 'done', isResultDropped: true })
  const again = job(`${prefix}-results`, '', { uniqueId: 'done' })
  t.same(await storage.put([again]), [ids.done], 'a result holds its idempotency key')
  t.hasStrict(await storage.find(ids.retried), { state: 'delayed', attempts: 1, lastError: 'busy' })

  t.hasStrict(await storage.find(ids.open), { state: 'delayed', isBlocked: true })
  t.hasStrict((await storage.counts()).get(`${prefix}-failed`), { blocked: 1, failed: 1 })
  const [buried] = await storage.children(ids.failed)
  t.hasStrict(buried, { state: 'buried', error: 'no paper: ü' })
  // Below feature level 14, a kick that was retried returns false, so the flow shows its effect.
  await storage.finish(buried!, undefined, kicked)
  t.same(await finishFlow(storage, `${prefix}-failed`, ids.failed, 2), ['done: first', 'done: second'])
  t.same(await finishFlow(storage, `${prefix}-tolerant`, ids.tolerant, 1), ['failed: no paper: ü', 'done: second'])

  const schedules = (await storage.listSchedules()).filter(({ topic }) => topic === `${prefix}-sweeps`)
  t.same(schedules.map(({ name }) => name), [`${prefix}-hourly`])
  t.hasStrict(schedules[0]?.timing, hourly)
}

/** For the storages that had keys and limits in the release. */
export async function checkLimits (t: Test, storage: JobStorage, prefix: string): Promise<void> {
  const topic = `${prefix}-tenants`
  t.hasStrict(await storage.limits!(topic), limits)
  t.same(bodiesOf(await takeSoon(storage, topic)), ['ben'])
  t.same(await take(storage, topic), [], "the stored reservation counts towards its key's limit")
}

/** Checks the jobs when more than a day has passed. */
export async function checkDueWorkflows (t: Test, given: JobStorage, prefix: string, ids: WorkflowIds): Promise<void> {
  const [storage, sweeps] = [given as FullStorage, `${prefix}-sweeps`]
  await until(async () => {
    await storage.sweep([sweeps, `${prefix}-results`])
    return (await storage.counts(sweeps)).has(sweeps) && (await storage.status(ids.brief)).state === 'unknown'
  }, 'the schedule has ticked, and the brief result has expired')
  const [run] = await takeSoon(storage, sweeps)
  t.hasStrict(run, { body: Buffer.from('sweep'), priority: 7, ttrMs: dayMs, keepsResult: true })
  t.equal(run?.schedule?.name, `${prefix}-hourly`)
  t.equal(new Date(run!.schedule!.tickMs).getUTCMinutes(), 30)
  t.hasStrict(await storage.status(ids.done), { state: 'done', result })
  t.same(await finishFlow(storage, `${prefix}-open`, ids.open, 1), ['done: one', 'done: second'])
}
