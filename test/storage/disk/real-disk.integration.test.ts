/** The real disk: what the memory one only claims to be like. */
import t from 'tap'
import fs from 'node:fs'
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { cryptoRandom } from '../../../src/base/prng.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { openAllocate } from '../../../src/runtime/linux/allocate.ts'
import { ffiProblem } from '../../../src/runtime/linux/ffi.ts'
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import { Descriptors } from '../../../src/storage/disk/descriptors.ts'
import { isMissing } from '../../../src/storage/disk/disk.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { FolderLockedError } from '../../../src/storage/disk/folder-lock.ts'
import { HardStateStore } from '../../../src/storage/disk/hard-state-store.ts'
import {
  readAt,
  readChecked,
  replaceWhole,
  syncFile,
  writeAt,
  writeChecked
} from '../../../src/storage/disk/checked-file.ts'
import { RecordBuilder } from '../../../src/storage/log/journal/journal-format.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { batchOf, LogHost, readAll } from '../log/kit.ts'
import type { Term } from '../../../src/base/ids.ts'
import { FaultyDisk } from './faulty-disk.ts'

const root = t.testdir()

/** Returns the target of one of this process's descriptors, or '' if it is closed. */
function linkOf (fd: string): string {
  try {
    return fs.readlinkSync(`/proc/self/fd/${fd}`)
  } catch {
    return ''
  }
}

t.test(
  'reserved space reads as zeros, and a failed reservation leaves none behind',
  { skip: ffiProblem() ?? false },
  async t => {
    const allocate = openAllocate()!
    let hasSpace = true
    const disk = new RealDisk(undefined, undefined, { allocate: (...range) => allocate(...range) && hasSpace })
    const path = join(root, 'reserved')
    const file = await disk.open(path, 'write')
    file.writeNow([Uint8Array.of(7)], 0)
    t.ok(file.reserveNow!(1, 99_999))
    t.ok(fs.statSync(path).blocks * 512 >= 100_000)
    hasSpace = false
    t.notOk(file.reserveNow!(100_000, 100_000))
    await file.close()
    t.ok(fs.readFileSync(path).equals(Buffer.alloc(100_000).fill(7, 0, 1)))
  }
)

t.test('files: write, read, cut, list, rename, remove', async t => {
  const disk = new RealDisk()
  const folder = join(root, 'files', 'deep')
  await disk.makeFolder(folder)
  const file = await disk.open(join(folder, 'a'), 'write')
  file.writeNow([Buffer.from('hello '), Buffer.from('world')], 0)
  await writeAt(file, [Buffer.from('WORLD'), Buffer.from('!')], 6, true)
  await writeAt(file, [Buffer.from('?')], 12, false)
  await syncFile(file)
  const into = new Uint8Array(100)
  t.equal(await readAt(file, into, 0), 13)
  t.equal(Buffer.from(into.subarray(0, 13)).toString(), 'hello WORLD!?')
  t.equal(file.readNow(into, 6), 7)
  await file.truncate(5)
  t.equal((await file.stat()).size, 5)
  await file.close()
  await disk.syncFolder(folder)
  await disk.rename(join(folder, 'a'), join(folder, 'b'))
  t.same(await disk.list(folder), ['b'])
  t.equal((await disk.stat(join(folder, 'b')))?.size, 5)
  t.equal(await disk.stat(join(folder, 'a')), undefined)
  await disk.remove(join(folder, 'b'))
  await disk.remove(join(folder, 'b'))
  t.same(await disk.list(join(root, 'nowhere')), [])
  await t.rejects(disk.open(join(folder, 'b'), 'read'), { code: 'ENOENT' })
  t.ok(isMissing(Object.assign(new Error('x'), { code: 'ENOENT' })))
  t.ok(await disk.freeBytes(root) > 0)
  await disk.removeFolder(folder)
})

