/** The sequences of events that could make a partition remove objects too early, or never. */
import t, { type Test } from 'tap'
import { removalTiming } from '../../../../src/actors/partition/archive/removals.ts'
import { graceBackoff } from '../../../../src/actors/common/grace-timer.ts'
import { ArchiveError } from '../../../../src/storage/tiering/archive-io.ts'
import { noGrace } from '../../../../src/config/agreed-retention.ts'
import { objectName } from '../../../../src/protocol/domain/archive.ts'
import { readArchiveManifests } from '../../../../src/storage/objects/archive-manifests.ts'
import { EndMarks } from '../../../../src/storage/objects/end-marks.ts'
import { directory } from '../../../replication/replica/kit.ts'
import { override } from '../../../support/override.ts'
import type { PartitionClusterOptions } from '../replicated-kit.ts'
import { fill, folder, objectsIn, openSite, tiered } from './archiver-kit.ts'

const graceMs = 40_000
const [byDefault, set] = [{ setMs: 0, defaultMs: graceMs }, { setMs: graceMs, defaultMs: undefined }]
/** Two checks of retention. */
const soonMs = 4000
const archivedEnd = 10

async function open (t: Test, grace = noGrace, options: PartitionClusterOptions = { initial: [1] }) {
  override(t, graceBackoff, { pauseMsMin: 2000, pauseMsMax: 2000 })
  const site = await openSite(t, { ...options, config: { archive: { ...tiered, grace }, ...options.config } })
  const { cluster, store } = site
  await site.write(archivedEnd + 2)
  const uploaded = objectsIn(store)
  return {
    ...site,
    uploaded,
    left: () => uploaded.filter(name => store.objects.has(name)),
    noted: async () => (await readArchiveManifests(store, ''))[0]?.deletions.get(0),
    mistype: async (limit: object) => {
      site.configure(limit)
      await cluster.run(soonMs)
      site.configure({ retentionMs: -1, retentionBytes: -1 })
    },
    erase: async (offset = archivedEnd) => {
      const { errorCode } = await cluster.call(cluster.leader!, { kind: 'delete-records', offset })
      await cluster.run(soonMs)
      return errorCode
    },
    restart: async (meanwhile = (): unknown => undefined) => {
      await cluster.at(1).stop()
      meanwhile()
      await cluster.run(100)
      cluster.at(1).start()
      await cluster.run(soonMs)
    }
  }
}

t.test('messages expire by age, and the leader changes in the middle of their grace', async t => {
  const { cluster, mistype, start, left, uploaded, noted } = await open(t, byDefault, {})
  await mistype({ retentionMs: 1 })
  t.ok(await start() >= archivedEnd, 'clients see the deletion at once')
  t.has((await noted())![0], { reason: 'age', end: archivedEnd, graceMs })
  await cluster.run(graceMs / 2)
  const first = cluster.leader!
  first.crash(false)
  cluster.tellPeers(first.member, false)
  await cluster.run(graceMs / 4)
  t.same(left(), uploaded)
  await cluster.run(graceMs / 2)
  t.same(left(), [])
})

t.test('messages expire by age while the store is down, and the broker restarts from a snapshot', async t => {
  const { hooks, mistype, restart, left, uploaded, noted } = await open(t, byDefault)
  hooks.isDown = true
  await mistype({ retentionMs: 1 })
  await restart(() => (hooks.isDown = false))
  t.same(left(), uploaded)
  t.equal((await noted())![0]!.reason, 'age')
})

t.test('the default grace covers a size limit and DeleteRecords too', async t => {
  const { cluster, mistype, erase, left, uploaded, noted } = await open(t, byDefault)
  t.equal(await erase(7), 0)
  await mistype({ retentionBytes: 1 })
  t.same(left(), uploaded)
  t.has(await noted(), [{ reason: 'request', end: 7, graceMs }, { reason: 'size', end: archivedEnd, graceMs }])
  await cluster.run(graceMs + soonMs)
  t.same(left(), [])
})

t.test('a broker loses its setting during the grace of DeleteRecords, and then gets a grace of 0', async t => {
  const { cluster, configure, erase, restart, left, uploaded } = await open(t, set)
  await erase()
  configure({ archive: tiered })
  await restart()
  t.same(left(), uploaded)
  configure({ archive: { ...tiered, grace: { ...set, setMs: 0 } } })
  await cluster.run(soonMs)
  t.same(left(), [])
})

t.test('a new deletion arrives during each removal, so that no time passes between two of them', async t => {
  const { cluster, hooks, erase, left } = await open(t, set)
  const rounds = graceMs / soonMs + 3
  let gate = Promise.withResolvers<void>()
  hooks.queued = async job => job === 'remove' ? await gate.promise : undefined
  for (let round = 0; round < rounds; round++) {
    await cluster.fill(1, 1, 10)
    await erase(-1)
    gate.resolve()
    gate = Promise.withResolvers()
  }
  t.same(left(), [])
})

