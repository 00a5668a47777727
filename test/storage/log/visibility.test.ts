/** A log knows where its visible batches start and end, whatever has happened to its files. */
import assert from 'node:assert/strict'
import t from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { writeAt } from '../../../src/storage/disk/checked-file.ts'
import { Checkpoint, checkpointPath, readCheckpoint } from '../../../src/storage/log/recovery/checkpoint.ts'
import { HiddenRuns, keptRuns } from '../../../src/storage/log/hidden-runs.ts'
import { noteRestart } from '../../../src/storage/log/recovery/log-restart.ts'
import { Visibility } from '../../../src/storage/log/visibility.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import fc from '../../support/properties.ts'
import { batchOf, hiddenBatchOf, LogHost } from './kit.ts'

const directory = '/data/topics/t-0'
const config = { segmentBytesMax: 900, indexIntervalBytes: 200 }
const noReplay = { snapshot: () => {}, batch: () => {} }

const visibleEndIn = (isHidden: readonly boolean[], end: number): number =>
  isHidden.slice(0, end).lastIndexOf(false) + 1

async function deleteBefore (host: LogHost, offset: number): Promise<void> {
  host.log.deleteBefore(offset as Offset, host)
  await host.settle(() => host.log.logStartOffset >= offset && host.idle)
}

/** Returns a closed log with messages at 0 to 2 and at 5. */
async function withGap (): Promise<FaultyDisk> {
  const disk = new FaultyDisk()
  const host = await LogHost.open({ directory, disk, config })
  for (const batch of [batchOf(3, 10), hiddenBatchOf(2, 10), batchOf(1, 800)]) host.append(batch)
  await host.flush()
  await host.log.close()
  return disk
}

t.test('the index of runs equals a plain list of offsets', async () =>
  fc.assert(fc.property(fc.array(fc.tuple(fc.nat(40), fc.nat(6)), { maxLength: 30 }), steps => {
    const runs = new HiddenRuns()
    const isHidden = new Array<boolean>(50).fill(false)
    for (const [start, length] of steps) {
      if (length === 6) runs.truncate(start)
      else runs.add(start, start + length)
      isHidden.fill(length < 6, start, length < 6 ? start + length : undefined)
      for (const offset of isHidden.keys()) {
        assert.equal(runs.visibleEnd(offset), visibleEndIn(isHidden, offset))
        assert.equal(runs.skip(offset), isHidden.indexOf(false, offset))
      }
    }
  })))

t.test('the index stays small behind an open transaction, and keeps its run and the long ones', async t => {
  const runs = new HiddenRuns()
  runs.add(3, 4)
  runs.add(10, 1000)
  let countMax = 0
  for (let offset = 1001; offset < 100_000; offset += 3) {
    if (runs.needsPruning) runs.prune(0, offset, [4])
    runs.add(offset, offset + 2)
    countMax = Math.max(countMax, runs.count)
  }
  t.ok(countMax < 3 * (keptRuns.newest + keptRuns.longest))
  t.same([runs.visibleEnd(4), runs.skip(10)], [3, 1000])
  t.ok(runs.completeFrom > 90_000)
})

t.test('the run below the log start outlasts many longer ones', async t => {
  const visibility = new Visibility({ disk: new FaultyDisk(), directory, clock: systemClock }, [])
  visibility.startMoved(5 as Offset, 4 as Offset)
  for (let offset = 10; offset < 10_000; offset += 3) visibility.hide(offset, offset + 2, offset)
  t.equal(visibility.runs.visibleEnd(5), 4)
})

const steps = fc.array(
  fc.tuple(fc.constantFrom('visible', 'hidden', 'hidden', 'delete', 'stop', 'kill', 'power'), fc.nat(1000)),
  { maxLength: 40, size: 'max' }
)

