import t from 'tap'
import { replaceWhole, syncFile } from '../../../src/storage/disk/checked-file.ts'
import { reportingDisk } from '../../../src/storage/disk/reporting-disk.ts'
import { FaultyDisk } from './faulty-disk.ts'

t.test('each failed change is logged once, and still fails', async t => {
  const operations = ['remove', 'open', 'write', 'write', 'rename', 'sync-folder', 'open', 'write', 'truncate', 'sync']
  for (const [index, operation] of operations.entries()) {
    const faulty = new FaultyDisk()
    let count = 0
    faulty.fault = kind => kind !== 'look' && count++ === index ? 'EIO' : undefined
    const lines: object[] = []
    const disk = reportingDisk(faulty, { error: fields => lines.push(fields) })
    await t.rejects(async () => {
      await replaceWhole(disk, '/d/a', [Uint8Array.of(1)])
      const file = await disk.open('/d/a', 'write')
      file.writeNow([Uint8Array.of(2)], 0)
      await file.truncate(0)
      await syncFile(file)
    }, { code: 'EIO' })
    t.matchOnly(lines, [{ operation, path: /^\/d/, code: 'EIO', reason: /EIO/ }])
  }
})

t.test('a missing file is no failure of the disk', async t => {
  const disk = reportingDisk(new FaultyDisk(), { error: () => t.fail('it was logged') })
  await t.rejects(disk.rename('/d/a', '/d/b'), { code: 'ENOENT' })
})
