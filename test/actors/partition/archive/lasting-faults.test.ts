/** Conditions that last, under which an archive must neither grow without a bound nor blame a healthy disk. */
import t from 'tap'
import { extentLimits } from '../../../../src/actors/partition/archive/backlog.ts'
import { archiveLimits } from '../../../../src/storage/tiering/archive-io.ts'
import { BackupError } from '../../../../src/storage/objects/backup-error.ts'
import { MemoryStore } from '../../../backup/memory-store.ts'
import { buildBatch } from '../../../../src/protocol/record/records.ts'
import { override } from '../../../support/override.ts'
import { folder, openSite } from './archiver-kit.ts'

const alone = { initial: [1] }

t.test('an old index that the store refuses to return does not stop the uploads', async t => {
  const { cluster, write, store, extentsOf, statusOf } = await openSite(t, alone)
  override(t, extentLimits, { extents: 0 })
  await write(6)
  const refused = folder + extentsOf(cluster.leader!)[0]!.index
  store.get = async name => {
    if (name === refused) throw new BackupError('denied', 'its key is disabled')
    return await MemoryStore.prototype.get.call(store, name)
  }
  await write(6)
  const count = store.objects.size
  await cluster.run(60_000)
  t.same([statusOf(cluster.leader!).backlogBytes, store.objects.size], [0, count])
})

t.test('a trickle after a large history does not store ever longer indexes', async t => {
  const { write, store } = await openSite(t, alone)
  override(t, extentLimits, { extents: 0 })
  override(t, archiveLimits, { extendedChunks: 6 })
  const [put, sizes] = [store.put.bind(store), [] as number[]]
  store.put = (name, parts) => {
    if (name.endsWith('.json')) sizes.push(Buffer.concat(parts).length)
    return put(name, parts)
  }
  for (let i = 0; i < 16; i++) await write(5)
  t.ok(Math.max(...sizes) < 1.5 * Math.max(...sizes.slice(0, 4)))
})

t.test('a deletion of files that wait for their upload is no disk error', async t => {
  const { cluster, write, hooks, statusOf, archived } = await openSite(t)
  const leader = cluster.leader!
  let gate = Promise.withResolvers<void>()
  hooks.queued = async job => job === 'upload' ? await gate.promise : undefined
  for (let i = 0; i < 3; i++) {
    await write(20)
    await cluster.call(leader, { kind: 'delete-records', offset: 20 * i + 10 })
    await cluster.run(8000)
    gate.resolve()
    gate = Promise.withResolvers()
    await cluster.run(8000)
    t.same([statusOf(leader).failure, cluster.leader?.member], [undefined, leader.member])
  }
  gate.resolve()
  await cluster.run(8000)
  t.equal((await archived(leader))[0], 50)
})

t.test('a burst of small segments expires down to retention.bytes', async t => {
  const { cluster, write, start } = await openSite(t, { ...alone, config: { retentionBytes: 8000 } })
  await write(6)
  await write(50)
  const count = cluster.leader!.log.visibleEnd(cluster.leader!.log.logEndOffset) - await start()
  t.ok(count >= 10 && count <= 25, `${count} offsets remain`)
})

t.test('a segment does not wait for a much younger one of the same backlog to expire', async t => {
  const retentionMs = 120_000
  const { cluster, hooks, start } = await openSite(t, { ...alone, config: { retentionMs } })
  hooks.isDown = true
  for (let i = 0; i < 11; i++) {
    if (i === 5) await cluster.run(retentionMs / 2)
    const records = buildBatch({ records: [{ value: 'x'.repeat(330) }], timestamp: 0 })
    await cluster.call(cluster.leader!, { kind: 'append', acks: -1, records })
  }
  hooks.isDown = false
  await cluster.run(retentionMs - 10_000)
  t.equal(await start(), 5)
})