t.test('direct writes are readable, and go through the page cache once one is not aligned', async t => {
  const path = join(root, 'direct')
  const isDirect = () =>
    fs.readdirSync('/proc/self/fd').filter(fd => linkOf(fd) === fs.realpathSync(path)).some(fd => {
      const [, flags] = /flags:\s*(\d+)/.exec(fs.readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))!
      return (parseInt(flags!, 8) & fs.constants.O_DIRECT) !== 0
    })
  const file = await new RealDisk(undefined, undefined, { allowsDirect: true }).open(path, 'write', { isDirect: true })
  t.teardown(async () => await file.close())
  file.writeNow([new Uint8Array(8192)], 0)
  const builder = new RecordBuilder(8192)
  builder.add(1, [Buffer.from('group')], 5, 0)
  const record = builder.finish(7, 0, 0)
  await writeAt(file, [record], 4096, true)
  // Other file systems may reject direct I/O, or accept any alignment.
  const isExt4 = fs.statfsSync(path).type === 0xef53
  if (isExt4) t.ok(isDirect(), 'a record of a journal is aligned')
  await writeAt(file, [Buffer.from('odd')], 1, true)
  if (isExt4) t.notOk(isDirect())
  t.same(fs.readFileSync(path), Buffer.concat([Buffer.from('\0odd'), new Uint8Array(4092), record]))
})

t.test('short of descriptors a file has one, and its writes are synced all the same', async t => {
  const descriptors = new Descriptors(8)
  t.match(descriptors.shortageFor(1), /the 8 files and connections/)
  t.equal(new Descriptors(Infinity).shortageFor(1_000_000), undefined)
  const disk = new RealDisk(undefined, descriptors)
  const file = await disk.open(join(root, 'short'), 'write')
  await writeAt(file, [Buffer.from('one ')], 0, true)
  await writeAt(file, [Buffer.from('two'), Buffer.from('!')], 4, true)
  if (process.platform === 'linux') {
    t.equal(fs.readdirSync('/proc/self/fd').filter(fd => linkOf(fd).endsWith('/short')).length, 1)
  }
  await file.close()
  t.equal(fs.readFileSync(join(root, 'short'), 'utf8'), 'one two!')
})

t.test('a checked file is replaced as a whole, and damage is noticed', async t => {
  const disk = new RealDisk()
  const path = join(root, 'checked')
  t.equal(await readChecked(disk, path, 1), undefined)
  await writeChecked(disk, path, 1, Buffer.from('one'))
  await writeChecked(disk, path, 1, Buffer.from('two'))
  t.equal(Buffer.from((await readChecked(disk, path, 1))!).toString(), 'two')
  await writeChecked(disk, path, 2, Buffer.from('three'))
  t.equal(await readChecked(disk, path, 1), undefined, 'a younger format is not guessed at')
  const bytes = fs.readFileSync(path)
  for (let at = 0; at < bytes.length; at++) {
    const changed = Buffer.from(bytes)
    changed[at]! ^= 0x80
    await replaceWhole(disk, path, [changed])
    t.equal(await readChecked(disk, path, 2), undefined, `byte ${at}`)
  }
})

for (const flush of ['always', 'interval', 'os'] as const) {
  t.test(`a log on it: ${flush}`, async t => {
    const disk = new RealDisk()
    const directory = join(root, `log-${flush}`)
    const config = { flush, segmentBytesMax: 300_000, indexIntervalBytes: 4096 }
    const host = await LogHost.open({ directory, disk, config })
    for (let i = 0; i < 120; i++) {
      host.append(batchOf(1 + i % 4, 10 + (i * 977) % 20_000, 1000 + i, String.fromCharCode(97 + i % 26)))
      if (i % 9 === 0) await host.flush()
    }
    await host.flush()
    const reader = new SegmentReader({ disk, filesMax: 2 })
    const all = await readAll(host, reader)
    t.equal(all.length, 120)
    t.ok(reader.openFiles <= 2)
    await host.log.close()
    const again = await LogHost.open({ directory, disk, config })
    t.same([again.scannedBytes, again.log.logEndOffset], [0, host.log.logEndOffset])
    const bytesOf = (batches: typeof all): Buffer => Buffer.concat(batches.map(batch => batch.bytes))
    t.ok(bytesOf(await readAll(again, reader, 0, 5000)).equals(bytesOf(all)))
    again.log.deleteBefore(150 as Offset, again)
    await again.settle(() => again.log.logStartOffset === 150)
    await again.log.close()
    await reader.close()
  })
}

