/** Uploads whose chunks overlap, on a store that ends their writes in reverse order. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { archiveLimits } from '../../../src/storage/tiering/archive-io.ts'
import { UploadWindow, windowLimits } from '../../../src/storage/tiering/upload-window.ts'
import { upload } from '../../../src/storage/tiering/upload.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { endInName } from '../../../src/protocol/domain/archive.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import type { LeaderEpoch } from '../../../src/storage/log/leader-epochs.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { getIndex } from '../../../src/storage/objects/archive-index.ts'
import { BackupError } from '../../../src/storage/objects/backup-error.ts'
import { MemoryStore } from '../../backup/memory-store.ts'
import { override } from '../../support/override.ts'

const count = 3 * windowLimits.chunks
const start = 0 as Offset

/** Writes a segment of `count` messages, each of which fills a chunk. */
async function open (t: Test, damaged = -1, terms: LeaderEpoch[] = []) {
  const batches = Array.from({ length: count }, (_, offset) => {
    const batch = Buffer.from(buildBatch({ records: [{ value: 'x'.repeat(100) }], timestamp: 1000 + offset }))
    stamp(batch, 0, offset, 0)
    return offset === damaged ? batch.fill(0, 100) : batch
  })
  const chunkBytes = batches[0]!.length
  override(t, archiveLimits, { chunkBytes })
  const disk = new MemoryDisk(systemClock)
  await disk.makeFolder('/log')
  const file = await disk.open(segmentPath('/log', start, 'log'), 'write')
  file.writeNow(batches, 0)
  await file.close()

  const store = new MemoryStore()
  const link = { nowMs: 0, roundMs: 0, isMemoryShort: false, refuses: (_offset: number): boolean => false }
  const held: Array<() => void> = []
  store.put = async (name, parts) => {
    if (name.endsWith('.log')) {
      await new Promise<void>(resolve => held.unshift(resolve))
      if (link.refuses(endInName(name) - 1)) throw new BackupError('unreachable', 'refused')
    }
    await MemoryStore.prototype.put.call(store, name, parts)
  }
  const clock = { ...systemClock, monotonicMs: () => link.nowMs }
  const io = {
    store,
    disk,
    clock,
    random: seededRandom(1),
    window: new UploadWindow(clock, () => link.isMemoryShort)
  }
  const segments = [{ base: start, end: count as Offset, size: count * chunkBytes, aborted: [] }]
  const request = {
    folder: '',
    directory: '/log',
    segments,
    terms,
    start,
    extended: undefined,
    spanMs: Infinity,
    wallMs: 5000
  }
  /** Returns the first upload's end, and the number of chunks that were in flight in each round. */
  const run = async (uploads = 1) => {
    const results = Promise.all(Array.from({ length: uploads }, () => upload(io, request)))
    const rounds: number[] = []
    while (await Promise.race([results, nextTurn()]) === undefined) {
      if (held.length === 0) continue
      rounds.push(held.length)
      link.nowMs += link.roundMs
      for (const resume of held.splice(0)) resume()
    }
    return { end: (await results)[0]!.row!.end, rounds }
  }
  const chunkCount = (): number => [...store.objects.keys()].filter(name => name.endsWith('.log')).length
  return { store, disk, link, run, chunkBytes, chunkCount }
}

t.test('one upload fills the window, and three together do not exceed it', async t => {
  const { run } = await open(t)
  t.same((await run()).rounds, Array(count / windowLimits.chunks).fill(windowLimits.chunks))
  t.equal(Math.max(...(await run(3)).rounds), windowLimits.chunks)
})

t.test('an extent ages from its last append or timestamp, and at the latest from its upload', async t => {
  for (const [fileMs, newestMs] of [[0, 1000 + count - 1], [3000, 3000], [9000, 5000]] as const) {
    const { store, disk, run } = await open(t)
    await disk.setModified(segmentPath('/log', start, 'log'), fileMs)
    await run()
    const index = [...store.objects.keys()].find(name => name.endsWith('.json'))!
    t.equal((await getIndex(store, '', index)).row.newestMs, newestMs)
  }
})

t.test('while memory is short, an upload stores one chunk after the other', async t => {
  const { link, run } = await open(t)
  link.isMemoryShort = true
  t.same((await run()).rounds, Array(count).fill(1))
})

t.test('the extent is the same as if its chunks had been stored one by one', async t => {
  const overlapping = await open(t)
  override(t, windowLimits, { chunks: 1 })
  const serial = await open(t)
  for (const { run } of [overlapping, serial]) await run()
  t.same([...overlapping.store.objects.keys()].sort(), [...serial.store.objects.keys()].sort())
  const index = [...serial.store.objects.keys()].find(name => name.endsWith('.json'))!
  t.same(await overlapping.store.get(index), await serial.store.get(index))
})

t.test('a chunk fails after later ones were stored, so the extent ends before it and they are removed', async t => {
  for (const refused of [2, count - 2]) {
    const { link, run, chunkCount } = await open(t)
    link.refuses = offset => offset === refused
    t.equal((await run()).end, refused)
    t.equal(chunkCount(), refused)
  }
})

t.test('the first chunk fails, and nothing stays in the store', async t => {
  const { link, run, store } = await open(t)
  link.refuses = offset => offset === 0
  await t.rejects(run(), /refused/)
  t.equal(store.objects.size, 0)
})

t.test('the segment turns out to be damaged while its first chunks are in flight', async t => {
  const damaged = 3
  t.equal((await (await open(t, damaged)).run()).end, damaged)
})

t.test('a batch has another term than the log says', async t => {
  const terms = [{ term: 0, start: 0 }, { term: 1, start: 3 }] as LeaderEpoch[]
  t.equal((await (await open(t, -1, terms)).run()).end, 3)
})

t.test('chunks in flight count towards the size of an upload', async t => {
  const { run, chunkBytes } = await open(t)
  override(t, archiveLimits, { uploadBytes: 2 * chunkBytes })
  t.equal((await run()).end, 2)
})

t.test('a full window fails on a slow link, so chunks go one by one until the link is quick', async t => {
  const { link, run } = await open(t)
  link.refuses = () => true
  await t.rejects(run(), /refused/)
  link.refuses = () => false
  link.roundMs = windowLimits.quickMs + 1
  t.equal(Math.max(...(await run()).rounds), 1)
  link.roundMs = windowLimits.quickMs
  t.same((await run()).rounds.slice(0, 2), [1, windowLimits.chunks])
})
