/** The slots, deadlines and markers of the archive's service, in virtual time. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import {
  type ArchiveCall,
  ArchiveService,
  type ArchiveServiceOptions,
  serviceLimits
} from '../../../src/storage/tiering/archive-service.ts'
import { storeLimits } from '../../../src/storage/tiering/guarded-store.ts'
import { archiveLimits } from '../../../src/storage/tiering/archive-io.ts'
import { BackupError } from '../../../src/storage/objects/backup-error.ts'
import { putDocument } from '../../../src/storage/objects/objects.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { createMetrics, ThreadCounters, metrics } from '../../../src/runtime/metrics/metrics.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { replaceWhole } from '../../../src/storage/disk/checked-file.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { MemoryStore } from '../../backup/memory-store.ts'

const requests = {
  announce: null,
  existence: { folder: 't/0/', rows: [] },
  check: { folder: 't/0/', rows: [] },
  upload: { folder: 't/0/', segments: [], start: 0 },
  index: { folder: 't/0/', row: { index: 'absent.json' } },
  remove: { folder: 't/' }
}

interface Options extends Partial<ArchiveServiceOptions> {
  readonly self?: number
  readonly members?: number[]
  readonly mayHaveHistory?: boolean
  readonly keepers?: number[][]
  /** The tag of each member's `archive.store`. */
  readonly tags?: number[]
}

function open (
  store: Store,
  { self = 1, members = [1], mayHaveHistory = false, keepers = [], tags = [], ...options }: Options = {}
) {
  const timers = new Set<{ at: number, callback: () => void }>()
  const extent = new ThreadCounters(createMetrics(1), 0)
  let now = 0
  const later: ArchiveServiceOptions['later'] = (delayMs, callback) => {
    const timer = { at: now + delayMs, callback }
    timers.add(timer)
    return () => timers.delete(timer)
  }
  const service = new ArchiveService({
    openStore: async () => store,
    clusterId: 'c',
    later,
    metrics: extent,
    disk: new MemoryDisk(systemClock),
    random: seededRandom(1),
    clock: systemClock,
    ...options
  })
  const brokers = members.map((member, index) => ({ member, name: `b${member}`, storeTag: tags[index] }))
  const sharers = {
    self,
    mayHaveHistory,
    brokers,
    keepers
  }
  /** Returns `ok` or the failure, without letting time pass. */
  const start = async (job: keyof typeof requests, request: unknown = requests[job]): Promise<string> => {
    const { failure } = await service.run({ job, request, sharers } as ArchiveCall)
    return failure === undefined ? 'ok' : `${failure.problem}: ${failure.message}`
  }
  const settle = async (): Promise<void> => {
    for (await nextTurn(); timers.size > 0; await nextTurn()) {
      const timer = [...timers].reduce((first, other) => other.at < first.at ? other : first)
      timers.delete(timer)
      now = timer.at
      timer.callback()
      service.checkInvariants()
    }
  }
  const run = async (job: keyof typeof requests): Promise<string> => (await Promise.all([start(job), settle()]))[0]
  return { service, start, settle, run, later, now: () => now, requestCount: () => extent.sum(metrics.archiveRequests) }
}

/** Returns a store in which one operation hangs until the test ends each call. */
function hanging (operation: 'get' | 'remove') {
  const store: Store = new MemoryStore()
  const calls: Array<{ name: string, signal: AbortSignal | undefined, end: () => void }> = []
  store[operation] = (name, signal) =>
    new Promise<undefined>(resolve => calls.push({ name, signal, end: () => resolve(undefined) }))
  return { store, calls }
}

const members = [1, 2, 3]

t.test('a broker uploads only to a store that has the markers of a majority', async t => {
  const shared = new MemoryStore()
  const [first, second] = [open(shared, { members }), open(shared, { members, self: 2 })]
  const stray = open(new MemoryStore(), { members, self: 3 })
  t.match(await first.run('upload'), /^unshared: .*no marker of b2, b3;/)
  t.equal(await second.run('announce'), 'ok')
  t.equal(await first.run('upload'), 'ok')
  t.match(await stray.run('upload'), /^unshared: .*no marker of b1, b2;/)
  t.match(await stray.run('remove'), /^unshared/, 'a removal from another store does not count')
  t.match(await stray.run('index'), /^unshared/, 'an object in another store is not called missing')
  t.match(await first.run('index'), /^missing/)
  const count = first.requestCount()
  await first.run('upload')
  t.equal(first.requestCount(), count, 'success is remembered')
  t.match(await open(shared, { members: [1, 4, 5] }).run('upload'), /^unshared/, 'removed brokers do not count')
  t.match(await open(shared, { members: [1, 2, 4, 5] }).run('upload'), /^unshared/, 'half is not enough')
})

