/** Runs that are killed, fail or overlap, and the pruning between them. */
import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { writeManifest } from '../../../src/backup/catalog.ts'
import type { DraftContent } from '../../../src/backup/copy/draft.ts'
import { makeRoom, Pruning } from '../../../src/backup/copy/prune.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { getDocument } from '../../../src/storage/objects/objects.ts'
import { objectsOf } from '../../../src/backup/manifest-objects.ts'
import { verifyBackup } from '../../../src/backup/verify.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { notesOf } from '../../../src/protocol/domain/backup-note.ts'
import { testSeeds } from '../../support/seeds.ts'
import { override } from '../../support/override.ts'
import { batchBytes, dayMs, intercepted, metadataBytes, shrinkChunks, World } from './kit.ts'

t.beforeEach(t => t.teardown(shrinkChunks()))

/** Returns a world with two backups that share nothing. Their objects are old enough to be pruned. */
async function withOldBackups (): Promise<World> {
  const world = new World()
  world.log.append(20)
  await world.backUp()
  await world.backUp({ full: true })
  world.nowMs += 2 * dayMs
  return world
}

for (const fault of ['killed before', 'killed after', 'fails at', 'sees a late effect of'] as const) {
  t.test(`a run that ${fault.replace('killed', 'is killed')} any store operation harms no backup`, async t => {
    const resumedEnds = new Set<number>()
    for (let at = 0;; at++) {
      const world = await withOldBackups()
      const kept = (await world.ids())[1]!
      world.log.append(40)
      let count = 0
      let late: (() => Promise<unknown>) | undefined
      const store = intercepted(world.store, async operation => {
        const index = count++
        if (index < at || (index > at && !fault.startsWith('killed'))) return await operation()
        if (index === at && fault === 'killed after') await operation()
        if (fault.startsWith('killed')) return await new Promise(() => {})
        if (fault !== 'fails at') late = operation
        throw new Error('the store failed')
      })
      const run = world.backUp({ store, keep: 2 }).catch(error => assert.equal(error.message, 'the store failed'))
      await (fault.startsWith('killed') ? turn() : run)
      if (count <= at) {
        t.pass(`${count} operations`)
        break
      }
      assert((await world.ids()).includes(kept))
      assert.deepEqual(await world.problems(), [])

      const draft = await getDocument<DraftContent>(world.store, world.names('drafts/').at(-1) ?? '')
      const savedEnd = notesOf(world.metadata).at(-1)!.id === kept ? draft?.copies[0]!.chunks.at(-1)!.end ?? 20 : 60
      const next = await world.backUp({ keep: 2 })
      assert.equal(next.uploadedBytes, (60 - savedEnd) * batchBytes + metadataBytes, 'the next run resumes')
      assert.deepEqual(await world.restored(next.manifest), world.log.content)
      resumedEnds.add(savedEnd)

      await world.backUp({ keep: 1, full: true })
      await late?.()
      assert.deepEqual(await world.problems(), [])
      const before = (await world.backUp({ keep: 1 })).manifest
      world.nowMs += 2 * dayMs
      const needed = [before.metadata, ...objectsOf((await world.backUp({ keep: 1 })).manifest)]
      assert.deepEqual(world.names('d'), needed.map(({ name }) => name).sort(), 'no leftovers remain')
    }
    t.same([...resumedEnds].sort(), [20, 30, 40, 50, 60], 'runs have resumed after each chunk')
  })
}

t.test('an aborted run saves its draft, which is still used after a month', async t => {
  override(t, copyTuning, { draftIntervalMs: Infinity })
  const world = await withOldBackups()
  const stop = new AbortController()
  world.log.append(40).beforeRead = offset => offset === 44 && stop.abort()
  await t.rejects(world.backUp({ signal: stop.signal }), { name: 'AbortError' })
  world.nowMs += 30 * dayMs
  t.equal((await world.backUp({ keep: 1 })).uploadedBytes, 20 * batchBytes + metadataBytes)
  t.same(await world.problems(), [])
})

t.test('runs that keep failing leave only one draft', async t => {
  const world = new World()
  world.log.append(1).beforeRead = () => assert.fail('no leader')
  for (let i = 0; i < 3; i++) await t.rejects(world.backUp(), /no leader/)
  t.equal(world.names('drafts/').length, 1)
})

