/** Which backup a run extends, which id it gets, and which backups pruning keeps. */
import assert from 'node:assert/strict'
import t from 'tap'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { listBackups, repairedId, writeManifest } from '../../../src/backup/catalog.ts'
import { makeRoom, Pruning } from '../../../src/backup/copy/prune.ts'
import { newBackupId } from '../../../src/backup/names.ts'
import { checkPresent } from '../../../src/backup/manifest-objects.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { notesOf, storeNotesMax } from '../../../src/protocol/domain/backup-note.ts'
import { compactionBatch } from '../../../src/protocol/record/control-record.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { MemoryStore } from '../memory-store.ts'
import { batchBytes, dayMs, FakeLog, intercepted, metadataBytes, shrinkChunks, World } from './kit.ts'

t.beforeEach(t => t.teardown(shrinkChunks()))

/** Copies a broker's state. The result puts that copy back. */
function copyFolder (world: World): () => void {
  const [metadata, batches] = [world.metadata.clone(), [...world.log.batches]]
  return () => {
    world.metadata = metadata
    Object.assign(world.log, { batches, cleanEnd: 0 })
  }
}

/** Makes a run that copies everything, and then fails to write its manifest. */
async function leaveDraft (world: World): Promise<void> {
  const store = intercepted(
    world.store,
    (operation, what) => what.startsWith('put backups') ? assert.fail('no manifest') : operation()
  )
  await assert.rejects(world.backUp({ store }), /no manifest/)
}

async function uploadedBatches (world: World, store: Store = world.store): Promise<number> {
  return ((await world.backUp({ store })).uploadedBytes - metadataBytes) / batchBytes
}

/** Adds a batch that replaces the last one, so that no earlier copy can be compared with the log. */
const overwrite = ({ log }: World): void => log.append(1).compact(log.end - 2, log.end - 1)

const runs: Record<string, (world: World) => Promise<unknown>> = {
  nothing: async () => {},
  'a backup': world => world.backUp(),
  'a backup that prunes': world => world.backUp({ keep: 1 }),
  'a draft': leaveDraft,
  'a backup to another store': world => world.backUp({ store: new MemoryStore() })
}

for (const notesStores of [true, false]) {
  t.test(`a rollback undoes backups or drafts in any store, with ${notesStores ? 'many notes' : 'one'}`, async t => {
    const names = Object.keys(runs)
    const poisoned: string[][] = []
    for (const order of names.flatMap(a => names.flatMap(b => names.map(c => [a, b, c])))) {
      const [before, undone, after] = order.map(name => runs[name]!)
      const world = Object.assign(new World(), { notesStores })
      world.log.append(2)
      await before!(world)
      const putBack = copyFolder(world)
      world.log.append(3, 'undone')
      await undone!(world)
      putBack()
      world.log.append(5, 'real').compact(4, 5)
      await after!(world)
      if (!world.log.content.equals(await world.restored((await world.backUp()).manifest))) poisoned.push(order)
    }
    t.same(poisoned, [])
  })
}

t.test('an equal control batch at the end does not make two histories equal', async t => {
  const world = new World()
  const putBack = copyFolder(world)
  const entry = compactionBatch({ cleanTo: 3, purgeTo: 0 }).slice()
  stamp(entry, 0, 3, 1)
  world.log.append(3, 'undone').batches.push(entry)
  await world.backUp()
  putBack()
  world.log.append(3, 'real').batches.push(entry)
  t.same(await world.restored((await world.backUp()).manifest), world.log.content)
  world.metadata = new MetadataState([])
  t.equal(await uploadedBatches(world), 0, 'an equal message does, even without a note')
})

t.test('nor does an equal chunk without messages', async t => {
  const world = new World()
  const putBack = copyFolder(world)
  const entry = compactionBatch({ cleanTo: 3, purgeTo: 0 }).slice()
  stamp(entry, 0, 10, 1)
  world.log.append(10, 'undone').batches.push(entry)
  await world.backUp()
  putBack()
  world.log.append(10, 'real').batches.push(entry)
  t.ok(world.log.content.equals(await world.restored((await world.backUp()).manifest)))
})

t.test('each repair of a backup supersedes the earlier ones', async t => {
  const world = new World()
  const { manifest } = await world.backUp()
  for (let repair = 0; repair < 5; repair++) {
    const id = repairedId(manifest.id, await listBackups(world.store), world.io.random)
    await writeManifest(world.store, { ...manifest, id, origin: 'repair' })
    t.equal((await world.ids()).at(-1), id)
  }
})

t.test('two stores under one URL are extended in turn, also across an upgrade', async t => {
  const world = Object.assign(new World(), { notesStores: false })
  const [first, second] = [world.store, new MemoryStore()]
  world.log.append(30)
  for (const store of [first, second]) await world.backUp({ store })
  for (const step of ['one note', 'upgraded', 'compacted', 'compacted']) {
    world.notesStores = step !== 'one note'
    if (step === 'compacted') overwrite(world)
    else world.log.append(1)
    t.equal(await uploadedBatches(world, first), 1, step)
    t.equal(await uploadedBatches(world, second), 1, step)
  }
  t.equal(notesOf(world.metadata).length, 2)
  for (let i = 0; i < storeNotesMax; i++) await world.backUp({ store: new MemoryStore() })
  t.equal(notesOf(world.metadata).length, storeNotesMax)
})

