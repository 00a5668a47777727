/** Archived messages that have expired or were deleted, and whose objects are within their grace. */
import { globSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import { coldWord, send, tiered, untilOffloaded, valuesOf } from '../0.5.0/history.ts'
import { type Prefix, prefixes } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'

const causes = ['aged', 'purged', 'dropped'] as const
/** The ids of the topics, as the archive's folders have them. */
export type GraceIds = Readonly<Record<typeof causes[number], string>>

export const grace = { RINGMQ_ARCHIVE_GRACE: '7d' }

/** Retention has emptied one topic, DeleteRecords the second, and the third is deleted. */
export async function storeGrace (clients: Clients, prefix: Prefix): Promise<GraceIds> {
  const admin = clients.sdk.admin()
  return Object.fromEntries(await Promise.all(causes.map(async cause => {
    const topic = await createTopic(clients, `${prefix}-${cause}`, tiered)
    await send(clients, topic, coldWord)
    await untilOffloaded(clients, topic)
    const { id, partitions } = await admin.getTopicInfo(topic)
    if (cause === 'dropped') await admin.deleteTopic(topic)
    else if (cause === 'purged') await admin.deleteRecords(topic, { 0: partitions[0]!.end })
    else {
      await admin.alterTopic(topic, { 'retention.ms': '1000' })
      await until(async () => (await admin.getTopicInfo(topic)).partitions[0]!.start >= partitions[0]!.end, `${topic} has expired`)
    }
    return [cause, id.replaceAll('-', '')]
  }))) as GraceIds
}

/**
 * Runs after brokers without `archive.grace`, which only the release's notes have kept from removing the objects.
 * @param cluster  the flags with which a command reaches the brokers
 */
export async function checkGrace (t: Test, { sdk }: Clients, store: string, cluster: string): Promise<void> {
  for (const topic of prefixes.flatMap(prefix => causes.map(cause => `${prefix}-${cause}`))) {
    const line = `backup replay --archive ${store} --topic ${topic} --as ${topic}-back ${cluster} --timeout 2m`
    t.hasStrict(await runHere(t, line.split(' ')), { code: 0 }, `${topic} is found by its name`)
    t.same(await committed(sdk, `${topic}-back`), valuesOf(coldWord))
  }
}

export const objectsOf = (store: string, id: string): string[] => globSync(join(store, `*/${id}-*/0/*`))
