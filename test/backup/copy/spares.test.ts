/** The spare copies of manifests, in backups and pruning. */
import t from 'tap'
import { BackupError, StoreFull } from '../../../src/storage/objects/backup-error.ts'
import { findRecoverable, readManifest } from '../../../src/backup/catalog.ts'
import { verifyBackup } from '../../../src/backup/verify.ts'
import { dayMs, intercepted, metadataBytes, World } from './kit.ts'

for (const text of ['{', '{"format":3}']) {
  t.test(`a backup whose manifest has become ${text} is read, extended and kept`, async t => {
    const world = new World()
    world.log.append(20)
    const { manifest } = await world.backUp()
    await world.store.put(world.names('backups/')[0]!, [Buffer.from(text)])
    world.nowMs += 2 * dayMs
    t.equal((await world.backUp({ keep: 2 })).uploadedBytes, metadataBytes)
    t.same(await world.restored(await readManifest(world.store, manifest.id)), world.log.content)
    t.match((await world.problems()).join('\n'), /^.* is damaged, so its spare copy is used$/)
  })
}

t.test('a damaged spare is reported, and is removed with its backup', async t => {
  const world = new World()
  await world.backUp()
  await world.store.put(world.names('spares/')[0]!, [])
  t.match(await world.problems(), [/json.gz is damaged/])
  await world.backUp({ keep: 1 })
  t.same([world.names('spares/').length, await world.problems()], [1, []])
})

t.test('the spare of a removed manifest is no backup, and protects nothing', async t => {
  const world = new World()
  world.log.append(20)
  const { id } = (await world.backUp()).manifest
  await world.store.remove(world.names('backups/')[0]!)
  await t.rejects(readManifest(world.store), { problem: 'notFound', message: `backup repair ${id}` })
  const left = world.names('')
  world.nowMs += 2 * dayMs
  await world.backUp({ keep: 9 })
  t.same(left.filter(name => world.store.objects.has(name)), [])
})

t.test('a repair prefers a cluster that still has a backup', async t => {
  const world = new World()
  const kept = (await world.backUp()).manifest
  world.clusterId = 'second'
  const removed = (await world.backUp()).manifest
  await world.store.remove(world.names('backups/second/')[0]!)
  t.equal((await findRecoverable(world.store, undefined)).id, kept.id)
  t.equal((await findRecoverable(world.store, removed.id)).id, removed.id)
})

for (const folder of ['spares/', 'backups/']) {
  t.test(`a run that cannot write to ${folder} leaves no backup, and is resumed`, async t => {
    const world = new World()
    world.log.append(20)
    const store = intercepted(world.store, async (operation, what) => {
      if (what.startsWith(`put ${folder}`)) throw new StoreFull(what)
      return await operation()
    })
    await t.rejects(world.backUp({ store }), { message: `put ${folder}` })
    t.same(await world.ids(), [])
    t.ok((await world.backUp({ keep: 1 })).uploadedBytes < world.log.content.length)
    t.same(await world.problems(), [])
  })
}

t.test('a key that is limited to the folders of version 0.3 works, with a warning', async t => {
  const [world, warnings] = [new World(), [] as string[]]
  const store = intercepted(world.store, async (operation, what) => {
    if (!/ (backups|drafts|data|salvage)\//.test(what)) throw new BackupError('denied', what)
    return await operation()
  })
  for (const keep of [2, 1]) await world.backUp({ store, keep })
  world.nowMs += 2 * dayMs
  const { manifest } = await world.backUp({ store, keep: 1, onWarning: text => warnings.push(text) })
  t.match(warnings, [/no spare copy/])
  t.same(
    [await world.ids(), world.names('data/first/metadata/').length],
    [[manifest.id], 2],
    'data goes in the next run'
  )
  t.same((await verifyBackup(store, manifest)).problems, [])
  t.equal((await findRecoverable(store, undefined)).id, manifest.id)
})

t.test('a spare that cannot be read now does not count as lost', async t => {
  const world = new World()
  await world.backUp()
  await world.store.put(world.names('backups/')[0]!, [Buffer.from('{')])
  const store = intercepted(world.store, async (operation, what) => {
    if (what.startsWith('get spares/')) throw new BackupError('failed', what)
    return await operation()
  })
  await t.rejects(readManifest(store), { problem: 'failed', message: 'get spares/' })
})
