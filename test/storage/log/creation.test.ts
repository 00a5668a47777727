/** The creation of a log, interrupted at each of its steps. */
import t from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { firstSeed } from '../../support/seeds.ts'
import { batchOf, LogHost } from './kit.ts'

const directory = '/d/topics/a-0'

/** Opens the log, which starts with the state `first` if it is new. Returns it with the state that it has. */
async function open (disk: FaultyDisk, first: number): Promise<[LogHost, number | undefined]> {
  const states: number[] = []
  const replay = {
    first: () => Uint8Array.of(first),
    snapshot: (bytes: Uint8Array) => states.push(...bytes),
    batch: () => {}
  }
  const host = await LogHost.open({ directory, disk, replay })
  return [host, states[0]]
}

async function newDisk (seed: number): Promise<FaultyDisk> {
  const disk = new FaultyDisk({ random: seededRandom(firstSeed + seed), keepsFailedExtents: true })
  await disk.makeFolder('/d/topics')
  disk.counts.clear()
  return disk
}

const whole = await newDisk(0)
await open(whole, 1)
const counts = Object.fromEntries(whole.counts)
const steps = Object.values(counts).reduce((sum, count) => sum + count)

t.test('a new log opens each file once, and reads none', async t => {
  t.match(counts, { open: 3, write: 2, 'sync-folder': 3, read: undefined, rename: undefined, remove: undefined })
})

const endings: Readonly<Record<string, (disk: FaultyDisk) => FaultyDisk>> = {
  'a failure': disk => disk,
  'a kill': disk => disk.kill(),
  'a power loss': disk => disk.crash(true)
}
for (const [name, end] of Object.entries(endings)) {
  t.test(`after ${name} at any step, the log has one first state and keeps what it acknowledges`, async t => {
    const wrong: string[] = []
    const states = new Set<number | undefined>()
    for (let run = 0; run < 8 * steps; run++) {
      let disk = await newDisk(run)
      let left = run % steps
      disk.fault = () => left-- > 0 ? undefined : 'EIO'
      await open(disk, 1).catch(() => {})
      disk.fault = undefined
      disk = end(disk)
      const [host, state] = await open(disk, 2)
      states.add(state)
      host.append(batchOf(1, 100))
      await host.flush()
      const [{ log }, kept] = await open(disk.crash(true), 3)
      if (kept !== state || log.logEndOffset !== 1) wrong.push(`run ${run}: state ${kept}, end ${log.logEndOffset}`)
    }
    t.same(wrong, [])
    t.same([...states].sort(), [1, 2])
  })
}
