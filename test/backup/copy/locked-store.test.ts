/** Backups and inventories in a store that locks or archives its objects. */
import assert from 'node:assert/strict'
import t from 'tap'
import { BackupError, ObjectArchived, ObjectLocked } from '../../../src/storage/objects/backup-error.ts'
import { Draft } from '../../../src/backup/copy/draft.ts'
import { Pruning } from '../../../src/backup/copy/prune.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { putDocument } from '../../../src/storage/objects/objects.ts'
import { checkPresent, objectsOf } from '../../../src/backup/manifest-objects.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { verifyBackup } from '../../../src/backup/verify.ts'
import { type Inventory, readInventories, writeInventory } from '../../../src/backup/salvage/inventory.ts'
import { describeAll } from '../../../src/cli/backup/store-commands.ts'
import { override } from '../../support/override.ts'
import { batchBytes, dayMs, intercepted, metadataBytes, shrinkChunks, World } from './kit.ts'

t.beforeEach(t => t.teardown(shrinkChunks()))

function locked (world: World, retentionMs = Infinity): Store {
  return intercepted(world.store, async (operation, what) => {
    const [verb, name] = what.split(' ')
    const object = world.store.objects.get(name!)
    assert(verb !== 'put' || object === undefined, `${name} is written twice`)
    if (verb === 'remove' && world.nowMs - (object?.modifiedMs ?? -Infinity) < retentionMs) throw new ObjectLocked(what)
    return await operation()
  })
}

for (const hasVersions of [true, false]) {
  t.test(`a run resumes from a locked draft ${hasVersions ? 'with' : 'without'} versions`, async t => {
    const world = new World()
    const [store, stop] = [locked(world), new AbortController()]
    world.log.append(40).beforeRead = offset => offset === 24 && stop.abort()
    await t.rejects(world.backUp({ store, signal: stop.signal }), { name: 'AbortError' })
    for (const name of hasVersions ? [] : world.names('drafts/')) {
      world.store.objects.set(name.replace(/\.\d+\.json/, '.json'), world.store.objects.get(name)!)
      world.store.objects.delete(name)
    }
    const { manifest, uploadedBytes } = await world.backUp({ store })
    t.equal(uploadedBytes, 20 * batchBytes + world.log.state.length + metadataBytes)
    t.same(await world.restored(manifest), world.log.content)
  })
}

t.test('a run of ten hours leaves few locked versions of its draft', async t => {
  override(t, copyTuning, { draftIntervalMs: 5000 })
  const world = new World()
  const draft = await Draft.open({ store: locked(world), clusterId: world.clusterId, io: world.io })
  for (const endMs = world.nowMs + 36_000_000; world.nowMs < endMs; world.nowMs += 5000) await draft.saveIfDue()
  const { length } = world.names('drafts/')
  t.ok(length > 10 && length < 40, `${length} versions`)
})

t.test('pruning removes backups, drafts and data as their locks expire', async t => {
  const world = new World()
  const store = locked(world, 3.5 * dayMs)
  const counts: number[] = []
  world.log.append(20)
  for (let day = 0; day < 9; day++, world.nowMs += dayMs) {
    const { manifest } = await world.backUp({ store, full: true })
    const { removed, lockedCount } = await new Pruning(store, manifest).run(1)
    t.same([removed.length, lockedCount], [Number(day > 3), Math.min(day, 3)])
    t.same(await world.problems(), [])
    counts.push(world.names('d').length)
  }
  t.equal(counts.at(-1), counts.at(-2), 'the store has stopped growing')
})

t.test('a legal hold on one backup does not stop the pruning of later ones', async t => {
  const world = new World()
  world.log.append(20)
  const { id } = (await world.backUp()).manifest
  const store = intercepted(world.store, async (operation, what) => {
    if (what === `remove backups/first/${id}.json`) throw new ObjectLocked(what)
    return await operation()
  })
  for (let day = 0; day < 4; day++, world.nowMs += 2 * dayMs) await world.backUp({ store, full: true, keep: 1 })
  t.match(await world.ids(), { length: 2, 0: id })
  t.same(await world.problems(), [])
})

t.test("the list of backups lists a cluster's data once, and works without that right", async t => {
  const world = new World()
  world.log.append(20)
  const { manifest } = await world.backUp()
  await world.backUp({ full: true })
  await world.store.remove(manifest.metadata.name)
  let listings = 0
  const store = intercepted(world.store, async (operation, what) => {
    if (what.startsWith('list data/') && listings++ > 0) throw new BackupError('denied', what)
    return await operation()
  })
  const counts = async () => await Array.fromAsync(describeAll(store), one => 'problem' in one || one.damagedFiles)
  t.strictSame(await counts(), [1, 0])
  t.strictSame(await counts(), [undefined, undefined])
})

