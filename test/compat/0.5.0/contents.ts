/** One copy of all that the release can store: what 2ec2ec71 could, and what was added since. */
import { randomBytes } from 'node:crypto'
import { end, type FullStorage, takeSoon } from '../../jobs/features/kit.ts'
import { work } from '../0.1.0-second/jobs.ts'
import { put } from '../0.3.0/job-control.ts'
import * as earlier from '../0.4.0/contents.ts'
import type { Checks, Contents, Holds, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import { begunGroupContinues, type MixedGroup, mixedGroupContinues, storeBegunGroup, storeMixedGroup } from './groups.ts'
import { historyContinues, historyTwoDaysLater, storeHistory, storeSecondArchive } from './history.ts'
import { storeMoves } from './moves.ts'
import { storeWaits, waitsContinue, waitsRestored, waitsTwoDaysLater } from './share-waits.ts'

export interface Handles extends earlier.Handles {
  readonly mixed: MixedGroup
  /** The debounced job that has replaced a released one. */
  readonly successor: number
}

const messageBytesMax = 900_000
const defaults = { early: { 'max.message.bytes': String(messageBytesMax) }, late: { 'retention.ms': '30d' } }

/** One default is removed again. The quota is stored without security too. */
async function storeSettings ({ sdk }: Clients, prefix: Prefix): Promise<void> {
  await sdk.admin().alterTopicDefaults({ ...defaults[prefix], 'retention.bytes': '1GiB' })
  await sdk.admin().alterTopicDefaults({ 'retention.bytes': null })
  await sdk.admin().setQuotas({ clientId: `${prefix}-importer` }, { producer_byte_rate: 2_000_000 })
}

/** The receipt of the release says that it has cancelled the job. */
async function storeCancelledRelease ({ jobs }: Clients, prefix: Prefix): Promise<number> {
  const [storage, topic] = [jobs as FullStorage, `${prefix}-previews`]
  await put(storage, topic, 'first', { debounceId: 'page' })
  const [running] = await takeSoon(storage, topic, 1)
  const successor = await put(storage, topic, 'second', { debounceId: 'page' })
  await end(storage, running, { to: 'ready', delayMs: 0 })
  return successor
}

export async function store (clients: Clients, prefix: Prefix): Promise<Handles> {
  const handles = await earlier.store(clients, prefix)
  const stores = [storeSettings, storeHistory, storeSecondArchive, storeBegunGroup, storeWaits]
  await Promise.all(stores.map(async store => await store(clients, prefix)))
  if (clients.options.brokers.length > 1) await storeMoves(clients, prefix)
  return { ...handles, mixed: await storeMixedGroup(clients, prefix), successor: await storeCancelledRelease(clients, prefix) }
}

export async function readContents (clients: Clients, handles: Holds<Handles>['handles']): Promise<Contents> {
  const admin = clients.sdk.admin()
  const defaults = (await admin.getTopicDefaults()).filter(({ source }) => source === 'cluster')
  const quotas = (await admin.listQuotas()).filter(({ entity }) => entity.clientId !== undefined)
  return {
    ...await earlier.readContents(clients, handles),
    defaults: defaults.map(({ name, value }) => `${name} ${value}`).sort(),
    clientQuotas: quotas.map(({ entity, values }) => `${entity.clientId} ${values.producer_byte_rate}`).sort()
  }
}

/** The checks of what was new in the release. These hold both in its folders and after a restore. */
const kept: Checks<Handles> = {
  ...historyContinues,
  ...begunGroupContinues,

  async 'a topic inherits a default of the cluster' (t, { sdk, prefix }) {
    const message = { topic: `${prefix}-trips`, value: randomBytes(messageBytesMax + 1) }
    await t.rejects(sdk.producer().send(message), { code: 'MESSAGE_TOO_LARGE' })
  },

  async 'a job that its release has cancelled stays so' (t, { jobs, prefix, handles }) {
    t.same(await work(jobs, `${prefix}-previews`, 2), [handles.successor])
  }
}

export const restored: Checks<Handles> = { ...kept, ...waitsRestored }
export const atOnce: Checks<Handles> = { ...kept, ...waitsContinue, ...mixedGroupContinues }
export const twoDaysLater: Checks<Handles> = { ...historyTwoDaysLater, ...waitsTwoDaysLater }
