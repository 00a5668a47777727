/** Which copies may fill the holes of a log. See docs/internals/backup.md. */
import t from 'tap'
import { assemble, mixedHistories } from '../../src/backup/assembly/assembler.ts'
import { CheckedReader } from '../../src/backup/assembly/checked-reader.ts'
import { heldByBackup, keyOf, metadataName } from '../../src/backup/assembly/holdings.ts'
import { LogAssembly } from '../../src/backup/assembly/log-assembly.ts'
import { BackupError, ObjectArchived } from '../../src/storage/objects/backup-error.ts'
import { listBackups, writeManifest } from '../../src/backup/catalog.ts'
import type { Manifest } from '../../src/backup/manifest.ts'
import type { Chunk } from '../../src/storage/objects/batches.ts'
import { chunkName } from '../../src/backup/names.ts'
import { putObject } from '../../src/storage/objects/objects.ts'
import type { Store } from '../../src/storage/objects/store.ts'
import { compactionBatch } from '../../src/protocol/record/control-record.ts'
import { stamp } from '../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { batchBytes, FakeLog, gapsIn, intercepted, shrinkChunks, World } from './copy/kit.ts'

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

  /** Replaces the file of the first chunk. */
  change ({ partitions }: Manifest, bytes: Uint8Array): void {
    this.store.objects.set(partitions[0]!.chunks[0]!.name, { bytes, modifiedMs: this.nowMs })
  }

  readonly warnings: string[] = []

  async sourcesOf (backup: Manifest, store: Store = this.store) {
    const [reader, backups] = [new CheckedReader(store), (await listBackups(store)).reverse()]
    return {
      reader,
      backups,
      choices: [heldByBackup(backup)],
      survivors: [],
      warn: (text: string) => this.warnings.push(text)
    }
  }

  /** Returns the sources for a salvage whose survivor has the present log, without some of its chunks. */
  async withSurvivor (backup: Manifest, ...lost: number[]) {
    const sources = await this.sourcesOf(backup)
    const upload = await this.add(0, { full: true })
    this.lose(upload, ...lost)
    const [copy, source] = [upload.partitions[0]!, { kind: 'survivor', name: 'one', createdMs: 0 } as const]
    const survivors = [new Map([[keyOf(copy), { source, copy, losses: [] }]])]
    return { ...sources, survivors, choices: [...survivors, ...sources.choices] }
  }

  async assemble (backup: Manifest, { isSalvage = false, store = this.store as Store } = {}) {
    const [sources, name] = [await this.sourcesOf(backup, store), backup.partitions[0]!]
    const [log] = await assemble(isSalvage ? sources : { ...sources, repaired: backup }, [{
      ...name,
      isSnapshot: false
    }])
    const copy = await log!.winner!.build(async ({ start, end }, bytes) =>
      ({
        ...await putObject(store, chunkName(this.clusterId, name, start, end, this.io.random), [bytes]),
        start,
        end
      }) as Chunk
    )
    const manifest: Manifest = { ...backup, id: `${backup.id}r`, origin: 'repair', partitions: [copy] }
    return { manifest, content: await this.restored(manifest), losses: log!.winner!.losses.map(({ text }) => text) }
  }
}

function flipped (bytes: Uint8Array, ...positions: number[]): Uint8Array {
  return Uint8Array.from(bytes, (byte, position) => positions.includes(position) ? byte ^ 1 : byte)
}

t.test('batches that give the hash of a lost chunk replace it', async t => {
  const scene = new Scene()
  for (const count of [4, 4, 4]) await scene.add(count)
  const newest = await scene.add(9, { full: true })
  scene.lose(newest, 0, 1)
  const { content, losses } = await scene.assemble(newest)
  t.same(gapsIn(content), [[10, 20]])
  t.match(losses, [/nothing proves .* replay that backup/])
})

