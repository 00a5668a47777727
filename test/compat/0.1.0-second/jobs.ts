/** Jobs in every state, the same for every storage: how the release stored them, and what today's code must find. */
import { randomUUID } from 'node:crypto'
import type { Test } from 'tap'
import type { JobStorage, NewJob } from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'

export const dayMs = 86_400_000
/** A test finds the stored deadlines at most this much nearer than they were. */
export const slackMs = 3_600_000
const token = 'worker-1'

/** The jobs of a topic in the order of their ids, as the release left them. */
const jobs = {
  reserved: { state: 'reserved', priority: 5, attempts: 1, uniqueId: 'own-reserved' },
  buried: { state: 'buried', priority: 7, attempts: 1, uniqueId: 'own-buried' },
  released: { state: 'delayed', priority: 4_294_967_295, attempts: 1, uniqueId: undefined },
  ready: { state: 'ready', priority: 1024, attempts: 0, uniqueId: 'own-ready-ü' },
  urgent: { state: 'ready', priority: 0, attempts: 0, uniqueId: undefined },
  delayed: { state: 'delayed', priority: 9, attempts: 0, uniqueId: 'own-delayed' },
  deleted: { state: undefined, priority: 1, attempts: 0, uniqueId: 'own-deleted' }
} as const

type Name = keyof typeof jobs
export type JobIds = Readonly<Record<Name, number>>

const names = Object.keys(jobs) as Name[]
/** A body that is not UTF-8. */
const bodyOf = (name: Name): Buffer => Buffer.concat([Buffer.from(name), Buffer.of(0, 255, 13, 10, 39)])

function newJob (topic: string, name: Name): NewJob {
  const { priority, uniqueId } = jobs[name]
  return { topic, body: bodyOf(name), priority, delayMs: name === 'delayed' ? dayMs : 0, ttrMs: dayMs, uniqueId }
}

export async function storeJobs (storage: JobStorage, topic: string): Promise<JobIds> {
  const ids = {} as Record<Name, number>
  for (const name of names) {
    const isChangedLater = name === 'buried' || name === 'released'
    const [id] = await storage.put([{ ...newJob(topic, name), ...isChangedLater ? { priority: 1 } : {} }])
    const { priority, attempts } = jobs[name]
    const job = { id: ids[name] = id!, topic }
    const holder = name === 'reserved' ? token : `worker-${name}`
    if (attempts > 0) await storage.claim([topic], 1, `${topic}/${holder}`)
    if (name === 'buried') await storage.finish(job, `${topic}/${holder}`, { to: 'buried', priority })
    if (name === 'released') await storage.finish(job, `${topic}/${holder}`, { to: 'ready', delayMs: dayMs, priority })
    if (name === 'deleted') await storage.finish(job, undefined, { to: 'deleted' })
  }
  return ids
}

/** Checks the jobs right after they were stored, and finishes all but the two delayed ones. */
export async function checkJobs (t: Test, storage: JobStorage, topic: string, ids: JobIds): Promise<void> {
  t.same((await storage.counts()).get(topic), { delayed: 2, ready: 2, reserved: 1, buried: 1 })
  for (const name of names) {
    const { state, priority, attempts, uniqueId } = jobs[name]
    const found = await storage.find(ids[name])
    if (state === undefined) {
      t.equal(found, undefined, name)
      continue
    }
    t.hasStrict(found, { id: ids[name], topic, state, priority, attempts, ttrMs: dayMs }, name)
    t.strictSame(found?.body, bodyOf(name))
    if (state === 'delayed' || state === 'reserved') {
      const { remainingMs = 0 } = found!
      t.ok(remainingMs > dayMs - slackMs && remainingMs <= dayMs, `${name} has ${remainingMs} ms left`)
    }
    if (uniqueId !== undefined) t.same(await storage.put([newJob(topic, name)]), [ids[name]], 'its own id is taken')
  }

  const [again] = await storage.put([newJob(topic, 'deleted')])
  t.ok(again! > ids.deleted, 'a deleted job frees its own id, and its number is not given again')
  t.notOk(await storage.finish({ id: ids.reserved, topic }, 'another worker', { to: 'deleted' }))
  t.ok(await storage.finish({ id: ids.reserved, topic }, `${topic}/${token}`, { to: 'deleted' }), 'the worker goes on')
  t.ok(await storage.finish({ id: ids.buried, topic }, undefined, { to: 'ready', delayMs: 0 }), 'a kick')
  t.same(await work(storage, topic, 4), [ids.urgent, again, ids.buried, ids.ready], 'by priority')
}

/** Checks the jobs that {@link checkJobs} left, when more than a day has passed. */
export async function checkDueJobs (t: Test, storage: JobStorage, topic: string, ids: JobIds): Promise<void> {
  await until(async () => {
    await storage.sweep([topic])
    return (await storage.counts(topic)).get(topic)?.ready === 2
  }, 'the delayed jobs are ready')
  t.same(await work(storage, topic, 2), [ids.delayed, ids.released])
  t.equal((await storage.counts()).get(topic), undefined, 'no finished job has come back')
}

/** Reserves and deletes jobs, one after the other. @returns their ids */
export async function work (storage: JobStorage, topic: string, count: number): Promise<number[]> {
  const ids: number[] = []
  while (ids.length < count) {
    const holder = randomUUID()
    const [job] = await storage.claim([topic], 1, holder)
    if (job === undefined) break
    await storage.finish(job, holder, { to: 'deleted' })
    ids.push(job.id)
  }
  return ids
}
