/** Tiered topics whose older messages are only in the archive: how the release stored them, and how they continue. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { apis } from '../../../src/protocol/apis.ts'
import { sleep } from '../../support/cluster-client.ts'
import { until } from '../../support/until.ts'
import { committed } from '../0.1.0-second/checks.ts'
import { readTopic } from '../0.1.0-second/contents.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import type { Archive } from '../kit/archive.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import { firstPartition } from '../kit/offsets.ts'

export const tiered = { 'remote.storage.enable': 'true', 'local.retention.ms': '1000' }
export const coldWord = 'offloaded'

/** These fill more than a segment. */
export const valuesOf = (word: string): string[] => Array.from({ length: 6 }, (_, index) => `${word} ${index}`.padEnd(200, '.'))
const kept = [...valuesOf(coldWord).slice(1), 'committed', ...valuesOf('local')]

export async function send ({ sdk }: Clients, topic: string, word: string): Promise<void> {
  for (const value of valuesOf(word)) await sdk.producer().send({ topic, value })
}

const archivedBytes = async ({ sdk }: Clients, topic: string): Promise<number> =>
  (await sdk.admin().getTopicStorage(topic))[0]?.archive?.archivedBytes ?? 0

export async function upload (clients: Clients, topic: string, word: string): Promise<void> {
  const before = await archivedBytes(clients, topic)
  await send(clients, topic, word)
  await until(async () => await archivedBytes(clients, topic) > before, `${topic} has uploaded a segment`)
}

async function offsetAt ({ raw }: Clients, name: string, timestamp: number): Promise<number> {
  const topics = [{ name, partitions: [{ index: 0, timestamp }] }]
  return (await raw.ask(apis.listOffsets, 8, { isolationLevel: 0, topics }, firstPartition)).offset
}

export async function untilOffloaded (clients: Clients, topic: string): Promise<void> {
  const [latest, earliestLocal] = [-1, -4]
  const end = await offsetAt(clients, topic, latest)
  await until(async () => await sleep(1000).then(() => offsetAt(clients, topic, earliestLocal)) >= end, `${topic} is offloaded`)
  // Each follower applies retention by itself.
  await sleep(5000)
}

/** The archive has an aborted transaction and the topic's start. The newest messages are on the disks. */
export async function storeHistory (clients: Clients, prefix: Prefix): Promise<void> {
  const [admin, topic] = [clients.sdk.admin(), await createTopic(clients, `${prefix}-history`, tiered)]
  await send(clients, topic, coldWord)
  const producer = clients.sdk.producer({ transactionalId: topic })
  const abort = new Error('abort')
  for (const value of ['aborted', 'committed']) {
    await producer.transaction(async transaction => {
      await transaction.send({ topic, value })
      if (value === 'aborted') throw abort
    }).catch((error: unknown) => { if (error !== abort) throw error })
  }
  await untilOffloaded(clients, topic)
  await admin.deleteRecords(topic, { 0: (await readTopic(clients.sdk, topic, 'read-committed'))[1]!.offset })
  await admin.alterTopic(topic, { 'local.retention.ms': '86400000' })
  await upload(clients, topic, 'local')
}

/** Tiering was turned off and on again, so the archive is in its second generation. Its uploads are paused. */
export async function storeSecondArchive (clients: Clients, prefix: Prefix): Promise<void> {
  const [admin, topic] = [clients.sdk.admin(), await createTopic(clients, `${prefix}-retiered`, tiered)]
  await admin.alterTopic(topic, { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
  await admin.alterTopic(topic, { ...tiered, 'remote.log.delete.on.disable': null })
  await send(clients, topic, coldWord)
  await untilOffloaded(clients, topic)
  await admin.alterTopic(topic, { 'remote.log.copy.disable': 'true', 'local.retention.ms': '-2' })
}

/** Shows that no replica in the packed folders could serve the old messages without the archive. */
export function checkOffloaded (t: Test, archive: Archive, name: string): void {
  const folder = t.testdir()
  archive.unpack(name, folder)
  const segments = globSync(join(folder, '*/topics/*/*.log')).map(path => readFileSync(path))
  t.ok(segments.some(bytes => bytes.includes(kept.at(-1)!)), 'the newest message is on a disk')
  t.notOk(segments.some(bytes => bytes.includes(coldWord)), 'the old ones are not')
}

export const historyContinues: Checks<unknown> = {
  async 'an archive is searched by time, and grows' (t, copy) {
    const topic = `${copy.prefix}-history`
    const { timestamp, offset } = (await readTopic(copy.sdk, topic, 'read-committed'))[2]!
    t.equal(await offsetAt(copy, topic, timestamp), offset)
    await upload(copy, topic, 'new')
    t.same(await committed(copy.sdk, topic), [...kept, ...valuesOf('new')])
  },

  async 'paused uploads resume' (t, copy) {
    const topic = `${copy.prefix}-retiered`
    await copy.sdk.admin().alterTopic(topic, { 'remote.log.copy.disable': 'false' })
    await upload(copy, topic, 'new')
    t.same(await committed(copy.sdk, topic), [...valuesOf(coldWord), ...valuesOf('new')])
  }
}

export const historyTwoDaysLater: Checks<unknown> = {
  async 'a topic that both versions have archived is whole' (t, { sdk, prefix }) {
    t.same(await committed(sdk, `${prefix}-history`), [...kept, ...valuesOf('new')])
  }
}
