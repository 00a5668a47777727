/** File systems that count, number or refuse things otherwise than ext4 does. */
import fs from 'node:fs'
import { join } from 'node:path'
import { mock } from 'node:test'
import t from 'tap'
import type { Term } from '../../../src/base/ids.ts'
import { cryptoRandom } from '../../../src/base/prng.ts'
import { whenFreeNow } from '../../../src/storage/disk/busy-paths.ts'
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import { createWhole } from '../../../src/storage/disk/checked-file.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { HardStateStore } from '../../../src/storage/disk/hard-state-store.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'

type Done = (error: Error | null, value?: unknown) => void
const disk = new RealDisk()
const failure = (code: string): Error => Object.assign(new Error(code), { code })
const open = (path: string) => DataDirectory.open({ path, disk, random: cryptoRandom, lock: true })

/** Runs `work` while a function of node:fs fails with `code`, or has its results changed. */
async function withChanged<Result> (
  name: 'fsync' | 'fdatasync' | 'ftruncate' | 'rename' | 'stat' | 'statfs' | 'utimes',
  change: string | object,
  work: () => Promise<Result>
): Promise<Result> {
  const real = fs[name] as (...args: unknown[]) => void
  const changed = mock.method(fs, name, (...args: unknown[]) => {
    const done = args.pop() as Done
    if (typeof change === 'string') setImmediate(done, failure(change))
    else real(...args, (error: Error | null, value?: object) => done(error, value && Object.assign(value, change)))
  })
  return await work().finally(() => changed.mock.restore())
}

t.test('space is counted in fragments where Node.js reports their size', async t => {
  const usageWith = (sizes: object) =>
    withChanged('statfs', { blocks: 10, bfree: 4, bavail: 3, ...sizes }, () => disk.usage('.'))
  t.same(await usageWith({ bsize: 2 ** 20, frsize: 4096 }), { usedBytes: 6 * 4096, freeBytes: 3 * 4096 })
  t.same(await usageWith({ bsize: 512, frsize: undefined }), { usedBytes: 6 * 512, freeBytes: 3 * 512 })
})

t.test('neighbouring inodes of 64 bits give different ids', async t => {
  const statWith = async (ino: bigint) => (await withChanged('stat', { ino }, () => disk.stat('.')))!
  const [first, second] = [await statWith(2n ** 60n + 1n), await statWith(2n ** 60n + 2n)]
  t.not(first.id, second.id)
  t.equal(first.roundedId, 2 ** 60)
})

t.test('folders need not be syncable, nor times settable, but a failing disk is reported', async t => {
  const folder = t.testdir()
  await t.resolves(withChanged('fsync', 'EINVAL', async () => await (await open(folder)).close(true)))
  await t.resolves(withChanged('utimes', 'EPERM', () => disk.setModified(folder, 0)))
  await t.rejects(withChanged('utimes', 'EIO', () => disk.setModified(folder, 0)), { code: 'EIO' })
  if (process.platform === 'win32') return
  await t.rejects(withChanged('fsync', 'EIO', () => disk.syncFolder(folder)), { code: 'EIO' })
})

t.test('an unfit file system is refused with the cause, and the folder stays empty', async t => {
  const folder = t.testdir()
  const start = () => open(folder)
  await t.rejects(withChanged('rename', 'ENOSYS', start), /its file system cannot rename a file \(ENOSYS\)/)
  await t.rejects(withChanged('ftruncate', 'EPERM', start), /its file system cannot shorten a file/)
  await t.rejects(withChanged('fdatasync', 'ENOTSUP', start), /its file system cannot sync a file/)
  await t.rejects(withChanged('stat', { ino: 0n }, start), /its file system changes a file's inode number/)
  t.same(fs.readdirSync(folder), [])
})

t.test('a reader closes a file that is in the way, and its next open finds the replacement', async t => {
  const folder = t.testdir({ segment: 'old', copy: 'newer', segment2: '' })
  const path = join(folder, 'segment')
  const wanted = Promise.withResolvers<void>()
  const kept = await disk.open(path, 'read', { onWanted: wanted.resolve })
  const other = await disk.open(`${path}2`, 'read', { onWanted: () => t.fail('another file is not in the way') })
  const [renamed, reopened] = await withChanged('rename', 'EPERM', async () => {
    const renamed = disk.rename(join(folder, 'copy'), path)
    await wanted.promise
    await kept.close()
    return [renamed, disk.open(path, 'read', { onWanted: () => {} })] as const
  })
  await renamed
  t.equal((await (await reopened).stat()).size, 'newer'.length)
  await Promise.all([(await reopened).close(), other.close()])
})

t.test('a command repeats an operation only while its path is busy', async t => {
  const codes = ['EBUSY', 'EPERM', 'ENOENT', 'EBUSY']
  t.throws(() =>
    whenFreeNow(() => {
      throw failure(codes.shift()!)
    }), { code: 'ENOENT' })
})

t.test('the file of votes is closed before it is replaced', async t => {
  const openAtRenames: number[] = []
  let openFiles = 0
  class CountingDisk extends MemoryDisk {
    override async open (path: string, mode: 'read' | 'write') {
      const file = await super.open(path, mode)
      openFiles++
      return Object.assign(file, {
        close: async () => {
          openFiles--
        }
      })
    }

    override async rename (from: string, to: string) {
      openAtRenames.push(openFiles)
      await super.rename(from, to)
    }
  }
  const store = await HardStateStore.open(new CountingDisk(), '/meta')
  for (let term = 1; term < 10_000 && openAtRenames.length === 0; term++) {
    await new Promise(resolve => store.save('g'.repeat(100), { term: term as Term, vote: 1 }, resolve))
  }
  await store.close()
  t.same([openAtRenames, openFiles], [[0], 0])
})

t.test('a disk in memory takes the paths of Windows', async t => {
  const memory = new MemoryDisk()
  await memory.open('memory\\topics/a-0\\0.log', 'write')
  await memory.rename('memory\\topics\\a-0', 'memory\\topics\\b-0')
  t.same(await memory.list('memory\\topics/b-0'), ['0.log'])
  await memory.removeFolder('memory\\topics\\b-0')
  t.same(await memory.list('memory\\topics'), [])
})

t.test('syncs of a folder that are wanted during another share the next one, and not its outcome', async t => {
  const folder = t.testdir()
  const { fsync } = fs
  t.teardown(() => Object.assign(fs, { fsync }))
  const disk = new RealDisk()
  let later: Array<Promise<void>> = []
  let syncs = 0
  Object.assign(fs, {
    fsync: (fd: number, done: fs.NoParamCallback) => {
      if (++syncs > 1) return fsync(fd, done)
      later = Array.from({ length: 10 }, () => disk.syncFolder(folder))
      done(Object.assign(new Error('EIO'), { code: 'EIO' }))
    }
  })
  await t.rejects(disk.syncFolder(folder), { code: 'EIO' })
  await Promise.all(later)
  t.equal(syncs, 2)
  await disk.syncFolder(folder)
  t.equal(syncs, 3)
})

t.test('a whole file is synced by its write, or else after it', async t => {
  const [open, fdatasync] = [t.capture(fs, 'open', fs.open), t.capture(fs, 'fdatasync', fs.fdatasync)]
  await createWhole(new RealDisk(), `${t.testdir()}/file`, [Uint8Array.of(1)])
  const syncsWrites = (Number(open()[0]!.args[1]) & fs.constants.O_DSYNC) !== 0
  t.same([syncsWrites, fdatasync().length], process.platform === 'linux' ? [true, 0] : [false, 1])
})
