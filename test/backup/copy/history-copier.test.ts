/** How a backup copies the extents of an archive, and what it does about a lost chunk. */
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { archivedBatches } from '../../../src/backup/cluster/archived-batches.ts'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { archivedChunks } from '../../../src/backup/manifest.ts'
import { objectName, partitionFolder } from '../../../src/protocol/domain/archive.ts'
import { putDocument, putObject, sha256Of } from '../../../src/storage/objects/objects.ts'
import { MemoryStore } from '../memory-store.ts'
import { FakeLog, intercepted, World } from './kit.ts'

const folder = `first/${partitionFolder('orders', 1, 0)}`
const extentBatches = 3
const firstChunk = folder + objectName(0, extentBatches, 'a', 'log')

/** Moves all batches of a log into a new archive. */
async function archiveAll (log: FakeLog): Promise<MemoryStore> {
  const [archive, extents] = [new MemoryStore(), [] as object[]]
  for (let start = 0, end = extentBatches; start < log.end; start = end, end += extentBatches) {
    const name = objectName(start, end, 'a', 'log')
    const chunk = { ...await putObject(archive, folder + name, log.batches.slice(start, end)), name, start, end }
    const extent = { start, end, index: objectName(start, end, 'a', 'json') }
    await putDocument(archive, folder + extent.index, { row: extent, chunks: [chunk] })
    extents.push(extent)
  }
  const history = { generation: 1, start: 0, end: log.end, rows: extents, currentStart: async () => 0 }
  Object.assign(log, { firstOffset: log.end, history: async () => history })
  return archive
}

t.test('small extents are copied together, up to a bound', async t => {
  const [world, rounds] = [new World(), 5]
  let roundTrips = 0
  const archive = intercepted(
    await archiveAll(world.log.append(rounds * copyTuning.extentsMax * extentBatches)),
    async get => {
      roundTrips = await turn(roundTrips + 1)
      return await get()
    }
  )
  await world.backUp({ archiveOf: async () => archive })
  t.equal(roundTrips, 2 * rounds, 'each round reads indexes and then chunks')
})

t.test('the archive loses a chunk that the previous backup has in its log, and one run fails in between', async t => {
  const [world, warnings] = [new World(), [] as string[]]
  world.log.append(2 * extentBatches)
  await world.backUp()
  const archive = await archiveAll(world.log)
  await archive.remove(firstChunk)
  await t.rejects(world.backUp(), /no archive.store/)
  const { manifest } = await world.backUp({ archiveOf: async () => archive, onWarning: text => warnings.push(text) })
  const stored = await world.store.get(archivedChunks(manifest.partitions[0]!)[0]!.name)
  t.equal(sha256Of([stored!]), sha256Of(world.log.batches.slice(0, extentBatches)))
  t.match(warnings, [/is missing, so its messages are taken from the previous backup/])
})

t.test('the previous backup has other messages at the offsets of a lost chunk', async t => {
  const world = new World()
  world.log.append(extentBatches, 'undone')
  await world.backUp()
  world.log.batches = []
  const archive = await archiveAll(world.log.append(extentBatches, 'real'))
  await archive.remove(firstChunk)
  await t.rejects(world.backUp({ archiveOf: async () => archive }), { message: `${firstChunk} is missing` })
})

t.test("an archive's gap never stands in for a damaged batch", async t => {
  const log = new FakeLog().append(extentBatches)
  log.compact(1, 2)
  const archive = await archiveAll(log)
  const from = (start: number) =>
    archivedBatches(archive, folder, objectName(0, extentBatches, 'a', 'json'), { start, end: extentBatches })
  t.same(await from(0), Buffer.from(log.batches[0]!))
  t.equal(await from(1), undefined)
})