t.test('the rest of a damaged chunk proves an older backup', async t => {
  for (const [damaged, gaps] of [[[4], []], [[0, 7], [[7, 8]]]] as const) {
    const scene = new Scene()
    await scene.add(5)
    const newest = await scene.add(5, { full: true })
    scene.change(newest, flipped(scene.log.content, ...damaged.map(index => index * batchBytes + 80)))
    t.same(gapsIn((await scene.assemble(newest)).content), gaps)
  }
})

t.test('a changed term is corrected, and a changed offset or other byte costs only its batch', async t => {
  const scene = new Scene()
  scene.log.append(2).term = 3
  const backup = await scene.add(2)
  const wrong: number[] = []
  for (const position of scene.log.content.keys()) {
    scene.change(backup, flipped(scene.log.content, position))
    const [offset, isTerm] = [Math.floor(position / batchBytes), position % batchBytes >> 2 === 3]
    const expected = Object.assign(new FakeLog(), { batches: scene.log.batches, term: offset === 0 ? 1 : 3 })
    if (!isTerm) expected.compact(offset, offset + 1)
    if (!(await scene.assemble(backup)).content.equals(expected.content)) wrong.push(position)
  }
  t.same(wrong, [])
})

t.test('a chunk that is cut, even between batches, keeps them, but another in its place gives none', async t => {
  const scene = new Scene()
  scene.logs.set('other', new FakeLog().append(5, 'other'))
  const backup = await scene.add(8)
  const gapsWith = async (...parts: Uint8Array[]): Promise<number[][]> => {
    scene.change(backup, Buffer.concat(parts))
    return gapsIn((await scene.assemble(backup)).content)
  }
  const [{ content }, other] = [scene.log, (count: number) => new FakeLog().append(count, 'other').content]
  t.same(await gapsWith(content, Buffer.from('\n')), [])
  t.same(await gapsWith(content.subarray(0, -1)), [[7, 8]])
  t.same(await gapsWith(content.subarray(0, 280), content.subarray(281)), [[2, 3]])
  for (const count of [1, 5, 7]) t.same(await gapsWith(content.subarray(0, count * batchBytes)), [[count, 8]])
  for (const count of [0, 5, 8, 9]) t.same(await gapsWith(other(count)), [[0, 8]])
  for (const count of [8, 9]) t.same(await gapsWith(flipped(other(count), 280)), [[0, 8]])
})

t.test('a salvage prefers an older backup to the smaller remains of a chunk', async t => {
  const scene = new Scene()
  await scene.add(5)
  const { content } = scene.log
  const newest = await scene.add(3, { full: true })
  scene.change(newest, content.subarray(0, 150))
  t.same((await scene.assemble(newest, { isSalvage: true })).content, content)
})

