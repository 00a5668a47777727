/** The sequences of events in which a repair could store wrong messages, or miss a copy that exists. */
import t, { type Test } from 'tap'
import { archiveLimits } from '../../../src/storage/tiering/archive-io.ts'
import { protectForgotten } from '../../../src/storage/tiering/forgotten-history.ts'
import { Markers } from '../../../src/storage/tiering/markers.ts'
import { check } from '../../../src/storage/tiering/repair.ts'
import type { ArchiveRequests } from '../../../src/storage/tiering/requests.ts'
import { upload } from '../../../src/storage/tiering/upload.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { replaceWhole } from '../../../src/storage/disk/checked-file.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import type { ArchiveExtent } from '../../../src/protocol/domain/archive.ts'
import type { AbortedRange } from '../../../src/storage/log/aborted-range.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { gapBatch } from '../../../src/protocol/record/gap-batch.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { getIndex } from '../../../src/storage/objects/archive-index.ts'
import { ObjectArchived } from '../../../src/storage/objects/backup-error.ts'
import { putDocument } from '../../../src/storage/objects/objects.ts'
import { MemoryStore } from '../../backup/memory-store.ts'
import { override } from '../../support/override.ts'

const folder = 'aa-1/0/'
const producerId = 7

/** `-` is hidden, `t` is part of a transaction, `A` aborts that and `C` commits it. Other letters are messages. */
function batchOf (letter: string, offset: number): Uint8Array {
  if (letter === '-') return gapBatch({ offset, endOffset: offset + 1, term: 1, forgottenMax: 3 })
  const transaction = { attributes: 0x10, producerId, producerEpoch: 0, baseSequence: offset }
  const batch = 'AC'.includes(letter)
    ? markerBatch({ producerId, epoch: 0, number: 1, isCommit: letter === 'C', coordinatorTerm: 1 }, 1)
    : buildBatch({ records: [{ value: letter.repeat(430) }], timestamp: offset, ...letter === 't' && transaction })
  stamp(batch, 0, offset, 1)
  return batch
}

/** The log has one batch for each letter, and two messages fill a chunk. */
function open (t: Test, log: string, aborted: readonly AbortedRange[] = []) {
  override(t, archiveLimits, { chunkBytes: 1000 })
  const [store, disk] = [new MemoryStore(() => 0), new MemoryDisk(systemClock)]
  const markers = new Markers(store, false, async () => {})
  const checkLatest = markers.checkLatest.bind(markers, {
    self: 1,
    brokers: [],
    mayHaveHistory: true
  })
  const io = { store, disk, random: seededRandom(1), clock: systemClock, checkLatest }
  const directory = '/log'
  const write = async (base: number, end: number, letters = log) => {
    const bytes = Buffer.concat([...letters].map(batchOf).slice(base, end))
    await disk.makeFolder(directory)
    await replaceWhole(disk, segmentPath(directory, base, 'log'), [bytes])
    return { base: base as Offset, end: end as Offset, size: bytes.length, aborted }
  }
  const chunksOf = async (extent: ArchiveExtent) => (await getIndex(store, folder, extent.index)).chunks
  return {
    store,
    chunksOf,
    lose: (...names: string[]) => names.forEach(name => store.objects.delete(folder + name)),
    flip: (name: string) => (store.objects.get(folder + name)!.bytes[100]! ^= 1),
    contents: () => new Map([...store.objects].map(([name, { bytes }]) => [name, Buffer.from(bytes).toString('hex')])),
    upload: async (start: number, end: number, extended?: ArchiveExtent, letters = log) => {
      const segments = [await write(start, end, letters)]
      const request = { folder, directory, segments, start: start as Offset, extended, spanMs: Infinity, wallMs: 99 }
      const extent = (await upload(io, request)).row!
      return { row: extent, names: (await chunksOf(extent)).map(({ name }) => name) }
    },
    /** Returns whether a first upload from `start` on suspends removal. */
    isForgotten: async (start: number) => {
      const segments = [await write(start, log.length)]
      const request = { folder, directory, segments, start: start as Offset, extended: undefined, spanMs: 0, wallMs: 0 }
      return await protectForgotten(io, request)
    },
    /** Checks the extents on a replica whose segments begin at `bases`, and returns the losses that remain. */
    check: async (allExtents: ArchiveExtent[], bases: number[], more: Partial<ArchiveRequests['check']> = {}) => {
      const segments = await Promise.all(bases.map((base, at) => write(base, bases[at + 1] ?? log.length)))
      const range = { start: 0, end: Infinity, localStart: bases[0] ?? log.length }
      const request = {
        folder,
        rows: allExtents.toReversed(),
        allExtents,
        doubted: [],
        directory,
        segments
      }
      return (await check(io, { ...request, ...range, depth: 'names', ...more })).losses.flat()
    }
  }
}

