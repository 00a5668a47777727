/** Truncations and resets of a log whose disk is full. */
import t from 'tap'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { borrowingDisk } from '../../../src/storage/disk/borrowing-disk.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { batchOf, LogHost } from './kit.ts'

const directory = '/data/topics/t-0'
const config = { segmentBytesMax: 1 << 20 }

/** Appends uncommitted batches, of which five fill a segment. */
async function write (host: LogHost, count: number, term = 1): Promise<void> {
  for (let i = 0; i < count; i++) host.append(batchOf(1, 200_000), term)
  host.log.flush(host)
  await host.rest()
}

t.test('a truncation keeps the indexes that a roll could not save', async t => {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  const host = await LogHost.open({ directory, disk, config })
  disk.fault = (operation, path) => operation === 'write' && path.includes('index') ? 'ENOSPC' : undefined
  await write(host, 7)
  host.log.truncate(4 as Offset, host)
  await host.waitFor('truncated')
  const { index, maxTimestamp } = host.log.segments[0]!
  t.same([index!.count, maxTimestamp], [3, 1000])
})

t.test('where an overwrite needs new space, only the checkpoint of a deletion borrows', async t => {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  let loans = 0
  const borrow = async (): Promise<boolean> => ++loans > 0
  const host = await LogHost.open({ directory, disk, config, borrowingDisk: borrowingDisk(disk, '/data', borrow) })
  await write(host, 7)
  host.log.checkpoint(host)
  await host.rest()
  disk.capacity = disk.usedBytes
  disk.fault = operation => operation === 'write' && loans === 0 ? 'ENOSPC' : undefined
  host.log.advanceHighWatermark(7 as Offset)
  host.log.checkpoint(host)
  await host.rest()
  t.equal(loans, 0)
  host.log.deleteBefore(5 as Offset, host)
  await host.rest()
  t.same([loans, host.log.firstOffset], [1, 5])
})

for (const isInterrupted of [false, true]) {
  t.test(`${isInterrupted ? 'an interrupted' : 'a'} reset borrows if others take the space that it frees`, async t => {
    const disk = new FaultyDisk({ random: seededRandom(1) })
    let hasLoan = false
    let loansLeft = isInterrupted ? 1 : Infinity
    const borrow = async (): Promise<boolean> => (hasLoan = loansLeft-- > 0)
    const input = { directory, disk, config, borrowingDisk: borrowingDisk(disk, '/data', borrow) }
    let host = await LogHost.open(input)
    await write(host, 7)
    disk.capacity = disk.usedBytes + 10_000
    let hasSegment = false
    disk.fault = (operation, path) => {
      const createsSegment = operation === 'open' && path.endsWith('100.log') && !hasSegment
      if (!createsSegment && (operation !== 'write' || path.endsWith('checkpoint'))) return undefined
      if (!hasLoan) return 'ENOSPC'
      hasLoan = false
      hasSegment ||= createsSegment
      return undefined
    }
    await write(host, 1)
    host.log.restart({ offset: 100 as Offset, previousTerm: 1 as Term, states: Uint8Array.of(1) }, host)
    await host.rest()
    if (isInterrupted) {
      t.equal(host.log.rejection, 'broken')
      await host.log.close()
      loansLeft = Infinity
      host = await LogHost.open(input)
    }
    t.same([host.log.rejection, host.log.logEndOffset], [undefined, 100])
    await write(host, 1)
    t.equal(host.log.rejection, 'full', 'batches do not borrow')
  })
}

for (const isLowered of [false, true]) {
  for (const [next, end] of [['nothing', 8], ['an append', 9], ['a retry', 4]] as const) {
    t.test(`a truncation lacks space ${isLowered ? 'after' : 'before'} its checkpoint, and ${next} follows`, async t => {
      const disk = new FaultyDisk({ random: seededRandom(1) })
      const host = await LogHost.open({ directory, disk, config })
      await write(host, 7)
      if (isLowered) host.log.checkpoint(host)
      await host.rest()
      await write(host, 1, 2)
      disk.fault = (operation, path) => operation === 'write' && !path.endsWith('checkpoint') ? 'ENOSPC' : undefined
      await write(host, 1, 2)
      host.log.truncate(4 as Offset, host)
      await host.rest()
      t.same([host.log.rejection, host.log.logEndOffset], ['full', 8])
      disk.fault = undefined
      if (next === 'a retry') host.log.truncate(4 as Offset, host)
      if (next === 'an append') {
        host.log.maintain(1000, host)
        await host.waitFor('ready')
        await write(host, 1, 2)
      }
      await host.rest()
      const { log } = await LogHost.open({ directory, disk: disk.crash(), config })
      t.same([log.logEndOffset, log.lastTerm], [end, end > 7 ? 2 : 1])
    })
  }
}