t.test('pruning follows a draft whose version is superseded before it is read', async t => {
  const world = new World()
  world.log.append(20)
  const { chunks } = (await world.backUp()).manifest.partitions[0]!
  world.nowMs += 2 * dayMs
  const draft = await Draft.open({ store: world.store, clusterId: world.clusterId, io: world.io })
  const { manifest } = await world.backUp({ full: true })
  let misses = 3
  const store = intercepted(world.store, async (operation, what) => {
    if (what.startsWith('list drafts/') || (what.startsWith('get drafts/') && misses-- > 0)) await draft.save()
    return await operation()
  })
  await new Pruning(store, manifest, { isStoreFull: true }).run(1)
  t.ok(chunks.every(({ name }) => world.store.objects.has(name)))
})

for (const [folder, isListed] of [['data/', true], ['data/', false], ['', true]] as const) {
  t.test(`archived objects in "${folder}" are not shared, ${isListed ? 'if listed' : 'once verified'}`, async t => {
    const world = new World()
    world.log.append(20)
    const old = (await world.backUp({ store: locked(world) })).manifest
    const archived = new Set(world.names(folder))
    let isBroughtBack = false
    const store: Store = {
      ...locked(world),
      async get (name) {
        if (archived.has(name) && !isBroughtBack) throw new ObjectArchived(`${name} is archived`)
        return await world.store.get(name)
      },
      async *list (below) {
        for await (const one of world.store.list(below)) {
          yield { ...one, isArchived: isListed && archived.has(one.name) }
        }
      }
    }
    if (isListed) await t.rejects(checkPresent(store, old), /is archived/)
    for (let repeat = 0; repeat < 2; repeat++) {
      await t.rejects(verifyBackup(store, old), { problem: 'rejected', message: /4 objects archived.* not use them/ })
    }
    const { manifest } = await world.backUp({ store })
    t.notOk(objectsOf(manifest).some(({ name }) => archived.has(name)))
    t.same((await verifyBackup(store, manifest)).problems, [])
    isBroughtBack = true
    await checkPresent(store, old)
    t.same((await verifyBackup(store, old)).problems, [])
  })
}

t.test('an inventory keeps its logs when a later version is incomplete or damaged', async t => {
  const world = new World()
  const store = locked(world)
  const begun: Inventory = { clusterId: 'a', directoryId: '7', partitions: [], isComplete: false } as never
  const whole = { ...begun, partitions: [{ copy: {} }], spares: [{}], isComplete: true } as unknown as Inventory
  const damaged: string[] = []
  const read = async () => await readInventories(store, 'a', (_, name) => damaged.push(name))
  await putDocument(store, 'salvage/a/7.json', whole)
  t.same(await read(), [whole])
  await writeInventory(store, begun)
  t.same(await read(), [{ ...whole, isComplete: false }])
  const name = await writeInventory(store, { ...whole, backup: 'done' })
  t.same(await read(), [{ ...whole, backup: 'done' }])
  await world.store.put(name, [])
  t.same([await read(), damaged], [[whole], [name]])
})

t.test('an archived backup keeps its data, and is pruned in its turn', async t => {
  const world = new World()
  const [oldest, old] = [(await world.backUp()).manifest, (await world.backUp()).manifest]
  const store = intercepted(world.store, async (operation, what) => {
    if (what.startsWith('get') && what.includes(`${old.id}.json`)) throw new ObjectArchived('archived')
    return await operation()
  })
  for (const [{ id }, archived] of [[oldest, 'archived'], [old, undefined]] as const) {
    world.nowMs += 2 * dayMs
    t.has(await new Pruning(store, (await world.backUp({ store })).manifest).run(2), { removed: [id], archived })
    t.same(await world.problems(), [])
  }
  t.notOk(world.store.objects.has(old.metadata.name))
})

t.test('a key that may not delete makes its backup, but the pruning fails', async t => {
  const world = new World()
  const store = intercepted(world.store, async (operation, what) => {
    if (what.startsWith('remove')) throw new BackupError('denied', what)
    return await operation()
  })
  await world.backUp({ store })
  await t.rejects(world.backUp({ store, keep: 1 }), { problem: 'denied', message: 'remove backups' })
  t.same([(await world.ids()).length, await world.problems()], [2, []])
})
