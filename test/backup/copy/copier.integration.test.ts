import { setImmediate as turn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { checkBatches, checkChunk, type Chunk, trimBatches } from '../../../src/storage/objects/batches.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { TopicDeleted } from '../../../src/backup/source.ts'
import { verifyBackup } from '../../../src/backup/verify.ts'
import { batchBytes, FakeLog, gapsIn, intercepted, metadataBytes, shrinkChunks, World } from './kit.ts'

t.beforeEach(t => t.teardown(shrinkChunks()))

/** Makes a backup that must equal the log, and returns how many bytes it uploaded besides the metadata. */
async function backUp (t: Test, world: World): Promise<number> {
  const { manifest, uploadedBytes } = await world.backUp()
  t.same((await verifyBackup(world.store, manifest)).problems, [])
  t.ok(world.log.content.equals(await world.restored(manifest)), 'the backup equals the log')
  return uploadedBytes - metadataBytes
}

async function withBackup (): Promise<World> {
  const world = new World()
  world.log.append(25)
  await world.backUp()
  return world
}

t.test('batches are checked, and only gaps are shortened', async t => {
  const log = new FakeLog().append(10)
  log.compact(2, 8)
  const { content } = log
  t.match(checkBatches(content, 'x'), { start: 0, end: 10, lastTerm: 1 })
  t.same(gapsIn(trimBatches(content, { start: 1, end: 5 }, 'x')), [[2, 5]])
  t.match(checkBatches(trimBatches(content, { start: 3, end: 5 }, 'x'), 'x'), { start: 3, end: 5 })
  t.match(checkBatches(trimBatches(content, { start: 5, end: 9 }, 'x'), 'x'), { start: 5, end: 9 })
  t.throws(() => checkBatches(content.subarray(0, -1), 'x'), /x has a damaged batch at offset 9/)
  t.throws(() => checkBatches(Buffer.concat(log.batches.toSpliced(1, 1)), 'x'), /at offset 1$/)
  t.throws(() => checkChunk(content, { name: 'x', start: 0, end: 11 } as Chunk), /0 to 10 instead of 0 to 11/)
})

t.test('the log grows, retention deletes batches, or a replica begins earlier: only changes are uploaded', async t => {
  const world = await withBackup()
  t.equal(await backUp(t, world), 0)
  world.log.append(3)
  t.equal(await backUp(t, world), 3 * batchBytes)
  Object.assign(world.log, { firstOffset: 12, state: 'new' })
  t.equal(await backUp(t, world), 3, 'retention changes only the state')
  world.log.firstOffset = 4
  t.equal(await backUp(t, world), 6 * batchBytes, 'another replica begins earlier')
  t.equal((await world.backUp({ full: true })).uploadedBytes, 24 * batchBytes + 3 + metadataBytes)
  t.same(world.names('drafts/'), [])
})

const rewrite = (log: FakeLog, term: number): FakeLog => Object.assign(log, { term, batches: log.batches.slice(0, 3) })

/** Offset 1 stands for a key's value, and offset 27 for its tombstone. */
function purge (log: FakeLog): void {
  log.compact(1, 2)
  log.compact(27, 28)
  log.purgeEnd = 28
}

const changes: Record<string, (log: FakeLog) => void> = {
  'retention has passed the copy': log => Object.assign(log.append(10), { firstOffset: 30 }),
  'the log was rewritten in a new term': log => rewrite(log, 2).append(30),
  'the log has become shorter': log => rewrite(log, 1),
  'a tombstone was purged': log => purge(log.append(10))
}
const changesBetweenRuns: typeof changes = {
  'the log was rewritten in the same term': log => rewrite(log, 1).append(30, 'other'),
  'the log was rewritten up to the same end': log => rewrite(log, 2).append(22),
  'compaction has halved the log': log => log.compact(0, 20)
}

for (const [name, change] of Object.entries({ ...changes, ...changesBetweenRuns })) {
  t.test(`a copy starts afresh if ${name}`, async t => {
    const world = await withBackup()
    change(world.log)
    t.equal(await backUp(t, world), world.log.content.length)
  })
}

for (const [name, change] of Object.entries(changes)) {
  t.test(`a run notices before any of its reads that ${name}`, async t => {
    for (let at = 0; at < 25; at += 2) {
      const world = new World()
      world.log.append(25).beforeRead = offset => {
        if (offset !== at) return
        world.log.beforeRead = undefined
        change(world.log)
      }
      await backUp(t, world)
    }
  })
}

t.test("a gap may grow over the copy's end, and tombstones that the copy has may be purged", async t => {
  const world = await withBackup()
  world.log.append(10).compact(22, 28)
  world.log.purgeEnd = 25
  t.same(gapsIn(await world.restored((await world.backUp()).manifest)), [[25, 28]])
  t.same(await world.problems(), [])
})

t.test('older batches are not put before a copy that lacks their tombstones', async t => {
  const world = new World()
  const { batches } = world.log.append(30)
  purge(Object.assign(world.log, { firstOffset: 10 }))
  await world.backUp()
  Object.assign(world.log, { batches, firstOffset: 0, cleanEnd: 0, purgeEnd: 0 })
  t.equal(await backUp(t, world), 30 * batchBytes)
})

t.test('missing and damaged objects are named, and the next backup replaces them', async t => {
  for (const prefix of ['10-20', 'state']) {
    const world = await withBackup()
    const find = (): string => world.names(`data/first/orders-0/${prefix}`)[0]!
    world.store.objects.delete(find())
    await backUp(t, world)
    world.store.objects.get(find())!.bytes[2]! ^= 1
    t.match(await world.problems(), [/^partition 0 of orders: .* is missing$/, /does not match its SHA-256$/])
    await backUp(t, world)
  }
})

t.test('a damaged batch in the log ends the run without a backup', async t => {
  const world = new World()
  world.log.append(25).batches[13]![80]! ^= 1
  await t.rejects(world.backUp(), { problem: 'damaged', message: /partition 0 of orders .* at offset 13/ })
  t.same(await world.ids(), [])
})

t.test('deleted and excluded topics are left out', async t => {
  const world = new World()
  const deleted = new FakeLog().append(5)
  deleted.beforeRead = () => {
    world.logs.delete('deleted')
    throw new TopicDeleted()
  }
  world.logs.set('deleted', deleted).set('clicks', new FakeLog().append(5))
  const { manifest } = await world.backUp({ excluded: ['clicks'] })
  t.same(manifest.partitions.map(({ topic }) => topic), ['orders'])
  t.same(world.names('data/first/clicks'), [])
})

t.test('reads keep to their rate', async t => {
  const world = new World()
  world.log.append(100)
  const startMs = world.nowMs + 1000
  await world.backUp({ bytesPerSecond: 1000 })
  t.equal(Math.round((world.nowMs - startMs) / 1000), 10)
})

t.test('a run that falls behind the producers warns, and stops chasing them', async t => {
  const world = new World()
  world.log.append(10).beforeRead = () => {
    world.nowMs += 60_000
    world.log.append(4)
  }
  const warnings: string[] = []
  const { manifest } = await world.backUp({ onWarning: text => warnings.push(text) })
  t.match(warnings, [/faster than they are copied/])
  t.ok(manifest.partitions[0]!.end < 100, 'a third pass would have ended beyond offset 150')
  t.same(await world.problems(), [])
})

t.test('reads run ahead of a slow store, within one bound for all partitions', async t => {
  const { chunksMax, chunkBytes, partitionsMax, readBytes } = copyTuning
  for (const count of [1, 40]) {
    const world = new World()
    for (let i = 0; i < count; i++) world.logs.set(`topic${i}`, new FakeLog().append(80))
    const stall = Promise.withResolvers<void>()
    const store = intercepted(world.store, async (operation, what) => {
      if (what.startsWith('put data')) await stall.promise
      return await operation()
    })
    let heldBytes = 0
    const backup = world.backUp({ store, onCopied: bytes => (heldBytes += bytes) })
    await turn()
    t.equal(heldBytes, chunksMax * chunkBytes + Math.min(count, partitionsMax) * readBytes)
    stall.resolve()
    await backup
    t.same(await world.problems(), [])
  }
})
