/** One copy of all that the release can store: what 97297724 could, and what was added since. */
import { apis } from '../../../src/protocol/apis.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import * as earlier from '../0.6.0/contents.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients, Package } from '../kit/installation.ts'
import { firstPartition, isAccepted } from '../kit/offsets.ts'
import { limitsContinue, limitsTwoDaysLater, storeQuota, storeSlowRate } from './jobs.ts'
import { remindersContinue, remindersTwoDaysLater, storeForwarded, storeNamed } from './reminders.ts'

/** The SDK commits the epoch in which it has fetched, which Kafka's clients must not see. */
async function storeFetchedEpoch (clients: Clients, prefix: Prefix): Promise<void> {
  const [name, groupId] = [await createTopic(clients, `${prefix}-audited`), `${prefix}-auditors`]
  await clients.sdk.producer().send({ topic: name, value: 'read' })
  const partitions = [{ index: 0, committedOffset: 1, committedMetadata: '', fetchedEpoch: 1 }]
  await clients.raw.ask(apis.findCoordinator, 3, { key: groupId }, isAccepted)
  await clients.raw.ask(apis.offsetCommit, 8, { groupId, memberId: '', topics: [{ name, partitions }] }, firstPartition)
}

export async function store (release: Package, clients: Clients, prefix: Prefix): Promise<earlier.Handles> {
  const handles = await earlier.store(release, clients, prefix)
  const stores = [storeNamed, storeForwarded, storeSlowRate, storeQuota, storeFetchedEpoch]
  await Promise.all(stores.map(async store => await store(clients, prefix)))
  return handles
}

/** The checks of what was new in the release. These hold both in its folders and after a restore. */
export const atOnce: Checks<unknown> = {
  ...remindersContinue,
  ...limitsContinue,

  async 'a committed offset keeps its epoch' (t, { raw, prefix }) {
    const topics = [{ name: `${prefix}-audited`, partitionIndexes: [0] }]
    const request = { groupId: `${prefix}-auditors`, topics, includeFetchedEpochs: true }
    const found = await raw.ask(apis.offsetFetch, 7, request, firstPartition)
    t.hasStrict(found, { committedOffset: 1, committedLeaderEpoch: -1, fetchedEpoch: 1 })
  }
}

export const twoDaysLater: Checks<unknown> = { ...remindersTwoDaysLater, ...limitsTwoDaysLater }
