/** A backup asks nothing about an unchanged partition, and is not deceived by one that only looks unchanged. */
import t, { type Test } from 'tap'
import { RunningCluster } from '../../src/backup/cluster/running-cluster.ts'
import { createBackup } from '../../src/backup/create.ts'
import { archivedChunks } from '../../src/backup/manifest.ts'
import { damageSuffix } from '../../src/backup/names.ts'
import type { ClusterIo } from '../../src/backup/source.ts'
import { ClusterAdmin } from '../../src/client/admin/cluster-admin.ts'
import { cutLimits } from '../../src/protocol/domain/cut-steps.ts'
import { openStore } from '../../src/storage/objects/open-store.ts'
import type { Store } from '../../src/storage/objects/store.ts'
import { type Running, Site } from './salvage/kit.ts'
import { override } from '../support/override.ts'
import { until } from '../support/until.ts'
import { cutterOf } from './cut-kit.ts'
import { archived, large, tiered, topic } from './history/kit.ts'
import { MemoryStore } from './memory-store.ts'

/** Returns the copies by name, the names of the partitions that needed requests, and the number of surveys. */
async function backUp (t: Test, { broker }: Running, store: Store) {
  const { io: real, cluster } = cutterOf(t, broker)
  const requests: Array<{ step?: string, topicId?: string, partition?: number }> = []
  const io: ClusterIo = {
    ...real,
    async request (broker, api, request) {
      requests.push(request as object)
      return await real.request(broker, api, request)
    }
  }
  const source = new RunningCluster(io)
  const { manifest, note } = await createBackup({ source, store, io, archiveOf: url => openStore(url!) })
  await new ClusterAdmin(cluster).noteBackup(note)
  const named = manifest.partitions.map(copy => [`${copy.topic}-${copy.partition}`, copy] as const)
  const asked = named.filter(([, copy]) =>
    requests.some(({ topicId, partition }) => topicId === copy.topicId && partition === copy.partition)
  ).map(([name]) => name)
  return { copies: Object.fromEntries(named), asked, surveys: requests.filter(({ step }) => step === 'survey').length }
}

t.test('one broker keeps running', async t => {
  const [site, store] = [await Site.open(t), new MemoryStore()]
  await using running = await site.start('data')
  const { sdk } = running
  await sdk.admin().createTopic({ name: 'plain', partitions: 3 })
  await sdk.admin().createTopic({ name: topic, config: tiered })
  for (const partition of [0, 1, 2]) await sdk.producer().send({ topic: 'plain', partition, value: 'a' })
  for (const word of 'abcde') await sdk.producer().send(large(word))
  await archived(sdk)
  const first = await backUp(t, running, store)

  await t.test('nothing changes', async t => {
    override(t, cutLimits, { surveyedMax: 2 })
    const { asked, surveys, copies } = await backUp(t, running, store)
    t.same(asked, [])
    t.ok(surveys >= 2 * Object.keys(copies).length / cutLimits.surveyedMax, 'a survey has a bounded size')
    t.same(copies['orders-0']!.history, first.copies['orders-0']!.history)
  })

  await t.test('a message and a delayed message arrive', async t => {
    await sdk.producer().send({ topic: 'plain', partition: 0, value: 'b' })
    await sdk.producer().send({ topic: 'plain', partition: 1, value: 'b', delay: '1h' })
    t.same((await backUp(t, running, store)).asked, ['plain-0', 'plain-1'])
  })

  await t.test('the previous backup loses a snapshot and an archived chunk, and has a damaged chunk', async t => {
    const before = (await backUp(t, running, store)).copies
    await store.remove(before['plain-0']!.state.name)
    await store.put(before['plain-2']!.chunks[0]!.name + damageSuffix, [])
    await store.remove(archivedChunks(before['orders-0']!)[0]!.name)
    const { asked, copies } = await backUp(t, running, store)
    t.same(asked, ['plain-0', 'plain-2'])
    t.equal(archivedChunks(copies['orders-0']!).length, archivedChunks(before['orders-0']!).length)
  })

  await t.test('local and archived records are deleted', async t => {
    for (const name of ['plain', topic]) await sdk.admin().deleteRecords(name, { 0: 1 })
    const { copies } = await backUp(t, running, store)
    t.equal(copies['plain-0']!.logStart, 1)
    const fresh = await backUp(t, running, new MemoryStore())
    t.equal(copies['orders-0']!.state.sha256, fresh.copies['orders-0']!.state.sha256)
    t.equal(copies['orders-0']!.history!.start, 1)
  })
})

t.test('after a restart, the broker learns the checksum of the last batch again', async t => {
  const [site, store] = [await Site.open(t), new MemoryStore()]
  {
    await using running = await site.start('data')
    await running.sdk.producer().send({ topic, partition: 0, value: 'a' })
    await backUp(t, running, store)
  }
  await using running = await site.start('data')
  t.same((await backUp(t, running, store)).asked, ['orders-0'])
  await t.resolves(until(async () => (await backUp(t, running, store)).asked.length === 0))
})

t.test('a broker is put back, and reaches the same end in the same term', async t => {
  const [site, store] = [await Site.open(t), new MemoryStore()]
  const copyAfter = async (folder: string, value: string) => {
    await using running = await site.start(folder)
    await running.sdk.producer().send({ topic, partition: 0, value })
    return (await backUp(t, running, store)).copies['orders-0']!
  }
  await copyAfter('data', 'shared')
  site.copy('data', 'earlier')
  const [undone, real] = [await copyAfter('data', 'lost'), await copyAfter('earlier', 'real')]
  t.match(real, { end: undone.end, lastTerm: undone.lastTerm })
  t.match(Buffer.from((await store.get(real.chunks.at(-1)!.name))!).toString(), 'real')
})
