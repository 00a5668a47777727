/** Which copies may fill the holes of a log. The cases follow docs/internals/assembly.md. */
import t from 'tap'
import { assemble } from '../../src/backup/assembly/assembler.ts'
import { CheckedReader } from '../../src/backup/assembly/checked-reader.ts'
import { heldByBackup } from '../../src/backup/assembly/holdings.ts'
import { BackupError } from '../../src/backup/backup-error.ts'
import { listBackups, writeManifest } from '../../src/backup/catalog.ts'
import type { Chunk, Manifest } from '../../src/backup/manifest.ts'
import { chunkName } from '../../src/backup/names.ts'
import { putObject } from '../../src/backup/objects.ts'
import type { Store } from '../../src/backup/stores/store.ts'
import { compactionBatch } from '../../src/record/control-record.ts'
import { stamp } from '../../src/record/record-batch.ts'
import { gapsIn, intercepted, shrinkChunks, World } from './copy/kit.ts'

t.teardown(shrinkChunks())

/** A chunk holds up to ten offsets. */
class Scene extends World {
  async add (count: number, { full = false, text = 'value' } = {}): Promise<Manifest> {
    this.log.append(count, text)
    return (await this.backUp({ full })).manifest
  }

  lose ({ partitions }: Manifest, ...indexes: number[]): void {
    for (const index of indexes) this.store.objects.delete(partitions[0]!.chunks[index]!.name)
  }

  async assemble (backup: Manifest, { isSalvage = false, store = this.store as Store } = {}) {
    const [reader, backups, name] = [
      new CheckedReader(store),
      (await listBackups(store)).reverse(),
      backup.partitions[0]!
    ]
    const sources = { reader, backups, choices: [heldByBackup(backup)], survivors: [], warn: () => {} }
    const [log] = await assemble(isSalvage ? sources : { ...sources, repaired: backup }, [{
      ...name,
      isSnapshot: false
    }])
    const copy = await log!.winner!.build(async ({ start, end }, bytes) =>
      ({
        ...await putObject(store, chunkName(this.clusterId, name, start, end, this.port.random), [bytes]),
        start,
        end
      }) as Chunk
    )
    const manifest: Manifest = { ...backup, id: `${backup.id}r`, origin: 'repair', partitions: [copy] }
    return { manifest, content: await this.restored(manifest), losses: log!.winner!.losses.map(({ text }) => text) }
  }
}

t.test('a copy with other chunks fills a hole if it shares a later batch', async t => {
  const scene = new Scene()
  for (const count of [7, 7, 7]) await scene.add(count)
  const newest = await scene.add(9, { full: true })
  scene.lose(newest, 0, 1)
  const { content, losses } = await scene.assemble(newest)
  t.same([content, losses], [scene.log.content, []])
})

t.test('a newer backup fills the last chunk, whose last batch the manifest identifies', async t => {
  const scene = new Scene()
  const older = await scene.add(5)
  const { content } = scene.log
  await scene.add(20, { full: true })
  scene.lose(older, 0)
  t.same((await scene.assemble(older)).content, content)
})

t.test('the history that a rollback has undone fills nothing, and is named', async t => {
  const scene = new Scene()
  const undone = await scene.add(30)
  scene.log.batches.length = 10
  const newest = await scene.add(20, { full: true, text: 'other' })
  scene.lose(newest, 0, 1)
  const { content, losses } = await scene.assemble(newest)
  t.same(gapsIn(content), [[10, 20]], 'the first chunk has a twin')
  t.match(losses, [`offsets 10 to 19 are damaged; backup ${undone.id} has some of them, but nothing proves`])
})

t.test('an equal chunk without messages replaces its twin, but proves nothing about earlier offsets', async t => {
  const scene = new Scene()
  const entry = compactionBatch({ cleanTo: 3, purgeTo: 0 }).slice()
  stamp(entry, 0, 10, 1)
  scene.log.append(10, 'undone').batches.push(entry)
  await scene.add(0)
  scene.log.batches.length = 0
  scene.log.append(10, 'real').batches.push(entry)
  const newest = await scene.add(0, { full: true })
  for (const index of [0, 1]) {
    scene.lose(newest, index)
    t.same(gapsIn((await scene.assemble(newest)).content), [[0, 10]])
  }
})

t.test('a salvage takes what is left of the newest backup, or else the next one', async t => {
  const scene = new Scene()
  await scene.add(5)
  const { content } = scene.log
  const newest = await scene.add(6, { full: true })
  scene.lose(newest, 1)
  t.same((await scene.assemble(newest, { isSalvage: true })).losses, ['offsets 10 to 10 are damaged'])
  scene.lose(newest, 0)
  t.same((await scene.assemble(newest, { isSalvage: true })).content, content)
  t.same(gapsIn((await scene.assemble(newest)).content), [[0, 11]], 'a repair keeps its bounds')
})

for (const purgeEnd of [0, 25]) {
  t.test(`an uncompacted copy fills a hole only if no later tombstone is purged (${purgeEnd})`, async t => {
    const scene = new Scene()
    await scene.add(30)
    for (const offset of [2, 24]) scene.log.compact(offset, offset + 1)
    scene.log.purgeEnd = purgeEnd
    const newest = await scene.add(1, { full: true })
    scene.lose(newest, 0)
    t.match((await scene.assemble(newest)).losses.join(), purgeEnd === 0 ? /^$/ : /deleted keys could return/)
  })
}

t.test('a copy that is compacted beyond the end fills no hole with its gaps', async t => {
  const scene = new Scene()
  const older = await scene.add(20)
  scene.log.compact(2, 4)
  scene.log.cleanEnd = 25
  await scene.add(10, { full: true })
  scene.lose(older, 0)
  t.match((await scene.assemble(older)).losses, [/offsets 2 to 3 .* compacted differently/])
})

t.test('the gap of a repair without a list of losses fills nothing, and is filled when its file returns', async t => {
  const scene = new Scene()
  const original = await scene.add(30)
  const saved = new Map(scene.store.objects)
  scene.lose(original, 1)
  const { manifest } = await scene.assemble(original)
  await writeManifest(scene.store, manifest)
  t.same((await scene.assemble(original)).losses, ['offsets 10 to 19 are damaged'])
  for (const [name, object] of saved) scene.store.objects.set(name, object)
  t.same((await scene.assemble(manifest)).content, scene.log.content)
})

t.test('an object that the store denies is no loss', async t => {
  const scene = new Scene()
  const [oldest, denied, newest] = await Array.fromAsync([10, 1, 1], count => scene.add(count, { full: true }))
  const store = intercepted(scene.store, async (operation, what) => {
    if (what === `get ${denied!.partitions[0]!.chunks[0]!.name}`) throw new BackupError('denied', 'no right')
    return await operation()
  })
  scene.lose(newest!, 0)
  t.same((await scene.assemble(newest!, { store })).losses, [])
  scene.lose(oldest!, 0)
  await t.rejects(scene.assemble(newest!, { store }), { message: 'no right' })
})