t.test('all chunks are lost, and a follower with other segments stores the same bytes', async t => {
  const { upload, lose, check, contents } = open(t, '-mm--mm-mmm')
  const { row: extent, names } = await upload(0, 10)
  const before = contents()
  lose(...names)
  t.same(await check([extent], [0, 2, 4, 9]), [])
  t.same(contents(), before)
})

t.test('an old copy of the store lacks messages that have left the disk, and gets no later ones', async t => {
  const { upload, lose, check, contents } = open(t, 'mmmmmm')
  const uploads = [await upload(0, 2), await upload(2, 4), await upload(4, 6)]
  const extents = uploads.map(({ row: extent }) => extent)
  lose(...uploads.slice(1).flatMap(({ row: extent, names }) => [extent.index, ...names]))
  const before = contents()
  t.match(await check(extents, [4]), [{ start: 4, message: /may be an old copy/ }, { start: 2, isHole: true }])
  t.same(contents(), before)
  t.same(await check(extents, [2]), [], 'a replica with all that it lacks brings it up to date')
})

t.test('a chunk is cut short, another is overwritten, and a third changes silently', async t => {
  const { upload, store, flip, check, contents } = open(t, 'mmmmmm')
  const { row: extent, names } = await upload(0, 6)
  const before = contents()
  await store.put(folder + names[0], [Buffer.from('short')])
  flip(names[1]!)
  store.objects.get(folder + names[1])!.modifiedMs++
  await check([extent], [0])
  t.same(contents(), before)
  flip(names[2]!)
  await check([extent], [0], { depth: 'bytes' })
  t.same(contents(), before)
})

t.test('a replica has only half of a lost chunk, and stores that once the other half is deleted', async t => {
  const { upload, lose, check, chunksOf } = open(t, 'mmmm')
  const { row: extent, names } = await upload(0, 4)
  lose(names[0]!)
  t.match(await check([extent], [1]), [{ name: names[0], start: 0, end: 1 }])
  t.same(await check([extent], [1], { start: 1 }), [])
  t.match(await chunksOf(extent), [{ start: 1, end: 2 }, { name: names[1] }])
})

t.test('a whole extent is lost after a deletion, and no deleted message returns to the store', async t => {
  const { upload, store, check, chunksOf } = open(t, 'dddmm-mm')
  const { row: extent } = await upload(0, 8)
  store.objects.clear()
  t.same(await check([extent], [0], { start: 3 }), [])
  t.match(await chunksOf(extent), [{ start: 3, end: 5 }, { start: 5, end: 8 }])
  t.notOk(store.objects.values().some(({ bytes }) => Buffer.from(bytes).includes('d'.repeat(99))))
})

for (const [part, deleted] of [['0', 'some offsets'], ['all', 'its topic']]) {
  t.test(`a follower has missed the deletion of ${deleted}, and uploads nothing`, async t => {
    const { upload, store, check } = open(t, 'mmmm')
    const { row: extent } = await upload(0, 4)
    store.objects.clear()
    await putDocument(store, `notes/aa-1/${part}/000000000001-a.note`, { deletions: [{ reason: 'request', end: 4 }] })
    t.match(await check([extent], [0]), [{ isDeleted: true }])
    t.equal(store.objects.size, 1)
  })
}

t.test('an extended extent loses all indexes, beside the leftovers of interrupted uploads', async t => {
  const { upload, lose, check, chunksOf } = open(t, 'mmmmmmmmmm')
  const [short, first] = [await upload(0, 3), await upload(0, 5)]
  const [long, { row: extent }] = [await upload(5, 10), await upload(5, 8, first.row)]
  const before = await chunksOf(extent)
  lose(short.row.index, first.row.index, long.row.index, extent.index, short.names[0]!)
  t.same(await check([extent], []), [])
  t.same(await chunksOf(extent), before)
})

t.test('a leftover has the offsets and the size of a lost chunk, and does not hide the loss', async t => {
  const { upload, lose, check } = open(t, 'mm')
  await upload(0, 2)
  const { row: extent, names } = await upload(0, 2)
  lose(names[0]!)
  t.match(await check([extent], []), [{ name: names[0] }])
})

t.test('a data folder was put back, and no rebuilt index names the undone messages', async t => {
  const { upload, lose, check } = open(t, 'mmmm')
  await upload(0, 2, undefined, 'uu')
  const { row: extent } = await upload(2, 4, (await upload(0, 2)).row)
  lose(extent.index)
  t.match(await check([extent], []), [{ message: /has other messages than/, isHole: false }])
})

