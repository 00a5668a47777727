import t from 'tap'
import { cpSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readBootId } from '../../../src/storage/disk/boot-id.ts'
import type { FileStat } from '../../../src/storage/disk/disk.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { FaultyDisk } from './faulty-disk.ts'

t.test('a folder that is replaced by its copy has a new boot id', { skip: process.platform !== 'linux' }, async t => {
  const folder = join(t.testdir({ meta: {} }), 'meta')
  const disk = new RealDisk()
  const before = await readBootId(disk, folder)
  writeFileSync(join(folder, 'running'), '')
  t.equal(await readBootId(disk, folder), before)
  renameSync(folder, `${folder}.old`)
  cpSync(`${folder}.old`, folder, { recursive: true })
  t.not(await readBootId(disk, folder), before)
})

t.test('so has a file system that is mounted again from the same device', async t => {
  const disk = new (class extends FaultyDisk {
    override async stat (path: string): Promise<FileStat | undefined> {
      return path === '/d' ? { device: 0x11032c, id: 2, size: 0, modifiedMs: 0 } : await super.stat(path)
    }
  })()
  t.equal(await readBootId(disk, '/d'), undefined)
  disk.poke('/proc/sys/kernel/random/boot_id', Buffer.from('a\n'))
  disk.poke('/sys/dev/block/259:300/uevent', Buffer.from('MAJOR=259\nMINOR=300\nDEVNAME=nvme9n1\n'))
  const mount = async (): Promise<string | undefined> => {
    disk.poke('/sys/fs/xfs/nvme9n1', new Uint8Array(0))
    return await readBootId(disk, '/d')
  }
  const first = await mount()
  t.equal(await readBootId(disk, '/d'), first)
  t.not(await mount(), first)
})
