/** The sequences of events that could make uploads, local retention or expiry lose a message, or never end. */
import t from 'tap'
import { extentLimits } from '../../../../src/actors/partition/archive/backlog.ts'
import { archiveSpaceLimits } from '../../../../src/actors/partition/archive/free-space.ts'
import { Maintenance } from '../../../../src/actors/partition/maintenance.ts'
import { BackupError } from '../../../../src/storage/objects/backup-error.ts'
import { endInName } from '../../../../src/protocol/domain/archive.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { segmentPath } from '../../../../src/storage/log/segments/segment.ts'
import { MemoryStore } from '../../../backup/memory-store.ts'
import { directory } from '../../../replication/replica/kit.ts'
import { override } from '../../../support/override.ts'
import { fill, folder, objectsIn, openSite, tiered } from './archiver-kit.ts'

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
const alone = { initial: [1] }

t.test('all replicas keep only the tail, and the start stays through a power cut', async t => {
  const { cluster, write, start, archived } = await openSite(t)
  await write(22)
  for (const node of cluster.live) node.crash(true)
  for (const node of cluster.nodes.values()) node.start()
  t.equal(await start(), 0)
  for (const node of cluster.live) t.same([node.log.firstOffset, await archived(node)], [20, range(20)])
})

t.test('a follower with another store keeps its files, and says why', async t => {
  const { cluster, write, hooks, store, statusOf } = await openSite(t)
  const [odd] = cluster.followers
  hooks.storeOf = member => member === odd!.member ? new MemoryStore() : store
  await write(12)
  t.equal(odd!.log.firstOffset, 0)
  t.match(statusOf(odd!).failure, { problem: 'missing', message: /\.json is missing/ })
})

for (const ending of ['.log', '.json']) {
  t.test(`a store that changes each ${ending} object gets no row, and retries do not fill it`, async t => {
    const { cluster, write, store, statusOf, archived } = await openSite(t, alone)
    store.put = (name, parts) =>
      MemoryStore.prototype.put.call(store, name, name.endsWith(ending) ? [...parts, Buffer.from('x')] : parts)
    await write(12)
    t.match(statusOf(cluster.leader!), { archivedBytes: 0, backlogBytes: 4000, failure: { problem: 'unverified' } })
    t.same([store.objects.size, cluster.leader!.log.firstOffset], [0, 0])
    store.put = MemoryStore.prototype.put
    await cluster.run(31_000)
    t.same(await archived(cluster.leader!), range(10))
    t.has(statusOf(cluster.leader!), { backlogBytes: 0, backlogMs: 0, failure: undefined })
  })
}

t.test('a store that refuses every third chunk still gets all of a large backlog', async t => {
  const { cluster, write, store, archived } = await openSite(t, alone)
  let count = 0
  store.put = async (name, parts) => {
    if (name.endsWith('.log') && ++count % 3 === 0) throw new BackupError('unreachable', 'down')
    await MemoryStore.prototype.put.call(store, name, parts)
  }
  await write(41)
  t.same((await archived(cluster.leader!)).slice(0, 40), range(40))
})

t.test('a leader with a damaged segment archives none of the damage, and another replica takes over', async t => {
  const { cluster, write, hooks, archived } = await openSite(t)
  const damaged = cluster.leader!
  hooks.isDown = true
  await write(16)
  damaged.disk.flip(segmentPath(directory, 5, 'log'), 1000)
  hooks.isDown = false
  await cluster.run(60_000)
  t.not(cluster.leader, damaged)
  t.same([await archived(damaged), damaged.log.firstOffset], [range(15), 15])
})

t.test('uploads extend the last extent, so there are far fewer extents than uploads', async t => {
  const { cluster, write, extentsOf, archived } = await openSite(t, alone)
  override(t, extentLimits, { extents: 3 })
  for (let i = 0; i < 40; i++) await write(5)
  const offsets = await archived(cluster.leader!)
  t.ok(extentsOf(cluster.leader!).length < 12)
  t.ok(offsets.length >= 195)
  t.equal(new Set(offsets).size, offsets.length)
})

