/** Runs that merge small chunks, and what can happen meanwhile. */
import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { planMerges } from '../../../src/backup/copy/merges.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import type { Manifest } from '../../../src/backup/manifest.ts'
import { objectsOf } from '../../../src/backup/manifest-objects.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { BackupError } from '../../../src/storage/objects/backup-error.ts'
import { sizeOf } from '../../../src/storage/objects/objects.ts'
import { batchBytes, dayMs, intercepted, metadataBytes, shrinkChunks, World } from './kit.ts'

const [KiB, MiB] = [1024, 1024 ** 2]
const rangesOf = ({ partitions: [copy] }: Manifest): string =>
  copy!.chunks.map(({ start, end }) => `${start}-${end}`).join(' ')

t.test('at any rate of messages, the chunks stay few, and no byte is uploaded often', async t => {
  const random = seededRandom(1)
  const cases: ReadonlyArray<[name: string, added: () => number[], uploadsMax: number]> = [
    ['1 KiB', () => [KiB], 5],
    ['20 KiB', () => [20 * KiB], 4],
    ['100 KiB', () => [100 * KiB], 3],
    ['512 KiB', () => [512 * KiB], 2],
    ['7 MiB and a remainder', () => [7 * MiB, KiB], 2],
    ['12 MiB', () => [12 * MiB], 1],
    ['12 MiB and a remainder', () => [12 * MiB, KiB], 2],
    ['a full chunk and a remainder', () => [16 * MiB, KiB], 1],
    ['any size', () => [100 * 2 ** (17 * random.next())], 3]
  ]
  for (const [name, added, uploadsMax] of cases) {
    const log = { chunks: [] as Array<{ bytes: number }> }
    let [mergedBytes, surplusMax] = [0, 0]
    for (let run = 0; run < 1500; run++) {
      for (const group of planMerges([log])[0]?.groups ?? []) {
        assert(sizeOf(group) <= copyTuning.chunkBytes)
        log.chunks.splice(log.chunks.indexOf(group[0]!), group.length, { bytes: sizeOf(group) })
        mergedBytes += sizeOf(group)
      }
      log.chunks.push(...added().map(bytes => ({ bytes })))
      surplusMax = Math.max(surplusMax, log.chunks.length - sizeOf(log.chunks) / (8 * MiB))
    }
    const uploads = 1 + mergedBytes / sizeOf(log.chunks)
    t.ok(surplusMax <= 64, `${name}: ${Math.ceil(surplusMax)} more chunks than one for each 8 MiB`)
    t.ok(uploads <= uploadsMax, `${name}: each byte is uploaded ${uploads.toFixed(2)} times`)
  }
})

t.test('a long chain of an earlier version is merged over many runs, beginning with the longest log', async t => {
  const logs = [2000, 10_000].map(length => ({ chunks: Array.from({ length }, () => ({ bytes: 512 * KiB })) }))
  const planned = planMerges(logs)
  t.ok(planned[0]!.log === logs[1])
  t.equal(sizeOf(planned.flatMap(({ groups }) => groups.flat())), 64 * copyTuning.chunkBytes)
})

