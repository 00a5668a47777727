/** Tests how the reserve lends space to the writes of a full disk, and takes it back. */
import { deflateSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { borrowingDisk } from '../../../src/storage/disk/borrowing-disk.ts'
import { replaceWhole } from '../../../src/storage/disk/checked-file.ts'
import { Reserve } from '../../../src/storage/disk/reserve.ts'
import { until } from '../../support/until.ts'
import { FaultyDisk } from './faulty-disk.ts'

const mib = 1 << 20

/** Returns a full disk with a reserve of 4 MiB, and a file of 12 MiB that can be deleted. */
async function fullDisk (t: Test) {
  const disk = new FaultyDisk()
  disk.capacity = 16 * mib
  const reserve = new Reserve(disk, '/meta')
  t.teardown(async () => await reserve.close())
  await reserve.fill()
  disk.poke('/topics/large', new Uint8Array(12 * mib))
  const borrowing = borrowingDisk(disk, '/meta', loan => reserve.lend(loan))
  const write = (name: string, bytes: number) => replaceWhole(borrowing, `/meta/${name}`, [new Uint8Array(bytes)])
  return { disk, write, reserveBytes: () => disk.sizes.get('/meta/reserve')! }
}

t.test('a write borrows little more than it needs, so that nothing is left for the partitions', async t => {
  const { disk, write } = await fullDisk(t)
  await write('snapshot', 2.5 * mib)
  t.ok(await disk.freeBytes('/') < 100_000)
})

t.test('writes that fail together borrow once', async t => {
  const { write, reserveBytes } = await fullDisk(t)
  await Promise.all(Array.from({ length: 100 }, (_, index) => write(`file-${index}`, 100)))
  t.ok(reserveBytes() > 4 * mib - 50_000)
})

t.test('a write that the reserve cannot cover gets none of it', async t => {
  const { write, reserveBytes } = await fullDisk(t)
  await t.rejects(write('snapshot', 5 * mib), { code: 'ENOSPC' })
  t.equal(reserveBytes(), 4 * mib)
})

t.test('the reserve takes back all free space, until it has its former size', async t => {
  const { disk, write, reserveBytes } = await fullDisk(t)
  await write('older', mib)
  await write('newer', mib)
  await disk.remove('/meta/older')
  await until(() => disk.usedBytes === disk.capacity)
  await disk.remove('/topics/large')
  await until(() => reserveBytes() === 4 * mib)
  t.equal(await disk.freeBytes('/'), 11 * mib)
})

t.test('a write is not repeated if the file system has space, and the volume below it has none', async t => {
  const { disk, write, reserveBytes } = await fullDisk(t)
  disk.capacity = Infinity
  disk.fault = operation => operation === 'sync' ? 'ENOSPC' : undefined
  await t.rejects(write('vote', 100), { code: 'ENOSPC' })
  t.equal(reserveBytes(), 4 * mib)
})

t.test('the reserve cannot be compressed, and replaces one that can as soon as there is room', async t => {
  const disk = new FaultyDisk()
  const sampleBytes = 128 << 10
  const compressedBytes = (): number => deflateSync(disk.peek('/meta/reserve').subarray(0, sampleBytes)).length
  disk.poke('/meta/reserve', new Uint8Array(16 * mib).fill(1))
  disk.capacity = disk.usedBytes
  const reserve = new Reserve(disk, '/meta')
  t.teardown(async () => await reserve.close())
  await reserve.fill()
  t.ok(compressedBytes() < sampleBytes)
  disk.capacity = 100 * mib
  t.ok(await reserve.fill())
  t.ok(compressedBytes() >= sampleBytes)
  t.equal(disk.sizes.get('/meta/reserve'), 16 * mib)
})