t.test('hard states: grouped, durable, compacted', async t => {
  const disk = new RealDisk()
  const folder = join(root, 'meta')
  const store = await HardStateStore.open(disk, folder)
  const save = (group: string, term: number, vote: number): Promise<void> => new Promise((resolve, reject) => {
    store.save(group, { term: term as Term, vote }, error => error === undefined ? resolve() : reject(error))
  })
  await Promise.all(Array.from({ length: 1000 }, (_, i) => save(`t-${i}`, 1, -1)))
  for (let round = 2; round < 12; round++) {
    await Promise.all(Array.from({ length: 1000 }, (_, i) => save(`t-${i}`, round, i)))
  }
  await store.close()
  const size = fs.statSync(join(folder, 'hard-state')).size
  t.ok(size < 6 * 1000 * 2 * 22, `compacted: ${size}`)
  fs.appendFileSync(join(folder, 'hard-state'), Buffer.from([0, 0, 0, 12, 1, 2]))
  const again = await HardStateStore.open(disk, folder)
  t.same(again.get('t-7'), { term: 11, vote: 7 })
  t.equal(again.get('other'), undefined)
  await again.close()
  t.equal(fs.statSync(join(folder, 'hard-state')).size, size, 'the torn end is cut')
})

t.test('a data folder has one holder, keeps its identity and knows how it was left', async t => {
  const disk = new RealDisk()
  const options = { path: join(root, 'data'), disk, random: cryptoRandom, lock: true }
  const first = await DataDirectory.open(options)
  t.equal(first.cleanStop, true)
  await t.rejects(DataDirectory.open(options), FolderLockedError)
  await t.rejects(DataDirectory.open(options), /in use by another broker/)
  await first.identify('cluster', 7)
  await first.close(false)
  const second = await DataDirectory.open(options)
  t.same(second.identity, {
    directoryId: first.identity.directoryId,
    clusterId: 'cluster',
    nodeNumber: 7,
    member: 7,
    founders: [],
    peers: []
  })
  t.equal(second.cleanStop, false)
  if (process.platform === 'linux') t.equal(second.sameBoot, true)
  await second.reserve.fill()
  t.equal(fs.statSync(join(second.metaFolder, 'reserve')).size, 16 << 20)
  await second.close(true)
  const third = await DataDirectory.open(options)
  t.equal(third.cleanStop, true)
  await third.close(true)
})

t.test('two folders with one inode on two devices are two', async t => {
  const open = async (name: string, device: number): Promise<DataDirectory> => {
    const disk = new RealDisk()
    const path = join(root, name)
    const stat = disk.stat.bind(disk)
    disk.stat = async requested =>
      requested === path ? { id: 2, device, size: 0, modifiedMs: 0 } : await stat(requested)
    return await DataDirectory.open({ path, disk, random: cryptoRandom, lock: true })
  }
  const [first, second] = [await open('device-1', 1), await open('device-2', 2)]
  await t.rejects(open('device-1-elsewhere', 1), FolderLockedError)
  await first.close(true)
  await second.close(true)
})

t.test('the reserve leaves three quarters of what is free, and grows when there is room', async t => {
  const disk = new RealDisk()
  const directory = await DataDirectory.open({ path: join(root, 'crowded'), disk, random: cryptoRandom, lock: false })
  const sizeWith = async (freeMiB: number): Promise<number> => {
    disk.freeBytes = async () => freeMiB << 20
    const filled = await directory.reserve.fill()
    const { size } = fs.statSync(join(directory.metaFolder, 'reserve'), { throwIfNoEntry: false }) ?? { size: 0 }
    t.equal(filled, size === 16 << 20)
    return size >> 20
  }
  t.same(
    [await sizeWith(3), await sizeWith(14), await sizeWith(11), await sizeWith(1000), await sizeWith(0)],
    [0, 3, 3, 16, 16]
  )
})

t.test('a reserve that a kill left half written is filled to its full size', async t => {
  const directory = await DataDirectory.open({
    path: join(root, 'half'),
    disk: new RealDisk(),
    random: cryptoRandom,
    lock: false
  })
  fs.writeFileSync(join(directory.metaFolder, 'reserve'), new Uint8Array(5000))
  t.equal(await directory.reserve.fill(), true)
  t.equal(fs.statSync(join(directory.metaFolder, 'reserve')).size, 16 << 20)
})