t.test('a run that merges', async t => {
  t.beforeEach(t => t.teardown(shrinkChunks()))
  const [before, after] = ['0-10 10-11 11-12 12-13 13-14 14-15 15-16', '0-10 10-15 15-16']

  /** Returns a world whose next run merges five chunks. */
  async function due (): Promise<World> {
    const world = new World()
    for (const count of [10, 1, 1, 1, 1, 1, 1]) {
      world.log.append(count)
      const { manifest } = await world.backUp()
      if (world.log.end === 16) assert.equal(rangesOf(manifest), before)
    }
    return world
  }

  async function backUp (world: World, options: Parameters<World['backUp']>[0] = {}) {
    const requests: string[] = []
    const store = intercepted(world.store, async (operation, what) => {
      requests.push(what)
      return await operation()
    })
    const backup = await world.backUp({ store, ...options })
    const count = (prefix: string): number => requests.filter(what => what.startsWith(prefix)).length
    return {
      ...backup,
      ranges: rangesOf(backup.manifest),
      downloads: count('get data/'),
      listings: count('list data/')
    }
  }

  await t.test('downloads nothing, and leaves the objects of kept backups until they have expired', async t => {
    const world = await due()
    const merging = await backUp(world, { keep: 2 })
    t.match(merging, { ranges: after, downloads: 0, uploadedBytes: 5 * batchBytes + metadataBytes })
    t.same(await world.restored(merging.manifest), world.log.content)
    const chunkCount = (): number => world.names('data/first/orders-0/').filter(name => !name.includes('state')).length
    const counts = []
    for (const keep of [3, 3, 3]) {
      world.nowMs += 2 * dayMs
      await world.backUp({ keep })
      t.same(await world.problems(), [])
      counts.push(chunkCount())
    }
    t.same(counts, [8, 8, 3])
  })

  await t.test('lists the data once, as does a run without new messages that prunes', async t => {
    const world = await due()
    t.equal((await backUp(world, { keep: 1 })).listings, 1)
    world.nowMs += 2 * dayMs
    const count = world.names('data/').length
    t.equal((await backUp(world, { keep: 1 })).listings, 1)
    t.ok(world.names('data/').length < count)
  })

  await t.test('is killed at any request to the store', async t => {
    for (let at = 0, isDone = false; !isDone; at++) {
      const world = await due()
      let count = 0
      const store = intercepted(
        world.store,
        async operation => await (count++ < at ? operation() : new Promise<never>(() => {}))
      )
      world.backUp({ store, keep: 1 }).catch(t.threw)
      await turn()
      isDone = count <= at
      world.nowMs += 2 * dayMs
      const { manifest, ranges } = await backUp(world, { keep: 1 })
      assert.deepEqual([ranges, await world.restored(manifest)], [after, world.log.content])
      assert.deepEqual(await world.problems(), [])
    }
    t.pass('the next run always ends with the merged chunk')
  })

  await t.test('stands still at any request, while another run prunes everything else', async t => {
    for (let at = 0, isDone = false; !isDone; at++) {
      const world = await due()
      world.nowMs += 2 * dayMs
      let count = 0
      const store = intercepted(world.store, async operation => {
        if (count++ === at) await world.backUp({ keep: 1, full: true })
        return await operation()
      })
      await world.backUp({ store })
      isDone = count <= at
      assert.deepEqual(await world.problems(), [])
    }
    t.pass('all backups are whole')
  })

  await t.test('finds that the log has purged a tombstone, and takes the chunks from the store', async t => {
    const world = await due()
    const { content } = world.log
    world.log.compact(12, 14)
    world.log.purgeEnd = 14
    const { manifest, ranges, downloads } = await backUp(world)
    t.same([ranges, downloads], [after, 3])
    t.same(await world.restored(manifest), content)
  })

  await t.test('finds a damaged batch in the log', async t => {
    const world = await due()
    const { content } = world.log
    world.log.batches[12]![80]! ^= 1
    t.same(await world.restored((await backUp(world)).manifest), content)
  })

  await t.test('cannot read the log, and takes the chunks from the store', async t => {
    const world = await due()
    const read = world.log.read.bind(world.log)
    world.log.read = async (...args) => {
      if (args[0] < 15) throw new BackupError('unreachable', 'the segment is missing')
      return await read(...args)
    }
    t.match(await backUp(world), { ranges: after, downloads: 5 })
  })

  for (const isCompacted of [false, true]) {
    await t.test(`finds a damaged chunk, whose batches the log ${isCompacted ? 'has compacted' : 'has'}`, async t => {
      const world = await due()
      world.store.objects.get(world.names('data/first/orders-0/12-13')[0]!)!.bytes[2]! ^= 1
      if (isCompacted) world.log.compact(12, 13)
      const { manifest, ranges } = await backUp(world)
      t.equal(ranges, isCompacted ? '0-10 10-16' : after)
      t.same(await world.restored(manifest), world.log.content)
    })
  }

  await t.test('leaves out the chunks that retention has deleted, or deletes meanwhile', async t => {
    const world = await due()
    for (let count = 0; count < 2; count++) {
      world.log.append(1)
      await world.backUp({ source: Object.assign(Object.create(world), { kafka: { isFinal: true } }) })
    }
    world.log.firstOffset = 11
    world.log.beforeRead = () => {
      world.log.firstOffset = 13
    }
    const { manifest, ranges } = await backUp(world)
    t.equal(ranges, '11-17 17-18')
    t.same(await world.restored(manifest), world.log.content)
  })

  await t.test('follows a rollback of the cluster', async t => {
    const world = await due()
    world.log.batches.length = 12
    world.log.append(4, 'other')
    t.same(await world.restored((await backUp(world)).manifest), world.log.content)
  })

  await t.test('loses a reused object just before it ends, and copies that log again', async t => {
    const world = await due()
    const store = intercepted(world.store, async (operation, what) => {
      if (what.startsWith('put data/first/metadata')) world.store.objects.delete(lost)
      return await operation()
    })
    const lost = world.names('data/first/orders-0/0-10')[0]!
    const { manifest } = await world.backUp({ store })
    t.notOk(objectsOf(manifest).some(({ name }) => name === lost))
    t.same(await world.restored(manifest), world.log.content)
  })
})

t.test('a log that grows slowly during a run gets one chunk', async t => {
  const world = new World()
  world.log.append(10)
  await world.backUp()
  world.log.append(10).beforeRead = () => {
    world.log.append(1).beforeRead = undefined
  }
  t.equal((await world.backUp()).manifest.partitions[0]!.chunks.length, 2)
})