t.test('the first broker waits for the markers of the others', async t => {
  const store = new MemoryStore()
  const first = open(store, { members })
  const upload = first.start('upload')
  await nextTurn()
  await open(store, { members, self: 2 }).run('announce')
  await first.settle()
  t.equal(await upload, 'ok')
})

t.test('no upload counts while a folder is unmounted', async t => {
  const store = new MemoryStore()
  const { run } = open(store, { folderRequestsMax: 4 })
  t.equal(await run('upload'), 'ok')
  const mounted = [...store.objects]
  store.objects.clear()
  for (const attempt of ['first', 'next']) t.match(await run('upload'), /^unavailable: .*mount the folder/, attempt)
  t.match(await run('remove'), /^unavailable/)
  for (const entry of mounted) store.objects.set(...entry)
  t.equal(await run('upload'), 'ok')
})

t.test('uploads go on after a tidy-up has removed the markers', async t => {
  const store = new MemoryStore()
  const extent = { index: 'row.json' }
  await putDocument(store, 'c/row.json', { row: extent, chunks: [] })
  const restarted = open(store, { members, folderRequestsMax: 4 })
  await restarted.start('index', { folder: '', row: extent })
  t.equal(await restarted.run('upload'), 'ok', 'the index of an extent identifies the store')
  store.objects.delete('c/brokers/1')
  t.equal(await restarted.run('announce'), 'ok')
  t.equal(await open(store, { members, self: 2 }).run('upload'), 'ok', 'a broker without extents finds the new marker')
})

const refusal = /^unavailable: the store has neither the marker memory\/c\/brokers\/1 nor/

t.test('a mount vanishes between two uploads, and the second does not begin', async t => {
  const store = new MemoryStore()
  const { run, start } = open(store, { folderRequestsMax: 4 })
  await run('upload')
  store.objects.clear()
  // An upload that began would fail on this segment, which has no file.
  const segments = [{ base: 0, end: 1, size: 100, aborted: [] }]
  t.match(await start('upload', { ...requests.upload, directory: '/log', segments }), refusal)
})

for (const [kind, folderRequestsMax] of [['folder', 4], ['bucket', undefined]] as const) {
  t.test(`a broker with history starts on an empty ${kind}, and the operator then creates its marker`, async t => {
    const store = new MemoryStore()
    const { run } = open(store, { folderRequestsMax, mayHaveHistory: true })
    for (const job of ['announce', 'upload', 'remove'] as const) t.match(await run(job), refusal, job)
    t.same([...store.objects.keys()], [])
    await store.put('c/brokers/1', [])
    t.equal(await run('upload'), 'ok')
  })
}

t.test('brokers without history have marked a wrong store, which also holds an uncommitted upload', async t => {
  const store = new MemoryStore()
  for (const name of ['c/brokers/2', 'c/brokers/3', 'c/t/0/left.json']) await store.put(name, [])
  t.match(await open(store, { members, mayHaveHistory: true }).run('upload'), /^unshared: the store has neither/)
})

t.test('a restored cluster has history but no markers, and announces itself before it reads an index', async t => {
  const store = new MemoryStore()
  const extent = { index: 'row.json' }
  await putDocument(store, 'c/row.json', { row: extent, chunks: [] })
  const { start, settle } = open(store, { members, mayHaveHistory: true })
  const announcement = start('announce')
  await nextTurn()
  await start('index', { folder: '', row: extent })
  await settle()
  t.equal(await announcement, 'ok')
})

t.test('a mount vanishes, and a read is the first to notice', async t => {
  const store = new MemoryStore()
  const { run } = open(store, { folderRequestsMax: 4 })
  await run('announce')
  store.objects.clear()
  t.match(await run('index'), refusal)
})

t.test('two new brokers get the same wrong store, while only the first has history', async t => {
  const [right, wrong] = [new MemoryStore(), new MemoryStore()]
  const options = { members, keepers: [[1]] }
  await open(right).run('announce')
  await open(wrong, { ...options, self: 2 }).run('announce')
  t.match(await open(wrong, { ...options, self: 3 }).run('upload'), /^unshared: .*no marker of b1;/)
  t.equal(await open(right, { ...options, self: 3 }).run('upload'), 'ok')
})

