/** The sequences of events in which the counter of uploads could accept an old copy, or stop the right store. */
import t from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import type { ArchiveExtent } from '../../../src/protocol/domain/archive.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { createMetrics, ThreadCounters } from '../../../src/runtime/metrics/metrics.ts'
import { replaceWhole } from '../../../src/storage/disk/checked-file.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { ObjectLocked } from '../../../src/storage/objects/backup-error.ts'
import { type ArchiveCall, ArchiveService } from '../../../src/storage/tiering/archive-service.ts'
import { MemoryStore } from '../../backup/memory-store.ts'

const [folder, directory, counter] = ['aa-1/0/', '/log', 'c/notes/aa-1/0/uploads.counter']
const oldCopy = /may be an old copy/

/** Each job runs on a new service, as after a restart or a change of leader. Each upload has one message. */
function open () {
  const [store, disk, random] = [new MemoryStore(), new MemoryDisk(systemClock), seededRandom(1)]
  const sharers = { self: 1, mayHaveHistory: false, brokers: [{ member: 1, name: 'b1' }] }
  const options = { openStore: async () => store, clusterId: 'c', later: () => () => {}, disk, random }
  const run = async (job: string, request: object) =>
    await new ArchiveService({ ...options, clock: systemClock, metrics: new ThreadCounters(createMetrics(1), 0) })
      .run({ job, request, sharers } as ArchiveCall<'upload'>)
  const attempt = async (latest?: ArchiveExtent, partition = folder) => {
    const start = latest?.end ?? 0
    const batch = buildBatch({ baseOffset: start, records: [{ value: 'm' }] })
    await disk.makeFolder(directory)
    await replaceWhole(disk, segmentPath(directory, start, 'log'), [batch])
    const segments = [{ base: start, end: start + 1, size: batch.length, aborted: [] }]
    return await run('upload', { folder: partition, directory, segments, start, latest, spanMs: 0, wallMs: 0 })
  }
  return {
    store,
    run,
    upload: async (latest?: ArchiveExtent, partition?: string) => (await attempt(latest, partition)).result!.row!,
    failureAfter: async (latest: ArchiveExtent) => (await attempt(latest)).failure?.message,
    loseUploads () {
      for (const name of store.objects.keys()) if (name.startsWith(`c/${folder}`)) store.objects.delete(name)
    },
    /** Returns a function that puts the copy in the store's place. */
    copy () {
      const objects = new Map(store.objects)
      return () => {
        store.objects.clear()
        for (const [name, object] of objects) store.objects.set(name, object)
      }
    }
  }
}

t.test('the store loses its newest uploads, and a new leader goes on', async t => {
  const { upload, loseUploads, failureAfter } = open()
  const latest = await upload(await upload())
  loseUploads()
  t.equal(await failureAfter(latest), undefined)
})

t.test('a copy from before the last upload is refused, and the refusal does not raise its counter', async t => {
  const { upload, copy, failureAfter } = open()
  const first = await upload()
  const useCopy = copy()
  const latest = await upload(first)
  useCopy()
  t.match(await failureAfter(latest), oldCopy)
  t.match(await failureAfter(latest), oldCopy)
})

t.test("another partition's uploads do not make an old copy current", async t => {
  const { upload, copy, failureAfter } = open()
  const first = await upload()
  const useCopy = copy()
  const latest = await upload(first)
  useCopy()
  await upload(await upload(await upload(undefined, 'aa-1/1/'), 'aa-1/1/'), 'aa-1/1/')
  t.match(await failureAfter(latest), oldCopy)
})

t.test('an upload is counted but never committed, and the store loses the one before it too', async t => {
  const { upload, loseUploads, failureAfter } = open()
  const committed = await upload()
  await upload(committed)
  loseUploads()
  t.equal(await failureAfter(committed), undefined)
})

t.test("a deposed leader's late write lowers the counter, and the objects still prove the store", async t => {
  const { upload, failureAfter } = open()
  const latest = await upload(await upload())
  await upload()
  t.equal(await failureAfter(latest), undefined)
})

t.test('a damaged counter proves nothing, although its number has grown', async t => {
  const { upload, store, loseUploads, failureAfter } = open()
  const latest = await upload()
  await store.put(counter, [
    Buffer.from(String(Buffer.from((await store.get(counter))!)).replace('"end":1', '"end":9'))
  ])
  loseUploads()
  t.match(await failureAfter(latest), oldCopy)
})

t.test('a retention rule forbids replacing the counter, and uploads go on', async t => {
  const { upload, store, failureAfter } = open()
  const [first, put] = [await upload(), store.put.bind(store)]
  store.put = (name, parts) => name === counter ? Promise.reject(new ObjectLocked('locked')) : put(name, parts)
  t.equal(await failureAfter(await upload(first)), undefined)
})

t.test('a removal of all messages leaves the counter', async t => {
  const { upload, run, store } = open()
  const { end } = await upload()
  const facts = { ends: { age: 0, size: 0, request: end }, grace: { setMs: 0 }, returnedMs: 0, wallMs: 0, log: { end } }
  await run('remove', { folder, end, facts })
  t.same(await Array.fromAsync(store.list(`c/${folder}`)), [])
  t.ok(store.objects.has(counter))
})