t.test('runs with --keep 1 overlap in any order: all succeed, and leave only whole backups', async t => {
  for (const seed of testSeeds(200)) {
    const random = seededRandom(seed)
    const world = await withOldBackups()
    const waiting: Array<Array<() => void>> = [[], [], []]
    const runs = Promise.all(waiting.map(async (queue, index) => {
      const store = intercepted(world.store, async operation => {
        await new Promise<void>(resolve => queue.push(resolve))
        return await operation()
      })
      await world.backUp({ store, keep: 1, full: index === 0 || random.next() < 0.3 })
    }))
    await turn()
    // One run takes many steps in a row, because the dangerous orders need another run to stand still for long.
    for (let running = 0; waiting.some(queue => queue.length > 0); await turn()) {
      if (random.next() < 0.1 || waiting[running]!.length === 0) running = random.uint32() % waiting.length
      world.nowMs++
      waiting[running]!.shift()?.()
    }
    await runs
    assert.notEqual((await world.ids()).length, 0, `seed ${seed}`)
    assert.deepEqual(await world.problems(), [], `seed ${seed}`)
  }
  t.pass('200 orders')
})

t.test("pruning keeps other clusters' backups, and does not count a salvage", async t => {
  const world = await withOldBackups()
  const { manifest } = await world.backUp()
  await writeManifest(world.store, { ...manifest, id: `${manifest.id}s`, origin: 'salvage' })
  const newest = (await world.backUp({ keep: 2 })).manifest
  world.clusterId = 'second'
  const other = (await world.backUp({ keep: 1 })).manifest
  t.same(await world.ids(), [manifest.id, `${manifest.id}s`, newest.id, other.id])
  t.same(await world.problems(), [])
})

t.test('an unreadable manifest stops pruning, but not the backup', async t => {
  const world = await withOldBackups()
  for (const folder of ['backups/', 'spares/']) await world.store.put(world.names(folder)[1]!, [Buffer.from('{')])
  const { manifest, uploadedBytes } = await world.backUp()
  t.equal(uploadedBytes, metadataBytes, 'the backup before it is extended')
  const before = world.names('')
  await t.rejects(new Pruning(world.store, manifest).run(2), /is damaged/)
  t.same(world.names(''), before)
})

t.test("a wrong clock removes neither another run's uploads nor the newest backup", async t => {
  const world = await withOldBackups()
  await world.store.put('data/first/orders-0/in-flight', [])
  world.skewMs = 365 * dayMs
  await world.backUp({ keep: 1 })
  t.ok(world.store.objects.has('data/first/orders-0/in-flight'))
  world.skewMs = 0
  for (let i = 0; i < 2; i++) {
    world.log.append(5)
    const { manifest, uploadedBytes } = await world.backUp({ keep: 1 })
    t.equal(uploadedBytes, 5 * batchBytes + metadataBytes)
    t.same(await world.ids(), [manifest.id])
  }
})

t.test('room is made only behind a whole backup of the same cluster', async t => {
  const world = await withOldBackups()
  const { manifest } = await world.backUp()
  await writeManifest(world.store, { ...manifest, id: `${manifest.id}s`, origin: 'salvage' })
  world.skewMs = dayMs
  await world.backUp()
  const ids = await world.ids()
  t.equal(await makeRoom(world.store, 'second', 1, world.nowMs), undefined)
  t.same((await makeRoom(world.store, 'first', 2, world.nowMs))?.removed, [ids[0]])
  t.same(await world.problems(), [])
  await world.store.remove(manifest.metadata.name)
  await t.rejects(makeRoom(world.store, 'first', 1, world.nowMs), /is incomplete/)
  t.same(await world.ids(), ids.slice(1))
})

t.test('an object that arrives late or is repaired is used again', async t => {
  const world = new World()
  world.log.append(20)
  const { name } = (await world.backUp()).manifest.partitions[0]!.chunks[0]!
  const bytes = (await world.store.get(name))!
  await world.store.remove(name)
  t.match(await world.problems(), [/is missing/])
  await world.store.put(name, [bytes])
  t.equal((await world.backUp()).uploadedBytes, metadataBytes)

  await world.store.put(name, [bytes.toReversed()])
  t.match(await world.problems(), [/is damaged/, /is damaged/], 'both backups use the object')
  await world.store.put(name, [bytes])
  t.same(await world.problems(), [])
  t.equal((await world.backUp()).uploadedBytes, metadataBytes)
})

t.test('a backup that is pruned during its verification is not called damaged', async t => {
  const world = new World()
  const { manifest } = await world.backUp()
  await world.backUp({ keep: 1 })
  world.nowMs += 2 * dayMs
  await world.backUp({ keep: 1 })
  await t.rejects(verifyBackup(world.store, manifest), { problem: 'notFound', message: /holds no backup/ })
})
