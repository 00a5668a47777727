/** Debounced, cancelled, paused and expiring jobs in any storage: how the release stored them, and how they continue. */
import type { Test } from 'tap'
import type { JobStorage, NewJob, Timing } from '../../../src/jobs/index.ts'
import { bodiesOf, deleted, end, type FullStorage, hourMs, take, takeSoon } from '../../jobs/features/kit.ts'
import { until } from '../../support/until.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'

export type ControlIds =
  Readonly<Record<'replaced' | 'waiting' | 'running' | 'successor' | 'cancelled' | 'expiring', number>>

const trace = '{"traceparent":"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}'
const stack = 'Error: no paper\n    at print (größe.js:1:2)'
const strictRate = { rate: 3, perMs: dayMs, burst: 3, isStrict: true }
export const hourly: Timing =
  { cron: '', timeZone: '', everyMs: hourMs, offsetMs: 0, windowMs: 60_000, missed: 'once', overlap: 'skip' }

export const template = (topic: string, body: string): Omit<NewJob, 'delayMs'> =>
  ({ topic, body: Buffer.from(body), priority: 7, ttrMs: dayMs, keepMs: 7 * dayMs })
export const put = async (storage: JobStorage, topic: string, body: string, more?: Partial<NewJob>): Promise<number> =>
  (await storage.put([{ ...template(topic, body), delayMs: 0, ...more }]))[0]!

export async function storeControl (given: JobStorage, prefix: string): Promise<ControlIds> {
  const storage = given as FullStorage
  const [drafts, saves, prints] = [`${prefix}-drafts`, `${prefix}-saves`, `${prefix}-prints`]
  const replaced = await put(storage, drafts, 'replaced', { debounceId: 'ü', delayMs: dayMs })
  const waiting = await put(storage, drafts, 'waiting', { debounceId: 'ü', delayMs: dayMs })
  const running = await put(storage, saves, 'running', { debounceId: 'ü' })
  await takeSoon(storage, saves)
  const successor = await put(storage, saves, 'successor', { debounceId: 'ü', trace })

  const cancelled = await put(storage, prints, 'cancelled')
  await takeSoon(storage, prints)
  await storage.cancel(cancelled)
  const expiring = await put(storage, prints, 'expiring', { uniqueId: 'expiring', keepFailedMs: dayMs })
  await end(storage, (await takeSoon(storage, prints))[0], { to: 'buried', error: 'no paper', stack })

  await storage.setPaused(`${prefix}-halted`, true)
  await put(storage, `${prefix}-halted`, 'halted')
  await given.setLimits?.(`${prefix}-rated`, strictRate)

  // Two tubes have a schedule of one name. The first is paused, and the second puts a flow.
  const name = `${prefix}-nightly`
  await storage.setSchedule({ name, timing: hourly, job: template(`${prefix}-resting`, 'resting') })
  await storage.setSchedulePaused(name, `${prefix}-resting`, true)
  const descendants = [{ ...template(`${prefix}-pages`, 'page'), delayMs: 0, parent: 1 }]
  const job = { ...template(`${prefix}-books`, 'book'), keepFailedMs: dayMs }
  await storage.setSchedule({ name, timing: hourly, job, flow: { descendants, onChildFailure: 'run' } })
  return { replaced, waiting, running, successor, cancelled, expiring }
}

/** Checks the jobs right after they were stored. */
export async function checkControl (t: Test, given: JobStorage, prefix: string, ids: ControlIds): Promise<void> {
  const storage = given as FullStorage
  for (const id of [ids.replaced, ids.cancelled]) t.hasStrict(await storage.status(id), { state: 'cancelled' })
  t.hasStrict(await storage.find(ids.waiting), { state: 'delayed' })
  await put(storage, `${prefix}-drafts`, 'newest', { debounceId: 'ü' })
  t.hasStrict(await storage.status(ids.waiting), { state: 'cancelled' }, 'a put replaces the stored job')
  t.hasStrict(await storage.find(ids.running), { state: 'reserved' })
  t.hasStrict(await storage.find(ids.successor), { state: 'delayed', isBlocked: true })

  t.hasStrict(await storage.find(ids.expiring), { state: 'buried', lastError: 'no paper', stack })
  t.equal(await storage.findId(`${prefix}-prints`, 'expiring'), ids.expiring)
  if (given.limits !== undefined) t.hasStrict(await given.limits(`${prefix}-rated`), strictRate)

  t.hasStrict(await storage.findSchedule(`${prefix}-nightly`, `${prefix}-resting`), { isPaused: true })
  t.hasStrict(await storage.findSchedule(`${prefix}-nightly`, `${prefix}-books`), {
    job: { body: Buffer.from('book'), keepFailedMs: dayMs },
    flow: { descendants: [{ topic: `${prefix}-pages`, parent: 1 }], onChildFailure: 'run' }
  })
  t.equal(await storage.isPaused(`${prefix}-halted`), true)
}

/** Checks the jobs when more than a day has passed. */
export async function checkDueControl (t: Test, given: JobStorage, prefix: string, ids: ControlIds): Promise<void> {
  const storage = given as FullStorage
  await until(async () => {
    await storage.sweep(['saves', 'prints', 'books', 'resting'].map(name => `${prefix}-${name}`))
    return (await storage.find(ids.expiring))?.state === 'cancelled' && (await storage.counts()).has(`${prefix}-pages`)
  }, 'the buried job has expired, and the schedule has put its flow')
  // In a database the reservation has expired, but a broker grants its TTR again after a start.
  await storage.cancel(ids.running)
  t.hasStrict(await takeSoon(storage, `${prefix}-saves`), [{ id: ids.successor, trace }])

  await end(storage, (await takeSoon(storage, `${prefix}-pages`))[0], deleted)
  t.same(bodiesOf(await takeSoon(storage, `${prefix}-books`)), ['book'])
  t.same(await take(storage, [`${prefix}-resting`, `${prefix}-halted`]), [], 'both pauses last')
  await storage.setPaused(`${prefix}-halted`, false)
  t.same(bodiesOf(await takeSoon(storage, `${prefix}-halted`)), ['halted'])
}