t.test('the visible start and ends are exact through deletions, restarts and power losses', async () =>
  await fc.assert(
    fc.asyncProperty(steps, fc.nat(), async (steps, seed) => {
      let disk = new FaultyDisk({ random: seededRandom(seed) })
      let boot = 0
      const isHidden: boolean[] = []
      const open: number[] = []
      const replay = { ...noReplay, openTransactions: () => open }
      let host = await LogHost.open({ directory, disk, config, replay, bootId: `${boot}` })
      for (const [kind, number] of steps) {
        if (kind === 'visible' || kind === 'hidden') {
          if (number % 5 === 0) open.push(isHidden.length)
          host.append((kind === 'hidden' ? hiddenBatchOf : batchOf)(1 + number % 3, 100))
          while (isHidden.length < host.log.logEndOffset) isHidden.push(kind === 'hidden')
          await host.flush()
        } else if (kind === 'delete') await deleteBefore(host, number % (host.log.highWatermark + 1))
        else {
          if (kind === 'stop') await host.log.close()
          else disk = kind === 'kill' ? disk.kill() : disk.crash()
          if (kind === 'power') boot++
          host = await LogHost.open({ directory, disk, config, replay, bootId: `${boot}` })
        }
        const { log } = host
        assert.equal(log.visibleStart, visibleEndIn(isHidden, log.logStartOffset))
        for (let end = log.logStartOffset; end <= log.logEndOffset; end++) {
          const isKnown = end >= log.highWatermark || open.includes(end)
          assert.equal(isKnown ? log.visibleEnd(end) : await log.findVisibleEnd(end), visibleEndIn(isHidden, end))
        }
      }
      await host.log.close()
    }),
    { numRuns: 30 }
  ))

t.test('the fields that an earlier version has left behind in a checkpoint count for nothing', async t => {
  const disk = await withGap()
  const { state, sequence } = (await readCheckpoint(disk, directory, 0))!
  t.same(state.visible, { start: 0, end: 6 })
  const at = sequence % 2 * 512 + 128
  const leftBehind = disk.peek(checkpointPath(directory)).slice(at, at + 44)
  const earlier = new Checkpoint(disk, directory, 0, sequence + 1)
  await earlier.write({ ...state, logStartOffset: 5 as Offset, visible: undefined }, true)
  await writeAt(await disk.open(checkpointPath(directory), 'write'), [leftBehind], at, true)
  const { log } = await LogHost.open({ directory, disk, config })
  t.same([log.visibleStart, log.visibleEnd(6)], [5, 6])
})

t.test('the longest run is known after a restart, although messages follow it', async t => {
  const input = { directory, disk: new FaultyDisk() }
  const host = await LogHost.open(input)
  for (const offsets of [20_000, 50_000, 30_000]) {
    host.append(hiddenBatchOf(offsets, 10))
    host.append(batchOf(1, 10))
  }
  await host.flush()
  await host.log.close()
  const { log } = await LogHost.open(input)
  t.same([0, 20_000, 20_001, 70_001].map(offset => log.skipHidden(offset)), [0, 20_000, 70_001, 70_001])
})

t.test('a reset that a crash has interrupted keeps the visible start of the leader', async t => {
  const disk = await withGap()
  await noteRestart(disk, directory, { offset: 20 as Offset, previousTerm: 1 as Term, states: Uint8Array.of(17) })
  const { log } = await LogHost.open({ directory, disk, config, visibleStartIn: ([start]) => start as Offset })
  t.same([log.logStartOffset, log.visibleStart, log.visibleEnd(20)], [20, 17, 17])
})

for (const [name, failures, visibleStart] of [['for a while', 5, 3], ['for good', Infinity, 5]] as const) {
  t.test(`a segment that cannot be read ${name} is deleted in the end`, async t => {
    const disk = await withGap()
    const host = await LogHost.open({ directory, disk, config })
    let left = failures
    disk.fault = (operation, path) => operation === 'read' && path.endsWith('.log') && left-- > 0 ? 'EIO' : undefined
    host.log.deleteBefore(5 as Offset, host)
    for (let round = 0; round < 100; round++) {
      await host.settle(() => host.idle)
      host.log.maintain(0, host)
    }
    t.same([host.log.firstOffset, host.log.visibleStart], [5, visibleStart])
  })
}