t.test('a deletion of archived messages is exact, needs no store, and survives a power cut', async t => {
  const { cluster, write, hooks, store, start } = await openSite(t, { ...alone, config: { flush: 'os' } })
  await write(22)
  hooks.isDown = true
  t.has(await cluster.call(cluster.leader!, { kind: 'delete-records', offset: 7 }), { errorCode: 0, logStartOffset: 7 })
  cluster.at(1).crash(true)
  cluster.at(1).start()
  t.equal(await start(), 7)
  hooks.isDown = false
  await cluster.run(31_000)
  t.equal(Math.min(...objectsIn(store).map(name => endInName(name.slice(folder.length)))), 9)
})

t.test('the first upload does not bring back what was deleted while it ran', async t => {
  const { cluster, write, hooks, start, extentsOf } = await openSite(t, alone)
  const { promise, resolve } = Promise.withResolvers<void>()
  hooks.ended = () => promise
  await write(12)
  await cluster.call(cluster.leader!, { kind: 'delete-records', offset: 3 })
  resolve()
  await cluster.run(8000)
  t.same([extentsOf(cluster.leader!)[0]!.start, await start()], [0, 3])
})

t.test('a follower that had expired more than the first upload covers goes on uploading as the leader', async t => {
  const site = await openSite(t, { config: { archive: undefined } })
  const { cluster, write, configure, hooks } = site
  const first = cluster.leader!
  await write(22)
  configure({ retentionBytes: 2000 }, cluster.followers)
  await cluster.run(8000)
  override(t, extentLimits, { uploadedSegments: 1 })
  hooks.ended = async () => {
    hooks.isDown = true
  }
  configure({ retentionBytes: -1, archive: tiered })
  await cluster.run(3000)
  t.same(await site.archived(first), range(5))
  const uploaded = objectsIn(site.store)
  first.crash(false)
  cluster.tellPeers(first.member, false)
  Object.assign(hooks, { isDown: false, ended: async () => {} })
  await cluster.run(40_000)
  t.same([await site.start(), await site.archived(cluster.leader!)], [15, [15, 16, 17, 18, 19]])
  t.same(objectsIn(site.store).slice(0, uploaded.length), uploaded, "one replica's files remove no objects")
})

t.test('a new leader lacks files beyond the first upload, which another replica still has', async t => {
  const { cluster, write, configure, hooks, start, archived } = await openSite(t, { config: { archive: undefined } })
  const [first, [short, other]] = [cluster.leader!, cluster.followers]
  await write(22)
  configure({ retentionBytes: 2000 }, [short!])
  await cluster.run(8000)
  override(t, extentLimits, { uploadedSegments: 1 })
  hooks.ended = async job => {
    hooks.isDown ||= job === 'upload'
  }
  // Only the short replica has the entry of the upload, so it wins the election.
  await other!.stop()
  configure({ retentionBytes: -1, archive: tiered })
  await cluster.run(3000)
  first.crash(false)
  other!.start()
  cluster.tellPeers(first.member, false)
  Object.assign(hooks, { isDown: false, ended: async () => {} })
  await cluster.run(30_000)
  t.equal(await start(), 0)
  t.same(await archived(cluster.leader!), range(20))
})

t.test('a leader with a backlog and little space rejects producers until the store is back', async t => {
  const { cluster, write, hooks } = await openSite(t, alone)
  const leader = cluster.leader!
  const produce = async (): Promise<number> => {
    const correlation = cluster.produce(leader, ['x'])
    await cluster.run(100)
    return cluster.respond(leader, correlation).errorCode
  }
  hooks.isDown = true
  await write(12)
  override(t, archiveSpaceLimits, { floorBytes: 100_000 })
  leader.log.freeBytes = async () => 50_000
  await cluster.run(3000)
  t.equal(await produce(), ErrorCode.KAFKA_STORAGE_ERROR)
  hooks.isDown = false
  await cluster.run(31_000)
  t.equal(await produce(), ErrorCode.NONE)
})