t.test('the draft of a compacted log is resumed while the log has its last batch', async t => {
  const world = new World()
  world.log.append(30)
  await leaveDraft(world)
  world.log.append(1).compact(5, 29)
  world.log.append(30)
  t.equal(await uploadedBatches(world), 31)
})

t.test('a draft whose last batch compaction has removed may be of an undone history', async t => {
  const world = new World()
  world.log.append(29)
  const putBack = copyFolder(world)
  world.log.append(1, 'undone')
  await leaveDraft(world)
  putBack()
  world.log.append(1, 'real')
  overwrite(world)
  t.ok(world.log.content.equals(await world.restored((await world.backUp()).manifest)))
})

t.test('a store that has lost its backups gets a warning, and a new one only if it could be the same', async t => {
  for (const notesStores of [true, false]) {
    const world = Object.assign(new World(), { notesStores })
    const warns = async (store: Store): Promise<boolean> => {
      const warnings: string[] = []
      await world.backUp({ store, onWarning: text => warnings.push(text) })
      return warnings.some(text => text.includes('check that its disk is mounted'))
    }
    const stores = [world.store, world.store, Object.assign(new MemoryStore(), { url: 'new' }), new MemoryStore()]
    t.same(await Array.fromAsync([...stores, world.store], warns), [false, false, !notesStores, true, false])
  }
})

t.test('ids follow one in the future, even after correct ones or a restore, and leave room for repairs', async t => {
  const world = new World()
  world.log.append(10)
  const { manifest } = await world.backUp()
  world.log.append(10)
  await world.backUp()
  const createdMs = world.nowMs + 365 * dayMs
  await writeManifest(world.store, { ...manifest, createdMs, id: newBackupId(createdMs, world.io.random) })
  world.metadata = new MetadataState([])
  for (const clusterId of ['first', 'first', 'restored']) {
    const repaired = repairedId((await world.ids()).at(-1)!, [], world.io.random)
    t.ok(repaired > (await world.ids()).at(-1)!)
    const next = await Object.assign(world, { clusterId }).backUp({ keep: 1 })
    t.ok(next.manifest.id > repaired)
    t.equal(next.manifest.createdMs, world.nowMs)
    t.equal(next.uploadedBytes === metadataBytes, clusterId === 'first')
  }
  t.equal((await world.ids()).length, 2)
})

t.test("an excluded topic's last backup stays for as long as the topic", async t => {
  const world = new World()
  world.logs.set('clicks', new FakeLog().append(5))
  await world.backUp()
  const { id } = (await world.backUp()).manifest
  for (let run = 0; run < 4; run++) {
    world.nowMs += 2 * dayMs
    const { manifest } = await world.backUp({ excluded: ['clicks'] })
    const { spared } = await new Pruning(world.store, manifest).run(2)
    t.same(spared, run === 0 ? [] : [{ id, topics: ['clicks'] }])
  }
  await makeRoom(world.store, 'first', 1, world.nowMs)
  t.match(await world.ids(), { length: 2, 0: id })
  t.same(await world.problems(), [])
  world.logs.delete('clicks')
  await world.backUp({ excluded: ['clicks'], keep: 1 })
  t.equal((await world.ids()).length, 1)
})

t.test("a removed backup's objects stay for a day, and no object is replaced", async t => {
  const world = new World()
  const locked = intercepted(world.store, async (operation, what) => {
    assert(!what.startsWith('put') || !world.store.objects.has(what.slice(4)), what)
    return await operation()
  })
  const pruneAfter = async (days: number, full = false): Promise<void> => {
    world.nowMs += days * dayMs
    await new Pruning(locked, (await world.backUp({ store: locked, full })).manifest).run(1)
  }
  world.log.append(20)
  const { manifest } = await world.backUp()
  await pruneAfter(5)
  await pruneAfter(0, true)
  await pruneAfter(0.9)
  await t.resolves(checkPresent(world.store, manifest))
  await pruneAfter(0.2)
  await t.rejects(checkPresent(world.store, manifest), /is missing, and 3 more/)
  t.equal(world.names('removed/').filter(name => name.endsWith('.json')).length, 2)
})

for (const messages of [0, 3]) {
  t.test(`a rollback that changes only control batches is noticed after ${messages} messages`, async t => {
    const world = new World()
    for (const start of [1, 2]) {
      Object.assign(world, { metadata: new MetadataState([]) }).log.batches = []
      world.log.append(messages)
      for (const batch of [start, 3].map(cleanTo => compactionBatch({ cleanTo, purgeTo: 0 }).slice())) {
        stamp(batch, 0, world.log.end, 1)
        world.log.batches.push(batch)
      }
      t.ok(world.log.content.equals(await world.restored((await world.backUp()).manifest)))
    }
  })
}