for (
  const [text, term, isMixed] of [['value', 2, false], ['stray', 1, false], ['new', 2, true], ['new', 3, true]] as const
) {
  t.test(`a log from a backup is named only if a survivor contradicts it (${text} in term ${term})`, async t => {
    const scene = new Scene()
    scene.logs.set('lacking', new FakeLog().append(3))
    scene.log.append(3).term = 2
    const backup = await scene.add(3)
    Object.assign(scene.log, { batches: scene.log.batches.slice(0, 3), term }).append(5, text)
    const sources = await scene.withSurvivor(backup)
    const logs = await assemble(sources, backup.partitions.map(name => ({ ...name, isSnapshot: false })))
    t.same((await mixedHistories(sources, logs)).map(({ topic }) => topic), isMixed ? ['lacking'] : [])
  })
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

t.test('a copy that is compacted beyond the end fills a hole only with its untouched batches', async t => {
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

t.test('an archived manifest gives way to its spare, or is named and passed over', async t => {
  const scene = new Scene()
  const [older, newest] = [await scene.add(10), await scene.add(1, { full: true })]
  scene.lose(newest, 0)
  for (const [archived, count] of [[`backups/first/${older.id}`, 0], [older.id, 1]] as const) {
    const store = intercepted(scene.store, async (operation, what) => {
      if (what.includes(archived)) throw new ObjectArchived('it is archived')
      return await operation()
    })
    t.same([(await scene.assemble(newest, { store })).losses.length, scene.warnings.length], [count, count])
  }
})

t.test("a survivor's later messages win over a backup that has more, which is named", async t => {
  const scene = new Scene()
  const backup = await scene.add(15)
  scene.log.append(7)
  const [log] = await assemble(await scene.withSurvivor(backup, 1), [{ ...backup.partitions[0]!, isSnapshot: false }])
  t.equal(log!.winner!.chosen.copy.end, 22)
  t.match(log!.winner!.losses, [{ text: `offsets 10 to 19 are damaged; backup ${backup.id} has some` }])
})

t.test('a message of a lower term that was written after the backup reveals a rollback', async t => {
  const scene = new Scene()
  scene.log.append(3).term = 2
  const backup = await scene.add(1)
  stamp(scene.log.batches[3] = buildBatch({ records: [{ value: 'new' }], timestamp: scene.nowMs + 1 }), 0, 3, 1)
  scene.log.term = 1
  const sources = await scene.withSurvivor(backup)
  const logs = await assemble(sources, [{ ...backup.partitions[0]!, isSnapshot: false }])
  t.match(await mixedHistories(sources, logs), [{ topic: 'orders' }])
})

for (const count of [0, 5]) {
  t.test(`an undone backup supplies no coordinator, and its metadata is listed (${count} new messages)`, async t => {
    const [scene, groups] = [new Scene(), new FakeLog()]
    scene.logs.set('groups', groups)
    const common = await scene.add(3)
    groups.state = 'undone'
    const undone = await scene.add(3)
    scene.log.batches.length = 3
    groups.state = 'lost'
    const newest = await scene.add(count, { full: true, text: 'other' })
    const repaired = { ...newest, metadata: { ...newest.metadata, sha256: 'other' } }
    await scene.store.remove(repaired.partitions[1]!.state.name)
    const sources = { ...await scene.sourcesOf(repaired), repaired }
    const logs = await assemble(
      sources,
      [repaired.partitions[1]!, metadataName].map(name => ({ ...name, isSnapshot: true }))
    )
    t.same(logs.map(({ winner }) => winner!.chosen.source.name), [common.id, undone.id])
    t.match(scene.warnings, [`backup ${undone.id} are not used`])
    t.same((await mixedHistories(sources, logs)).map(({ topic }) => topic), [metadataName.topic])
  })
}

for (
  const [name, kind, kept, term, holes] of [
    ['a backup that shares an earlier message of the term fills the hole', 'backup', 15, 1, [[15, 20]]],
    ['a backup that shares no message of the term fills nothing', 'backup', 15, 2, [[10, 20]]],
    ['a survivor with the listed term fills the hole', 'survivor', 15, 2, [[15, 20]]],
    ['a survivor fills nothing with entries that a later leader has replaced', 'survivor', 12, 2, [[12, 20]]],
    ['a survivor with another history fills nothing', 'survivor', 0, 1, [[10, 20]]]
  ] as const
) {
  t.test(name, async t => {
    const scene = new Scene()
    scene.log.append(10).term = term
    const [other] = heldByBackup(await scene.add(5)).values().drop(1)
    scene.log.batches.length = kept
    if (kept === 0) scene.log.append(15, 'other')
    const lostTerms = [{ term, start: term === 1 ? 0 : 10, end: scene.log.batches.length }]
    scene.log.term = 3
    const upload = await scene.add(10, { full: true })
    scene.lose(upload, 1)
    const source = { kind: 'survivor', name: 'one', createdMs: 0 } as const
    const log = await LogAssembly.open(new CheckedReader(scene.store), {
      source,
      copy: upload.partitions[0]!,
      losses: [],
      lostTerms
    })
    await log.fillFrom({ ...other!, source: { ...source, kind } })
    t.same(log.holes.map(({ start, end }) => [start, end]), holes)
  })
}