t.test('a follower that filled up during an outage of the store is reset, and has all extents', async t => {
  const { cluster, write, hooks, extentsOf } = await openSite(t)
  const [leader, full] = [cluster.leader!, cluster.followers[0]!]
  hooks.isDown = true
  await write(22)
  fill(full, () => full.log.firstOffset > 0)
  for (let i = 0; i < 10; i++) cluster.produce(leader, ['x'.repeat(330)])
  await cluster.until(() => full.log.rejection === 'full', 'the disk is full')
  hooks.isDown = false
  await cluster.run(60_000)
  t.same([full.log.logEndOffset, extentsOf(full)], [leader.log.logEndOffset, extentsOf(leader)])
})

for (const remedy of ['a deletion', 'a lower retention']) {
  t.test(`${remedy} frees a single broker whose disk is filled by its own archive`, async t => {
    const { cluster, write, store, start, configure, extentsOf } = await openSite(t, alone)
    const node = cluster.leader!
    await write(11)
    await write(11)
    const [count, { end }] = [objectsIn(store).length, extentsOf(node)[0]!]
    fill(node, () => objectsIn(store).length < count)
    cluster.produce(node, ['x'])
    await cluster.until(() => node.log.rejection === 'full', 'the disk is full')
    if (remedy === 'a lower retention') configure({ retentionBytes: 3000 })
    else t.has(await cluster.call(node, { kind: 'delete-records', offset: end }), { errorCode: 0 })
    await cluster.run(8000)
    t.same([node.log.rejection, await start()], [undefined, end])
  })
}

t.test('a disk that stays full does not offer the offsets whose objects it has removed', async t => {
  const { cluster, write, start } = await openSite(t, alone)
  const node = cluster.leader!
  await write(22)
  fill(node, () => false)
  cluster.produce(node, ['x'])
  await cluster.until(() => node.log.rejection === 'full', 'the disk is full')
  node.disk.freeBytes = async () => 0
  cluster.ask(node, { kind: 'delete-records', offset: 7 })
  await cluster.run(10_000)
  t.equal(await start(), 7)
  node.disk.fault = undefined
})

t.test('a replica whose settings are older than its extents deletes nothing', async t => {
  const { cluster, write, configure, extentsOf } = await openSite(t)
  const [stale, other] = cluster.followers
  configure({ archive: { ...tiered, generation: 3 } }, [cluster.leader!, other!])
  await write(12)
  t.same([stale!.log.firstOffset, other!.log.firstOffset, extentsOf(stale!).length], [0, 10, 1])
})

t.test('a new generation forgets the extents, and the start moves to the local one', async t => {
  const { write, configure, start } = await openSite(t, alone)
  await write(12)
  configure({ archive: { ...tiered, generation: 2, isEnabled: false } })
  await write(12)
  t.equal(await start(), 10)
})

t.test('a log whose snapshots are lost does not open without its extents', async t => {
  const { cluster, write } = await openSite(t, alone)
  const node = cluster.leader!
  await write(12)
  await node.stop()
  const listed = node.disk.list(directory)
  await cluster.run(100)
  for (const name of await listed) if (name.endsWith('.snapshot')) node.disk.flip(`${directory}/${name}`, 30)
  node.start()
  await cluster.run(100)
  node.crash(false)
  t.match(String(node.crashes.splice(0)), /damaged/)
})

t.test("a message that is only in the archive has its extent's age, which tells how long it may wait", async t => {
  const { cluster, extentsOf, write } = await openSite(t, { initial: [1] })
  await write(6)
  await write(6)
  const leader = cluster.leader!
  const [{ replica, state }, extents] = [leader, extentsOf(leader)]
  const starts = [0, ...extents.slice(0, -1).map(({ end }) => end)]
  t.ok(new Set(extents.map(({ newestMs }) => newestMs)).size > 1 && leader.log.segments[0]!.base > starts.at(-1)!)
  const wallMs = () => cluster.scheduler.clock.wallMs()
  const maintenance = new Maintenance({ replica, state, wallMs, limits: () => ({ retentionMs: 60_000 }) } as never)
  t.same(starts.map(offset => maintenance.expiryFrom(offset, 0)!.writtenMs), extents.map(({ newestMs }) => newestMs))
})
