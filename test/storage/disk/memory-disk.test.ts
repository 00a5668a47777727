import { join } from 'node:path'
import t from 'tap'
import { syncFile, writeAt } from '../../../src/storage/disk/checked-file.ts'
import { type Disk, errorCode } from '../../../src/storage/disk/disk.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'

/** Does something of everything below `root`, and returns what it saw. */
async function seen (disk: Disk, root: string): Promise<unknown[]> {
  const results: unknown[] = []
  const see = async (result: Promise<unknown>): Promise<void> => {
    results.push(await result.catch(errorCode))
  }
  const folder = join(root, 'a')
  const path = join(folder, 'one')
  await disk.makeFolder(folder)
  await see(disk.open(path, 'read'))
  const file = await disk.open(path, 'write')
  await writeAt(file, [Buffer.from('abc'), Buffer.from('def')], 0, true)
  file.writeNow([Buffer.from('xyz')], 10_000)
  await syncFile(file)
  for (const [size, position] of [[4, 2], [8, 4], [10, 9_998], [5, 20_000]] as const) {
    const into = Buffer.alloc(size, '.')
    results.push(file.readNow(into, position), into.toString('latin1'))
    await see(new Promise(resolve => file.read(into, position, (_error, bytes) => resolve(bytes))))
  }
  await file.truncate(5)
  await file.truncate(9)
  results.push((await file.stat()).size, (await disk.stat(path))!.size, await disk.stat(join(folder, 'two')))
  results.push((await file.stat()).modifiedMs > 0, (await disk.stat(path))!.modifiedMs > 0)
  const rest = Buffer.alloc(9, '.')
  results.push(file.readNow(rest, 0), rest.toString('latin1'))
  await file.close()
  await disk.syncFolder(folder)
  await disk.rename(path, join(folder, 'two'))
  await see(disk.list(folder))
  await disk.rename(folder, join(root, 'b'))
  await see(disk.list(root))
  await see(disk.list(join(root, 'b')))
  await see(disk.rename(folder, join(root, 'c')))
  await disk.remove(join(root, 'b', 'two'))
  await disk.remove(join(root, 'b', 'two'))
  await see(disk.list(join(root, 'b')))
  await disk.removeFolder(join(root, 'b'))
  await disk.removeFolder(join(root, 'b'))
  await see(disk.list(root))
  return results
}

t.test('a disk in memory does what a real one does', async t => {
  const real = await seen(new RealDisk(), t.testdir())
  t.ok(real.length > 20)
  t.same(await seen(new MemoryDisk(), '/d'), real)
})

t.test('a file in memory is as old as its last change', async t => {
  let wallMs = 1000
  const disk = new MemoryDisk({ wallMs: () => wallMs })
  const file = await disk.open('/f', 'write')
  t.equal((await file.stat()).modifiedMs, 1000, 'made')
  wallMs = 2000
  file.writeNow([Buffer.from('abc')], 0)
  wallMs = 3000
  file.readNow(Buffer.alloc(3), 0)
  t.equal((await disk.stat('/f'))!.modifiedMs, 2000, 'written, then read')
  await file.truncate(1)
  t.equal((await disk.stat('/f'))!.modifiedMs, 3000, 'truncated')
})
