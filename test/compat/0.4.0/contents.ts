/** One copy of all that the release can store: what be458845 could, and what was added since. */
import { until } from '../../support/until.ts'
import * as version2 from '../0.2.0/contents.ts'
import { arrive } from '../0.1.0-second/checks.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import { Member, sessionMs } from '../0.3.0/consumer-groups.ts'
import * as earlier from '../0.3.0/contents.ts'
import type { Checks, Contents, Holds, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import { type BurialIds, checkDueRuns, checkRuns, storeRuns } from './jobs.ts'
import { storeMoves } from './moves.ts'
import { parkedKeysContinue, storeParkedKeys, storeSuspects } from './parked-keys.ts'

export interface Handles extends earlier.Handles {
  readonly burials: BurialIds
  /** The epoch of the member with a long pattern. */
  readonly patternEpoch: number
}

const reminders = ['anna', 'ben', 'cleo', 'dan', 'eva', 'finn']

/** The topic gets more partitions while its keyed messages wait, so it pins the old count. */
async function storePinnedKeys (clients: Clients, prefix: Prefix): Promise<void> {
  const topic = await createTopic(clients, `${prefix}-pinned`)
  const name = 'queryNamed' in clients.sdk.delayedProducer() ? 'delayName' : 'idempotencyKey'
  await clients.sdk.producer().sendBatch(reminders.map(value => ({ topic, value, [name]: value, delay: '1d' })))
  await clients.sdk.admin().addPartitions(topic, 3, { force: true })
}

async function storeLongPattern (clients: Clients, prefix: Prefix): Promise<number> {
  await createTopic(clients, `${prefix}-matched-1`)
  await clients.sdk.admin().alterGroup(`${prefix}-long-fleet`, { 'consumer.session.timeout.ms': String(sessionMs) })
  const member = new Member(clients, `${prefix}-long`, 'long')
  const subscribedTopicRegex = `${'no-such-topic|'.repeat(50)}${prefix}-matched-.`
  await member.heartbeat({ rebalanceTimeoutMs: sessionMs, topicPartitions: [], subscribedTopicRegex })
  await until(async () => await member.heartbeat() === 1, 'the member has the partition')
  return member.epoch
}

export async function store (clients: Clients, prefix: Prefix): Promise<Handles> {
  const handles = await earlier.store(clients, prefix)
  await Promise.all([storeParkedKeys, storeSuspects, storePinnedKeys].map(async store => await store(clients, prefix)))
  const added = { burials: await storeRuns(clients.jobs, prefix), patternEpoch: await storeLongPattern(clients, prefix) }
  if (clients.options.brokers.length > 1) await storeMoves(clients, prefix)
  return { ...handles, ...added }
}

const omittedTopics = new RegExp(`${version2.omittedTopics.source}|-moving$`)

export const readContents = async (clients: Clients, handles: Holds<Handles>['handles']): Promise<Contents> =>
  await version2.readContents(clients, handles, omittedTopics)

/** The checks of what was new in the release. These hold both in its folders and after a restore. */
export const restored: Checks<Handles> = {
  ...parkedKeysContinue,

  async 'a buried job was debounced, and a schedule waits' (t, { jobs, prefix, handles }) {
    await checkRuns(t, jobs, prefix, handles.burials)
  },

  async 'keys find their delayed messages in the pinned partition' (t, { sdk, prefix }) {
    for (const delayName of reminders.slice(1)) {
      const cancelled = await sdk.delayedProducer().cancelNamed({ topic: `${prefix}-pinned`, delayName })
      t.hasStrict(cancelled, { state: 'cancelled', partition: 0 })
    }
  }
}

export const atOnce: Checks<Handles> = {
  ...restored,
  async 'a long pattern finds a new topic' (t, copy) {
    const member = new Member(copy, `${copy.prefix}-long`, 'long', copy.handles.patternEpoch)
    await createTopic(copy, `${copy.prefix}-matched-2`)
    await t.resolves(until(async () => await member.heartbeat() === 2, 'the member has both topics'))
  }
}

export const twoDaysLater: Checks<Handles> = {
  async 'a resumed schedule makes up its runs' (t, { jobs, prefix }) {
    await checkDueRuns(t, jobs, prefix)
  },

  async 'the delayed message that was not cancelled arrives' (t, { sdk, prefix }) {
    await arrive(t, sdk, `${prefix}-pinned`, reminders.slice(0, 1))
  }
}