t.test('the store is copied with its markers, and one broker names another copy than the others', async t => {
  const [old, moved] = [new MemoryStore(), new MemoryStore()]
  for (const self of members) await open(old, { members, self, tags: [7, 7, 7] }).run('announce')
  for (const entry of old.objects) moved.objects.set(...entry)
  const [first, second] = [{ members, tags: [8, 7, 7] }, { members, tags: [8, 8, 7] }]
  for (const self of [2, 3]) t.equal(await open(old, { ...first, self }).run('upload'), 'ok')
  t.match(await open(moved, first).run('upload'), /^unshared: .*no current marker of b2, b3;/)
  for (const self of [1, 2]) t.equal(await open(moved, { ...second, self }).run('upload'), 'ok')
  t.match(await open(old, { ...second, self: 3 }).run('upload'), /^unshared: .*no current marker of b1, b2;/)
})

t.test('each broker mounts the same store at another path, with markers from before brokers had tags', async t => {
  const [store, options] = [new MemoryStore(), { members, tags: [7, 8, 9] }]
  for (const self of members) await open(store, { members, self }).run('announce')
  t.same([...store.objects.keys()], members.map(member => `c/brokers/${member}`))
  for (const self of members) await open(store, { ...options, self }).run('announce')
  for (const self of members) t.equal(await open(store, { ...options, self }).run('upload'), 'ok')
})

t.test('a single broker starts on an old copy of its store', async t => {
  const store = new MemoryStore()
  const { start } = open(store)
  const upload = async () => await start('upload', { ...requests.upload, latest: { index: 'last.json', end: 20 } })
  const chunk = (end: number): string => `c/t/0/${'0'.repeat(20)}-${end}-x.log`
  await store.put(chunk(10), [])
  t.match(await upload(), /^missing: .*may be an old copy/)
  await store.put(chunk(20), [])
  t.equal(await upload(), 'ok', 'only the index is lost')
  store.objects.clear()
  await store.put('c/brokers/1', [])
  t.equal(await upload(), 'ok', 'the operator has created the marker')
})

t.test('an upload is denied, and the probes fail until the key may write again', async t => {
  const store: Store = new MemoryStore()
  const { run } = open(store, { folderRequestsMax: 4 })
  await run('announce')
  store.get = store.put = (): Promise<never> => Promise.reject(new BackupError('denied', 'no right'))
  await run('upload')
  store.get = MemoryStore.prototype.get
  t.equal(await run('announce'), 'unavailable: no right')
  store.put = MemoryStore.prototype.put
  t.equal(await run('announce'), 'ok')
})

/** Returns the options of a broker without history that has made its first upload to a folder. */
async function afterFirstUpload (t: Test): Promise<Options> {
  const options = { folderRequestsMax: 4, disk: new MemoryDisk(systemClock), pointerPath: '/meta/archive' }
  await options.disk.makeFolder('/meta')
  t.equal(await open(new MemoryStore(), options).start('upload'), 'ok', 'the first upload ever does not wait')
  return options
}

t.test('a broker whose history has all expired starts without its mount', async t => {
  t.match(await open(new MemoryStore(), await afterFirstUpload(t)).run('upload'), refusal)
})

t.test('a damaged pointer stops no upload, and is written again', async t => {
  const options = await afterFirstUpload(t)
  await replaceWhole(options.disk!, options.pointerPath!, [Buffer.alloc(100)])
  t.equal(await open(new MemoryStore(), options).run('upload'), 'ok')
  t.match(await open(new MemoryStore(), options).run('upload'), refusal)
})

t.test('a broker without history is given another folder', async t => {
  const other = Object.assign(new MemoryStore(), { url: 'other' })
  t.equal(await open(other, await afterFirstUpload(t)).run('upload'), 'ok')
})

t.test('a broker without history starts after only its own marker was removed', async t => {
  const store = new MemoryStore()
  await store.put('c/brokers/2', [])
  t.equal(await open(store, { ...await afterFirstUpload(t), members }).run('upload'), 'ok')
})

t.test('a marker that the store has dropped is written again', async t => {
  const store = Object.assign(new MemoryStore(), { put: async () => {} }) as Store
  const { run } = open(store)
  t.match(await run('announce'), /^unverified/)
  store.put = MemoryStore.prototype.put
  t.equal(await run('announce'), 'ok')
})