t.test('a start on a full disk uses the reserve', async t => {
  const disk = new FaultyDisk()
  disk.capacity = 16 << 20
  const open = async (): Promise<DataDirectory> =>
    await DataDirectory.open({ path: '/data', disk, random: cryptoRandom, lock: false })
  const first = await open()
  await first.reserve.fill()
  await first.close(true)
  disk.capacity = disk.usedBytes
  const before = disk.sizes.get('/data/meta/reserve')!
  const second = await open()
  t.ok(disk.sizes.has('/data/meta/running'))
  t.ok(disk.sizes.get('/data/meta/reserve')! > before - 20_000, 'it takes no more than it needs')
  await second.close(true)
})

t.test('a folder that is gone from its path is unlocked all the same', async () => {
  const options = { path: join(root, 'gone'), disk: new RealDisk(), random: cryptoRandom, lock: true }
  const directory = await DataDirectory.open(options)
  const elsewhere = `${options.path}-elsewhere`
  fs.renameSync(options.path, elsewhere)
  await directory.close(true).catch(() => {})
  const again = await DataDirectory.open({ ...options, path: elsewhere })
  await again.close(true)
})

t.test('a data folder notices that it was removed, emptied or replaced', async t => {
  const disk = new RealDisk()
  const path = join(root, 'removed', 'data')
  const open = async (): Promise<DataDirectory> =>
    await DataDirectory.open({ path, disk, random: cryptoRandom, lock: false })
  const directory = await open()
  t.equal(await directory.isThere(), true)
  fs.renameSync(path, `${path}.old`)
  t.equal(await directory.isThere(), false)
  const replacement = await open()
  t.equal(await directory.isThere(), false)
  t.equal(await replacement.isThere(), true)
  for (const name of fs.readdirSync(path)) fs.rmSync(join(path, name), { recursive: true })
  t.equal(await replacement.isThere(), false)
})

t.test('a folder in which nothing can be made is refused at once, and says why', {
  skip: process.platform !== 'linux' && 'there is no /proc'
}, async t => {
  const open = async (path: string): Promise<DataDirectory> =>
    await DataDirectory.open({ path, disk: new RealDisk(), random: cryptoRandom, lock: true })
  await t.rejects(open('/proc/ringmq/data'), {
    message: 'data_dir /proc/ringmq/data cannot be used: no folder can be made there'
  })
  fs.writeFileSync(join(root, 'file'), '')
  await t.rejects(open(join(root, 'file', 'data')), /a file is in its way/)
})

t.test('a lock ends with a killed holder, however long the path', async t => {
  const path = join(root, 'x'.repeat(120))
  for (const one of [join(root, 'killed'), path]) {
    const source = `
      const { DataDirectory } = await import(${
        JSON.stringify(import.meta.resolve('../../../src/storage/disk/data-directory.ts'))
      })
      const { RealDisk } = await import(${
        JSON.stringify(import.meta.resolve('../../../src/storage/disk/real-disk.ts'))
      })
      const { cryptoRandom } = await import(${JSON.stringify(import.meta.resolve('../../../src/base/prng.ts'))})
      await DataDirectory.open({ path: ${JSON.stringify(one)}, disk: new RealDisk(), random: cryptoRandom, lock: true })
      console.log('locked')
      setInterval(() => {}, 1000)`
    const child = spawn(process.execPath, ['--input-type=module', '-e', source], {
      stdio: ['ignore', 'pipe', 'inherit']
    })
    await new Promise(resolve => child.stdout.once('data', resolve))
    const options = { path: one, disk: new RealDisk(), random: cryptoRandom, lock: true }
    await t.rejects(DataDirectory.open(options), FolderLockedError)
    child.kill('SIGKILL')
    await new Promise(resolve => child.once('exit', resolve))
    const mine = await DataDirectory.open(options)
    await mine.close(true)
  }
})

t.test('a data folder remembers that the machine stopped, until a stop in order', async t => {
  const disk = new FaultyDisk()
  const open = async (bootId: string): Promise<DataDirectory> =>
    await DataDirectory.open({ path: '/data', disk, random: cryptoRandom, lock: false, bootId })
  const doubts = ({ cleanStop, sameBoot }: DataDirectory): boolean => !cleanStop && !sameBoot
  const first = await open('one')
  t.notOk(doubts(first))
  await first.close(false)
  t.ok(doubts(await open('two')), 'another boot')
  const killed = await open('two')
  t.ok(doubts(killed), 'and killed in it, before anybody could catch up')
  await killed.close(true)
  t.notOk(doubts(await open('two')))
})