t.test('an index is lost and a chunk damaged, so only a replica with those messages rebuilds it', async t => {
  const { upload, lose, flip, check, contents } = open(t, 'mmmmmm')
  const { row: extent, names } = await upload(0, 6)
  const before = contents()
  lose(extent.index)
  flip(names[1]!)
  t.match(await check([extent], [5]), [{ name: extent.index, start: 2, end: 4, isHole: true }])
  t.same(await check([extent], [1]), [])
  t.same(contents(), before)
})

for (const [place, bases] of [['a later extent', []], ['the local log', [7]]] as const) {
  t.test(`an index is lost, and ${place} aborts a transaction that follows a committed one`, async t => {
    const { upload, lose, check, chunksOf } = open(t, 'ttCttmmmmAmtCm', [{ producerId, first: 3, marker: 9 }])
    const extents = [(await upload(0, 7)).row, (await upload(7, 14)).row]
    const before = await chunksOf(extents[0]!)
    t.same(before.map(({ aborting }) => aborting), [[], [producerId], [producerId]])
    lose(...extents.map(({ index }) => index))
    t.same(await check(extents, [...bases]), [])
    t.same(await chunksOf(extents[0]!), before)
  })
}

t.test('an index and the chunk with an abort are lost, and the next commit does not count for it', async t => {
  const { upload, lose, check } = open(t, 'ttAmmtCm', [{ producerId, first: 0, marker: 2 }])
  const [first, second] = [await upload(0, 2), await upload(2, 8)]
  lose(first.row.index, second.names[0]!)
  t.match(await check([first.row, second.row], []), [{ name: second.names[0] }, { name: first.row.index }])
})

/** Lists all objects with a cold storage class, and refuses to return those that are in the returned set. */
function moveToGlacier (store: MemoryStore, names: readonly string[]): Set<string> {
  const [frozen, get, list] = [new Set(names), store.get.bind(store), store.list.bind(store)]
  store.get = async name => {
    if (frozen.has(name.slice(folder.length))) throw new ObjectArchived(`${name} is archived`)
    return await get(name)
  }
  store.list = async function* (folder) {
    for await (const object of list(folder)) yield { ...object, isArchived: true }
  }
  return frozen
}

t.test('objects in a cold storage class count as lost only until they are restored', async t => {
  const { upload, check, store } = open(t, 'mmmm')
  const { row: extent, names } = await upload(0, 4)
  const frozen = moveToGlacier(store, [extent.index, names[1]!])
  t.match(await check([extent], []), [{ name: extent.index, message: /must be restored/ }])
  frozen.delete(extent.index)
  t.match(await check([extent], []), [{ name: names[1], message: /must be restored/ }])
  frozen.clear()
  t.same(await check([extent], []), [])
})

t.test('a lost index is rebuilt from chunks in a cold storage class, once they are restored', async t => {
  const { upload, check, store, lose, contents } = open(t, 'mmmm')
  const { row: extent, names } = await upload(0, 4)
  const [before, frozen] = [contents(), moveToGlacier(store, [names[1]!])]
  lose(extent.index)
  t.match(await check([extent], []), [{ start: 2, end: 4, isHole: true }])
  frozen.clear()
  t.same(await check([extent], []), [])
  t.same(contents(), before)
})

t.test("a first upload meets the leftovers of an interrupted one, which are the log's own", async t => {
  const { upload, flip, isForgotten } = open(t, '-mm-mmm')
  t.notOk(await isForgotten(0), 'an empty folder')
  const { names } = await upload(0, 6)
  t.notOk(await isForgotten(0))
  t.notOk(await isForgotten(2), 'retention has moved the start into a chunk')
  flip(names[0]!)
  t.notOk(await isForgotten(1), 'a leftover is damaged')
})

t.test("a first upload meets another log's messages of the same offsets and sizes", async t => {
  const { upload, store, isForgotten } = open(t, 'mmmmmm')
  await upload(0, 4, undefined, 'uuuu')
  t.ok(await isForgotten(0))
  t.ok(store.objects.has(`notes/${folder}foreign-4.mark`))
})

t.test('the store changes what a repair writes', async t => {
  const { upload, lose, check, store } = open(t, 'mm')
  const { row: extent, names } = await upload(0, 2)
  lose(names[0]!)
  store.put = name => MemoryStore.prototype.put.call(store, name, [])
  await t.rejects(check([extent], [0]), { name: 'ArchiveError', message: /the store has changed it/ })
})

t.test('the daily check of intact history reads no object', async t => {
  const { upload, check, store } = open(t, 'mmmmmm')
  const extents = [(await upload(2, 4, (await upload(0, 2)).row)).row, (await upload(4, 6)).row]
  const reads = t.capture(store, 'get')
  t.same(await check(extents, []), [])
  t.same(reads(), [])
})