t.test('DeleteRecords removes the last extent while an upload waits to look for it in the store', async t => {
  const { cluster, hooks, write, erase, statusOf } = await open(t)
  const gate = Promise.withResolvers<void>()
  hooks.queued = async job => job === 'upload' ? await gate.promise : undefined
  await write(5)
  await erase()
  gate.reject(new ArchiveError('missing', 'the store lacks the last upload'))
  await cluster.run(100)
  t.equal(statusOf(cluster.leader!).failure, undefined)
})

t.test('an operator puts removed objects back', async t => {
  override(t, removalTiming, { returnedMs: graceMs })
  const { cluster, store, mistype, restart, left, uploaded } = await open(t)
  const versions = [...store.objects]
  await mistype({ retentionMs: 1 })
  t.same(left(), [])
  await restart(() => versions.map(entry => store.objects.set(...entry)))
  await cluster.run(graceMs - 2 * soonMs)
  t.same(left(), uploaded)
  await cluster.run(3 * soonMs)
  t.same(left(), [])
})

t.test('DeleteRecords passes an upload that has yet to store its objects', async t => {
  const { cluster, store, write, erase } = await open(t)
  const [gate, put] = [Promise.withResolvers<void>(), store.put.bind(store)]
  store.put = async (name, parts) => {
    if (name.endsWith('.json')) await gate.promise
    await put(name, parts)
  }
  await write(5)
  await erase(-1)
  gate.resolve()
  await cluster.run(soonMs)
  t.same(objectsIn(store), [])
})

t.test('a copy has uploaded beyond the log, which then grows past that, until the operator resumes', async t => {
  const { cluster, store, write, erase, statusOf, left, uploaded } = await open(t, noGrace, {})
  await store.put(folder + objectName(archivedEnd, 20, 'copy', 'log'), [])
  await erase(5)
  await write(12)
  await erase(cluster.leader!.state.archive!.known.end)
  t.equal(statusOf(cluster.leader!).failure?.problem, 'copied')
  t.same(left(), uploaded)
  await (await EndMarks.read(store, '')).accept(folder)
  await cluster.run(31_000)
  t.equal(statusOf(cluster.leader!).failure, undefined)
  t.same(left(), [])
})

t.test('a leader that has lost its majority finds the uploads of its successor', async t => {
  const { cluster, store, hooks, erase } = await open(t, noGrace, {})
  const gate = Promise.withResolvers<void>()
  hooks.queued = () => gate.promise
  await erase()
  for (const node of cluster.followers) node.crash(false)
  await store.put(folder + objectName(archivedEnd, 20, 'successor', 'log'), [])
  gate.resolve()
  await cluster.run(2 * soonMs)
  t.same((await EndMarks.read(store, '')).suspended, [])
})

t.test('the checkpoint is removed after a segment has gone that ended with a hidden entry', async t => {
  const { cluster, configure, write, restart, start, statusOf, extentsOf } = await open(t)
  const node = cluster.at(1)
  configure({ archive: { ...tiered, local: { retentionMs: 1, retentionBytes: 0 } } })
  await write(0)
  t.ok(node.log.firstOffset > extentsOf(node).at(-1)!.end)
  await restart(() => node.disk.remove(`${directory}/checkpoint`))
  t.equal(await start(), 0)
  t.equal(statusOf(node).failure, undefined)
})

for (const hasReserve of [true, false]) {
  t.test(`DeleteRecords on a full disk ${hasReserve ? 'with' : 'without'} a reserve precedes a power cut`, async t => {
    const { cluster, start, left, uploaded } = await open(t)
    const node = cluster.at(1)
    fill(node, () => false)
    cluster.produce(node, ['x'])
    await cluster.until(() => node.log.rejection === 'full', 'the disk is full')
    node.disk.freeBytes = async () => 0
    if (!hasReserve) node.disk.fault = operation => operation === 'write' ? 'ENOSPC' : undefined
    const correlation = cluster.ask(node, { kind: 'delete-records', offset: archivedEnd })
    await cluster.run(soonMs)
    t.equal(cluster.respond(node, correlation)?.errorCode, hasReserve ? 0 : undefined)
    t.same(left(), hasReserve ? [] : uploaded)
    node.crash(true)
    node.disk.fault = undefined
    node.disk.freeBytes = async () => 1e12
    node.start()
    t.equal(await start(), hasReserve ? archivedEnd : 0)
    await cluster.run(soonMs)
    t.equal(node.log.unlogged, undefined)
    t.equal(await start(), hasReserve ? archivedEnd : 0)
  })
}
