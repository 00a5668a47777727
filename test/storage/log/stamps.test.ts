/** A batch's offset and term, which no checksum covers, never overrule the files that have one. */
import t from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import type { Term } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { defaultLogConfig, Log } from '../../../src/storage/log/log.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { batchOf, LogHost } from './kit.ts'

const directory = '/data/topics/t-0'
const segment = `${directory}/00000000000000000000`
const batchBytes = batchOf(1, 40).length
const [offsetAt, termAt] = [7, 15]

/** Returns what a kill leaves of a log whose checkpoint covers the batches of the terms `covered`. */
async function killed (covered: number[], later: number[] = [], indexIntervalBytes = 4096): Promise<FaultyDisk> {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  const options = { directory, disk, bootId: 'a', config: { indexIntervalBytes } }
  const first = await LogHost.open(options)
  for (const term of covered) first.append(batchOf(1, 40), term)
  await first.flush()
  await first.log.close()
  const host = await LogHost.open(options)
  for (const term of later) host.append(batchOf(1, 40), term)
  if (later.length > 0) await host.flush()
  const left = disk.kill()
  // Preallocated zeros make recovery scan the file.
  left.overwrite(`${segment}.log`, (covered.length + later.length) * batchBytes, new Uint8Array(100))
  return left
}

async function open (disk: FaultyDisk, hasOthers: boolean, savedTerm?: number): Promise<object | string> {
  let hasLogLoss = false as boolean
  const opened = await Log.open({
    directory,
    disk,
    pool: new BlockPool(65536, 4096),
    clock: systemClock,
    config: defaultLogConfig,
    bootId: 'a',
    hasOthers,
    savedTerm: async () => savedTerm as Term | undefined,
    onLoss: async () => {
      hasLogLoss = true
    }
  })
  if (opened.state === 'damaged') return 'damaged'
  const { logEndOffset: end, lastTerm, damage } = opened.log
  return { end, lastTerm, ...hasLogLoss && { hasLogLoss }, ...damage.count > 0 && { awaitsRepair: true } }
}

t.test('a wrong term or offset below the checkpoint is damage, which other replicas can repair', async t => {
  for (const batch of [0, 1, 3]) {
    for (const [at, mask] of [[termAt, 64], [termAt, 1], [termAt - 3, 128], [offsetAt, 64], [offsetAt, 1]] as const) {
      const disk = await killed([1, 2, 2, 3])
      disk.decay(`${segment}.log`, batch * batchBytes + at, mask)
      t.same(await open(disk, false, 3), 'damaged')
      t.same(await open(disk, true, 3), { end: 4, lastTerm: 3, awaitsRepair: true }, `batch ${batch}, byte ${at}`)
    }
  }
})

t.test('a wrong offset or a descending term above the checkpoint is damage, so nothing is cut off', async t => {
  for (const [batch, at, mask] of [[2, termAt, 64], [3, termAt, 2], [2, offsetAt, 64], [3, offsetAt, 64]] as const) {
    const disk = await killed([1, 2], [3, 3])
    disk.decay(`${segment}.log`, batch * batchBytes + at, mask)
    for (const hasOthers of [false, true]) {
      t.same(await open(disk, hasOthers, 3), 'damaged', `batch ${batch}, byte ${at}`)
    }
  }
})

t.test('too high a term in the last batch ends the log of a replica, which then does not vote', async t => {
  const disk = await killed([1, 2], [3, 3])
  disk.decay(`${segment}.log`, 3 * batchBytes + termAt, 64)
  t.same(await open(disk, false, 3), 'damaged')
  t.same(await open(disk, true, 3), { end: 3, lastTerm: 3, hasLogLoss: true })
})

t.test('a follower that has appended before it saved the term has no damage', async t => {
  t.same(await open(await killed([1, 2], [3, 3]), true, 2), { end: 2, lastTerm: 2, hasLogLoss: true })
  t.same(await open(await killed([1, 3], [3, 3]), true, 2), { end: 4, lastTerm: 3 }, 'a listed term needs no vote')
})

t.test('a log without a saved term, such as a restored one, keeps its terms', async t => {
  t.same(await open(await killed([1, 2], [7, 9]), false), { end: 4, lastTerm: 9 })
})

t.test('a wrong last entry of the index is no damage of the log', async t => {
  for (const [fromEnd, mask] of [[1, 1], [5, 64]] as const) {
    const disk = await killed([1, 2, 2, 3], [], 1)
    disk.decay(`${segment}.index`, disk.peek(`${segment}.index`).length - fromEnd, mask)
    t.same(await open(disk, false, 3), { end: 4, lastTerm: 3 })
  }
})