t.test('a store that cannot be opened is tried again', async t => {
  const store = new MemoryStore()
  const attempts = [() => Promise.reject(new Error('no bucket')), () => new Promise<Store>(() => {}), async () => store]
  const { run } = open(store, { openStore: () => attempts.shift()!() })
  t.equal(await run('remove'), 'unavailable: no bucket')
  t.match(await run('remove'), /^unavailable: .*did not end/)
  t.same([await run('remove'), await run('remove')], ['ok', 'ok'])
})

t.test('jobs on a hung store begin in order, end in bounded time, and hold up no other kind', async t => {
  const { store, calls } = hanging('get')
  const { service, start, settle, now } = open(store)
  const jobs = Array.from(
    { length: 12 * serviceLimits.slots.index },
    (_, index) => start('index', { folder: '', row: { index } })
  )
  t.same(await service.run({ job: 'remove', request: requests.remove, sharers: undefined }), {
    result: { isComplete: true }
  })
  t.equal(calls.length, serviceLimits.slots.index)
  await settle()
  t.same(calls.map(({ name }) => name), calls.map((_, index) => `c/${index}`))
  t.ok(calls.every(({ signal }) => signal!.aborted))
  t.match(await jobs[0], /^unavailable: a request to memory\/c did not end/)
  t.match(await jobs.at(-1), /^unavailable: .*busy/)
  t.ok(now() <= serviceLimits.waitMs + storeLimits.requestMs)
})

t.test('four small downloads share a slot, and none overtakes a large one', async t => {
  const { store, calls } = hanging('get')
  const { service } = open(store)
  const smallCount = 4 * serviceLimits.slots.download - 1
  for (const bytes of [...Array(smallCount).fill(1), 2 * archiveLimits.chunkBytes, 1]) {
    service.run({ job: 'download', request: { folder: '', chunk: { name: `${bytes}`, bytes } } } as ArchiveCall)
  }
  await nextTurn()
  t.equal(calls.length, smallCount)
  for (const { end } of calls.splice(0).slice(0, 3)) end()
  await nextTurn()
  t.same(calls.map(({ name }) => name), [`c/${2 * archiveLimits.chunkBytes}`])
  service.checkInvariants()
  await service.close()
})

t.test('while memory is short, one large download runs at a time', async t => {
  const { store, calls } = hanging('get')
  const { service } = open(store, { isMemoryShort: () => true })
  for (const name of ['a', 'b']) {
    service.run(
      { job: 'download', request: { folder: '', chunk: { name, bytes: archiveLimits.chunkBytes } } } as ArchiveCall
    )
  }
  await nextTurn()
  t.equal(calls.length, 1)
  await service.close()
})

t.test('retries do not pile up on a hung folder, and its writes leave room for reads', async t => {
  const { store, calls } = hanging('remove')
  await store.put('c/t/object', [])
  const { run, start } = open(store, { folderRequestsMax: 4 })
  await run('announce')
  for (let retry = 0; retry < 10; retry++) await run('remove')
  t.equal(calls.length, 2)
  t.match(await start('index'), /^missing/)
  for (const { end } of calls) end()
  await nextTurn()
  t.equal(calls.length, 2, 'requests that were given up are never sent')
  store.remove = MemoryStore.prototype.remove
  t.equal(await run('remove'), 'ok')
})

t.test('closing ends running and waiting jobs at once', async t => {
  const { service, start } = open(hanging('get').store)
  const jobs = Array.from({ length: 2 * serviceLimits.slots.index }, () => start('index'))
  await nextTurn()
  await service.close()
  t.same([...new Set(await Promise.all(jobs))], ['unavailable: the broker is stopping'])
})

t.test('jobs keep their places in a long queue as long as the store works', async t => {
  const store = new MemoryStore()
  const { start, settle, later } = open(store)
  await putDocument(store, 'c/row', { row: { index: 'row' }, chunks: [] })
  const bytes = await store.get('c/row')
  store.get = () => new Promise(resolve => later(10_000, () => resolve(bytes)))
  const jobs = Array.from(
    { length: 75 * serviceLimits.slots.index },
    () => start('index', { folder: '', row: { index: 'row' } })
  )
  await settle()
  t.same([...new Set(await Promise.all(jobs))], ['ok'])
})

for (const job of ['existence', 'check'] as const) {
  t.test(`a ${job} counts only in a store that is shown to be the cluster's`, async t => {
    t.match(await open(new MemoryStore(), { mayHaveHistory: true }).run(job), /has neither the marker/)
    t.equal(await open(new MemoryStore()).run(job), 'ok')
  })
}
