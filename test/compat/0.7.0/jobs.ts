/** A slow key rate and a quota in brokers, and an inherited hold in SQLite: how they were stored, and how they continue. */
import type { Test } from 'tap'
import type { JobStorage } from '../../../src/jobs/index.ts'
import { bodiesOf, deleted, end, type FullStorage, take, takeSoon } from '../../jobs/features/kit.ts'
import { eventually } from '../../support/until.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'
import { put } from '../0.3.0/job-control.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'

const limits = { jobs: 1, partitions: 10 }

/** A key has used up its rate of one job a day. Its job is gone, so only the record of that use holds the next back. */
export async function storeSlowRate ({ jobs }: Clients, prefix: Prefix): Promise<void> {
  const topic = `${prefix}-digests`
  await (jobs as FullStorage).setLimits(topic, { keyRate: 1, keyPerMs: dayMs, keyBurst: 1 })
  await put(jobs, topic, 'today', { key: 'anna' })
  await end(jobs, (await takeSoon(jobs, topic))[0], deleted)
  await put(jobs, topic, 'tomorrow', { key: 'anna' })
}

/** The quota is used up. One of its limits is removed again. */
export async function storeQuota ({ sdk, jobs }: Clients, prefix: Prefix): Promise<void> {
  await sdk.admin().setPrefixQuota(`${prefix}-team-*`, { ...limits, tubes: 5 })
  await sdk.admin().setPrefixQuota(`${prefix}-team-*`, { tubes: null })
  await put(jobs, `${prefix}-team-mail`, 'first')
}

export const limitsContinue: Checks<unknown> = {
  async 'a key waits for its slow rate' (t, { jobs, prefix }) {
    const topic = `${prefix}-digests`
    await put(jobs, topic, 'other', { key: 'jörg' })
    const started = await take(jobs, topic, 2)
    t.same(bodiesOf(started), ['other'])
    await end(jobs, started[0], deleted)
  },

  async 'a quota counts the stored jobs' (t, { sdk, jobs, prefix }) {
    const read = async () => (await sdk.admin().listPrefixQuotas()).find(({ name }) => name === `${prefix}-team-*`)
    t.strictSame((await eventually(t, read, { used: { jobs: 1 } }))!.limits, limits)
    await t.rejects(put(jobs, `${prefix}-team-sms`, 'second'), { code: 'QUEUE_FULL' })
  }
}

export const limitsTwoDaysLater: Checks<unknown> = {
  async 'a slow rate allows the next job' (t, { jobs, prefix }) {
    t.same(bodiesOf(await takeSoon(jobs, `${prefix}-digests`)), ['tomorrow'])
  }
}

/** A job that waits for three days has replaced one that held its key for a day. */
export async function storeInheritedHold (storage: JobStorage, prefix: string): Promise<void> {
  const [topic, debounced] = [`${prefix}-syncs`, { key: 'anna', debounceId: 'page' }]
  await put(storage, topic, 'holder', debounced)
  await end(storage, (await takeSoon(storage, topic))[0], { to: 'ready', delayMs: dayMs, postpone: true, holdKey: true })
  await put(storage, topic, 'successor', { ...debounced, delayMs: 3 * dayMs })
  await put(storage, topic, 'held', { key: 'anna' })
}

export async function checkInheritedHold (t: Test, storage: JobStorage, prefix: string, started: string[]): Promise<void> {
  await storage.sweep([`${prefix}-syncs`])
  t.same(bodiesOf(await take(storage, `${prefix}-syncs`, 3)), started)
}
