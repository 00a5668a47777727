/** The step that removes objects, against stores that are full, damaged or shared with a second remover. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { recordedDeletionsMax } from '../../../src/storage/tiering/grace.ts'
import { archiveLimits } from '../../../src/storage/tiering/archive-io.ts'
import { noteGeneration } from '../../../src/storage/tiering/manifests.ts'
import { remove } from '../../../src/storage/tiering/removal.ts'
import type { RemovalFacts } from '../../../src/storage/tiering/requests.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { agreedGrace, longestRetention, noGrace } from '../../../src/config/agreed-retention.ts'
import { objectName } from '../../../src/protocol/domain/archive.ts'
import { currentManifestsMax, readArchiveManifests } from '../../../src/storage/objects/archive-manifests.ts'
import { BackupError, ObjectLocked, StoreFull } from '../../../src/storage/objects/backup-error.ts'
import { MemoryStore } from '../../backup/memory-store.ts'

const [folder, count, graceMs, dayMs] = ['t-1/0/', 120, 100, 86_400_000]
const log = { end: count, foreignEnd: undefined, lateFrom: undefined }

async function open () {
  const store = new MemoryStore()
  for (let end = 1; end <= count; end++) await store.put(folder + objectName(end - 1, end, 'r', 'log'), [])
  const io = { store, random: seededRandom(1), clock: { wallMs: () => 0, monotonicMs: () => 0 } }
  const usual = { grace: { setMs: graceMs, defaultMs: undefined }, returnedMs: dayMs, wallMs: 0, seen: undefined }
  return {
    store,
    markEnd: (logEnd: number) => noteGeneration(io, { folder, logEnd }),
    clear: (more?: object, facts?: Partial<RemovalFacts>) => {
      const generation = { awaitsLeaders: false, isLast: false, unwritten: undefined, ...more }
      const ends = { topic: Number.MAX_SAFE_INTEGER }
      return remove(io, { folder: 't-1/', facts: { ...usual, grace: noGrace, ends, generation, ...facts } })
    },
    run: (end: number, facts?: Partial<RemovalFacts>) =>
      remove(io, { folder, end, facts: { ends: { age: end }, ...usual, log, ...facts } }),
    removed: () => count - [...store.objects.keys()].filter(name => name.startsWith(folder)).length,
    recorded: async () => (await readArchiveManifests(store, ''))[0]?.deletions.get(0)
  }
}

t.test('the date jumps a year ahead during the grace', async t => {
  const { run } = await open()
  const { manifest } = await run(10)
  t.equal((await run(10, { wallMs: 365 * dayMs, seen: { manifest: manifest!, ms: 1 } })).waitMs, graceMs - 1)
})

t.test('two leaders count the same time', async t => {
  const { run } = await open()
  const seen = { manifest: (await run(10)).manifest!, ms: graceMs / 2 }
  await Promise.all([run(10, { seen }), run(10, { seen })])
  t.equal((await run(10, { seen })).waitMs, graceMs / 2)
})

t.test('deletions keep coming, far more than a manifest lists', async t => {
  const { store, run, removed, recorded } = await open()
  const last = count
  for (let end = 1, manifest = ''; end <= last; end++) {
    manifest = (await run(end, { seen: { manifest, ms: 1 } })).manifest!
  }
  t.ok(removed() <= last - graceMs, 'no grace is cut short')
  t.ok(removed() >= last - graceMs - 3 * graceMs / recordedDeletionsMax, 'none is much longer')
  t.ok((await recorded())!.length <= recordedDeletionsMax)
  t.equal(store.objects.size, count - removed() + 1)
})

t.test('a data folder is put back during the grace of a deletion', async t => {
  const { run, removed, recorded } = await open()
  const seen = { manifest: (await run(10)).manifest!, ms: graceMs }
  t.equal((await run(0, { seen })).doubtedEnd, count)
  t.has(await recorded(), [{ end: 10 }], 'a leader that may be deposed changes no manifest')
  await run(0, { seen, log: { ...log, foreignEnd: 0 } })
  t.equal(await recorded(), undefined)
  t.equal(removed(), 0)
})

t.test('a manifest is damaged', async t => {
  const { store, run, recorded } = await open()
  const manifest = (await run(10)).manifest!
  await store.remove(manifest)
  await store.put(manifest, [Buffer.from('x')])
  await t.rejects(recorded(), { message: /is damaged/ })
  await run(10, { seen: { manifest, ms: graceMs } })
  t.has(await recorded(), [{ end: 10, waitedMs: 0 }])
})

t.test('the store refuses the manifest', async t => {
  const { store, run, removed } = await open()
  store.put = () => Promise.reject(new BackupError('denied', 'refused'))
  await t.rejects(run(10, { grace: noGrace }), { message: 'refused' })
  t.equal(removed(), 0)
})

t.test('the bucket locks young objects, so that superseded manifests stay for a while', async t => {
  const { store, run, removed, recorded } = await open()
  const [get, remove] = [store.get.bind(store), store.remove.bind(store)]
  store.remove = name => name.endsWith('.note') ? Promise.reject(new ObjectLocked('locked')) : remove(name)
  for (let end = 1; end <= 10; end++) await run(end, { grace: noGrace })
  t.equal(removed(), 10)
  t.equal((await recorded())!.at(-1)!.end, 10)
  const read: string[] = []
  store.get = name => get(name).finally(() => read.push(name))
  store.remove = remove
  await run(10, { grace: noGrace })
  t.equal(read.length, currentManifestsMax)
  t.equal(store.objects.size, count - removed() + 1, 'they go when the lock has ended')
})

t.test('the store is too full for the manifest', async t => {
  const { store, run, removed, recorded } = await open()
  const put = store.put.bind(store)
  store.put = (name, parts) => removed() > 0 ? put(name, parts) : Promise.reject(new StoreFull('full'))
  await t.rejects(run(10), { message: /set archive.grace to 0/ })
  await run(10, { grace: noGrace })
  t.equal(removed(), 10)
  t.has(await recorded(), [{ end: 10 }])
})

t.test('a topic is deleted while expired objects lie in the default grace, and a late upload follows', async t => {
  const { store, run, clear, markEnd, removed } = await open()
  const [grace, unwritten] = [{ setMs: 0, defaultMs: dayMs }, { topic: 'orders', partitions: 1, config: {} }]
  await run(10, { grace })
  await clear({ awaitsLeaders: true }, { grace })
  t.equal(removed(), 0, 'the leader has yet to mark its end')
  await markEnd(count)
  const first = await clear({ awaitsLeaders: true, unwritten }, { grace })
  t.equal(removed(), 0, 'the topic has a grace too')
  await clear({}, { grace, seen: { manifest: first.manifest!, ms: dayMs } })
  t.equal(removed(), count)
  t.has(await readArchiveManifests(store, ''), [{ described: unwritten, ended: { reason: 'topic' } }])
  await store.put(folder + objectName(0, 1, 'late', 'log'), [])
  const second = await clear({ isLast: true })
  t.equal(second.waitMs, dayMs)
  await clear({ isLast: true }, { seen: { manifest: second.manifest!, ms: dayMs } })
  t.same([...store.objects.keys()], [])
})

t.test('a copy deletes a topic of which its original has uploaded more', async t => {
  const { store, clear, markEnd, removed } = await open()
  await markEnd(0)
  await t.rejects(clear(), { message: /removal is suspended/ })
  t.equal(removed(), 0)
  t.same(await readArchiveManifests(store, ''), [], 'the topic is not noted as deleted')
})

t.test('the mount is missing', async t => {
  const { store, run } = await open()
  store.objects.clear()
  await run(10)
  t.equal(store.objects.size, 0)
})

t.test('removals overlap, up to their limit', async t => {
  const { store, run } = await open()
  let [inFlight, most] = [0, 0]
  store.remove = async () => {
    most = Math.max(most, ++inFlight)
    await nextTurn()
    inFlight--
  }
  await run(count, { grace: noGrace })
  t.equal(most, archiveLimits.removalsAtOnce)
})

t.test('the brokers differ in their grace', async t => {
  const unset = { retentionMs: -1, retentionBytes: -1, isSuspended: false }
  const grace = (archiveGraceMs: number | '', other: object) =>
    agreedGrace({ archiveGraceMs }, longestRetention([{ ...unset, ...other }]))
  const defaultMs = 7 * dayMs
  t.same(grace('', {}), { setMs: 0, defaultMs })
  t.same(grace('', { graceMs }), { setMs: graceMs, defaultMs })
  t.same(grace(0, {}), { setMs: 0, defaultMs })
  t.same(grace(0, { graceMs }), { setMs: graceMs, defaultMs: undefined })
})
