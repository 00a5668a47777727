import t from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import { ClockFile } from '../../../src/broker/clock/clock-file.ts'
import { readWhole, replaceWhole } from '../../../src/storage/disk/checked-file.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'

const run = {
  dateMs: 1_700_000_000_000,
  waits: [{ jumpMs: 86_400_000, leftMs: 5000 }, { jumpMs: 70_000, leftMs: 9000 }]
}

async function newFolder (): Promise<MemoryDisk> {
  const disk = new MemoryDisk({ wallMs: () => run.dateMs })
  await disk.makeFolder('/d/meta')
  return disk
}

t.test('a start finds what the last run has stored, and nothing in a new folder', async t => {
  const disk = await newFolder()
  const file = new ClockFile(disk, '/d')
  t.equal(await file.read(), undefined)
  await file.write(run)
  t.same(await new ClockFile(disk, '/d').read(), run)
  await file.write({ ...run, waits: [] })
  t.same(await new ClockFile(disk, '/d').read(), { ...run, waits: [] })
})

t.test('a power loss just after the first write does not take the file', async t => {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  await disk.makeFolder('/d/meta')
  for (const folder of ['/', '/d']) await disk.syncFolder(folder)
  await new ClockFile(disk, '/d').write(run)
  t.same(await new ClockFile(disk.crash(), '/d').read(), run)
})

t.test("if the file is missing, cut or damaged, the time of an earlier version's file stands in", async t => {
  const disk = await newFolder()
  await replaceWhole(disk, '/d/meta/hard-state', [new Uint8Array(1)])
  const estimate = { dateMs: run.dateMs, waits: [] }
  t.same(await new ClockFile(disk, '/d').read(), estimate)
  const dateMs = run.dateMs - 1000
  t.same(await new ClockFile(disk, '/d').read(dateMs), { ...estimate, dateMs }, 'but does not lie in the future')
  t.same(await new ClockFile(disk, '/d').read(1000), estimate, 'unless the machine has booted in 1970')
  await new ClockFile(disk, '/d').write(run)
  const bytes = (await readWhole(disk, '/d/meta/clock'))!
  for (const damaged of [bytes.subarray(0, 0), bytes.subarray(0, 20), bytes.with(9, 0)]) {
    await replaceWhole(disk, '/d/meta/clock', [damaged])
    t.same(await new ClockFile(disk, '/d').read(), estimate)
  }
})

t.test('gaps outlast the writes of a broker that does not know its feature level yet, and can be removed', async t => {
  const disk = await newFolder()
  const gaps = [[1000, 2000], [3000, Infinity]] as const
  await new ClockFile(disk, '/d').write({ ...run, gaps })
  const file = new ClockFile(disk, '/d')
  await file.read()
  await file.write(run)
  t.same(await new ClockFile(disk, '/d').read(), { ...run, gaps })
  await file.write({ ...run, gaps: [] })
  t.same(await new ClockFile(disk, '/d').read(), run)
})
