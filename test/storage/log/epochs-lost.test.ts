/**
 * Recovery from a leader epoch file that is damaged, missing or out of step with the batches. With wrong terms a
 * replica would grant any vote or accept any append.
 */
import t from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { writeChecked } from '../../../src/storage/disk/checked-file.ts'
import { LeaderEpochs } from '../../../src/storage/log/leader-epochs.ts'
import { defaultLogConfig, Log, type LogConfig, type OpenedLog } from '../../../src/storage/log/log.ts'
import { epochsFormatVersion } from '../../../src/storage/log/recovery/recovery.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { FaultyDisk, losingAll } from '../disk/faulty-disk.ts'
import { batchOf, LogHost } from './kit.ts'

const directory = '/data/topics/t-0'
const path = `${directory}/leader-epochs`
const terms = [1, 1, 3, 3, 3, 4, 4, 6, 6, 6, 6, 9]

async function filled (segmentBytesMax: number): Promise<{ disk: FaultyDisk, host: LogHost }> {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  const host = await LogHost.open({ directory, disk, bootId: 'a', config: { segmentBytesMax } })
  for (const term of terms) host.append(batchOf(1, 40), term)
  await host.flush()
  host.log.checkpoint(host)
  await host.waitFor('none')
  return { disk, host }
}

function open (disk: FaultyDisk): Promise<OpenedLog> {
  return Log.open({
    directory,
    disk,
    pool: new BlockPool(65536, 4096),
    clock: systemClock,
    config: defaultLogConfig,
    bootId: 'a'
  })
}

function termsOf (opened: OpenedLog): unknown {
  if (opened.state === 'damaged') return opened.damage.reason
  return [opened.log.lastTerm, ...terms.map((_, offset) => opened.log.termAt(offset as Offset))]
}

for (const segmentBytesMax of [300, 1 << 20]) {
  t.test(`the terms are read again from batches that are all there: segments of ${segmentBytesMax} bytes`, async t => {
    for (const stop of ['close', 'kill'] as const) {
      const { length } = (await filled(segmentBytesMax)).disk.peek(path)
      for (let at = -1; at < length; at++) {
        const { disk, host } = await filled(segmentBytesMax)
        if (stop === 'kill') { for (let i = 0; i < 2; i++) host.append(batchOf(1, 40), 9) }
        await host.flush()
        if (stop === 'close') await host.log.close()
        const left = stop === 'kill' ? disk.kill() : disk
        if (at < 0) await left.remove(path)
        else {
          const bytes = left.peek(path)
          bytes[at]! ^= 1
          left.poke(path, bytes)
        }
        const opened = await open(left)
        t.strictSame(termsOf(opened), [9, ...terms], `${stop}, byte ${at}`)
        if (opened.state === 'ready') await opened.log.close()
        t.strictSame(termsOf(await open(left)), [9, ...terms], 'and written down')
      }
    }
  })
}

t.test('a log that no longer holds its first batches is damaged without the terms', async t => {
  const { disk, host } = await filled(300)
  host.log.deleteBefore(8 as Offset, host)
  await host.waitFor('start-moved')
  await host.log.close()
  await disk.remove(path)
  t.match(termsOf(await open(disk)), /leader-epochs/)
  // Whoever takes the checkpoint away accepts what there is.
  await disk.remove(`${directory}/checkpoint`)
  const opened = await open(disk)
  t.same(opened.state === 'ready' && [opened.log.lastTerm, opened.log.termAt(8 as Offset), opened.log.logEndOffset], [
    9,
    6,
    12
  ])
})

t.test('an empty log that has begun anew is damaged without the terms', async t => {
  const { disk, host } = await filled(300)
  host.log.restart({ offset: 20 as Offset, previousTerm: 7 as Term, states: Uint8Array.of(1) }, host)
  await host.waitFor('truncated')
  await host.log.close()
  const bytes = disk.peek(path)
  bytes[20]! ^= 1
  disk.poke(path, bytes)
  t.match(termsOf(await open(disk)), /leader-epochs/)
})

t.test('closed segments that do not tell all terms are damage', async t => {
  const { disk, host } = await filled(300)
  const [, second] = host.log.segments
  await host.log.close()
  await disk.remove(path)
  const name = `${directory}/${String(second!.base).padStart(20, '0')}.log`
  const bytes = disk.peek(name)
  disk.poke(name, bytes.subarray(0, bytes.length - 1))
  t.match(termsOf(await open(disk)), /leader-epochs/)
  bytes[15] = 100
  disk.poke(name, bytes)
  t.match(termsOf(await open(disk)), /leader-epochs/)
})

/** As {@link termsOf}, for a log of one batch an offset. */
function termsIn (log: Log): Array<Term | undefined> {
  return Array.from(
    { length: log.logEndOffset - log.firstOffset },
    (_, index) => log.termAt(log.firstOffset + index as Offset)
  )
}

t.test('older batches come where a segment was cut at its beginning, and it stops before a checkpoint says so', async t => {
  for (const how of ['kill', 'crash'] as const) {
    for (const cut of [0, 4]) {
      const disk = new FaultyDisk({ random: seededRandom(1) })
      // Four batches a segment.
      const config = { segmentBytesMax: 4 * batchOf(1, 40).length }
      const host = await LogHost.open({ directory, disk, bootId: 'a', config })
      for (const term of [1, 1, 1, 1, 7, 7]) host.append(batchOf(1, 40), term)
      host.log.flush(host)
      await host.settle(() => host.log.durableEndOffset === 6)
      host.log.truncate(cut as Offset, host)
      await host.waitFor('truncated')
      for (const term of [3, 3, 4]) host.append(batchOf(1, 40), term)
      host.log.flush(host)
      await host.settle(() => host.log.durableEndOffset === cut + 3)
      const again = await LogHost.open({ directory, disk: disk[how](), config, bootId: how === 'kill' ? 'a' : 'b' })
      t.strictSame(termsIn(again.log), [1, 1, 1, 1].slice(0, cut).concat(3, 3, 4), `cut at ${cut}, then a ${how}`)
      t.equal(again.log.lastTerm, 4)
      again.append(batchOf(1, 40), 4)
      await again.flush()
    }
  }
})

/** Writes a list as version 0.1 could leave it. That version's checkpoints end before the checksum at byte 124. */
async function writeOldList (disk: FaultyDisk, entries: readonly number[][]): Promise<void> {
  const list = new LeaderEpochs(entries.map(([term, first]) => ({ term: term as Term, start: first as Offset })))
  await writeChecked(disk, path, epochsFormatVersion, list.encode())
  for (const slot of [0, 512]) disk.overwrite(`${directory}/checkpoint`, slot + 116, new Uint8Array(512 - 116))
}

t.test('a list that an earlier version left wrong is made right from the batches', async t => {
  const real = [2, 2, 3, 3, 3, 3, 5, 5, 5]
  const config = { segmentBytesMax: 2 * batchOf(1, 40).length }
  // By offset: what the list says, and then what it is to say of the batch before the log's start.
  for (const { wrong, start, before } of [
    { wrong: [[4, 0], [5, 6]], start: 0, before: undefined },
    { wrong: [[2, 0], [4, 2], [5, 6]], start: 0, before: undefined },
    { wrong: [[2, 0], [4, 2], [5, 6]], start: 4, before: undefined },
    { wrong: [[2, 0], [3, 2]], start: 2, before: 2 },
    { wrong: [[2, 0], [3, 2], [5, 8]], start: 0, before: undefined }
  ]) {
    for (const stop of ['close', 'kill'] as const) {
      const disk = new FaultyDisk({ random: seededRandom(1) })
      const host = await LogHost.open({ directory, disk, bootId: 'a', config })
      for (const term of real) host.append(batchOf(1, 40), term)
      await host.flush()
      host.log.deleteBefore(start as Offset, host)
      if (start > 0) await host.waitFor('start-moved')
      if (stop === 'close') await host.log.close()
      else {
        host.log.checkpoint(host)
        await host.waitFor('none')
      }
      const left = stop === 'kill' ? disk.kill() : disk
      await writeOldList(left, wrong)
      const again = await LogHost.open({ directory, disk: left, config, bootId: 'a' })
      t.strictSame(termsIn(again.log), real.slice(start), `${JSON.stringify(wrong)} from ${start}, ${stop}`)
      t.equal(again.log.termAt(start - 1 as Offset), before, 'of what nobody can tell any more it says nothing')
      again.append(batchOf(1, 40), 5)
      await again.flush()
      await again.log.close()
    }
  }
})

/** A closed log of four batches a segment, in which terms begin at and between the segments' first offsets. */
const longer = [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 5, 5, 5, 5, 5]
const fourEach: Partial<LogConfig> = { segmentBytesMax: 4 * batchOf(1, 40).length }

async function closedLog (): Promise<FaultyDisk> {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  const host = await LogHost.open({ directory, disk, bootId: 'a', config: fourEach })
  for (const term of longer) host.append(batchOf(1, 40), term)
  await host.flush()
  await host.log.close()
  return disk
}

t.test('a term that is missing in the list begins where its first batch is, also within a segment', async t => {
  for (const wrong of [
    [[1, 0], [2, 3]],
    [[1, 0], [2, 3], [5, 16]],
    [[1, 0], [2, 3], [3, 12], [5, 16]],
    [[1, 0], [2, 3], [3, 14], [5, 17]],
    [[1, 0], [2, 3], [4, 8], [5, 16]]
  ]) {
    const disk = await closedLog()
    await writeOldList(disk, wrong)
    const { log } = await LogHost.open({ directory, disk, config: fourEach, bootId: 'a' })
    t.strictSame(termsIn(log), longer, JSON.stringify(wrong))
  }
})

t.test('a batch whose term is damaged, which no checksum shows, leaves the list as it is', async t => {
  for (const base of [0, 4, 12, 16, 20]) {
    for (const bit of [1, 6]) {
      const disk = await closedLog()
      const name = segmentPath(directory, base as Offset, 'log')
      const bytes = disk.peek(name)
      bytes[15]! ^= 1 << bit
      disk.poke(name, bytes)
      const { log } = await LogHost.open({ directory, disk, config: fourEach, bootId: 'a' })
      t.strictSame([log.lastTerm, ...termsIn(log)], [5, ...longer], `bit ${bit} at ${base}`)
    }
  }
})

t.test('a start does not read the whole log because removed segments are still there', async t => {
  const disk = new FaultyDisk({ random: seededRandom(1) })
  const host = await LogHost.open({ directory, disk, bootId: 'a', config: fourEach })
  for (const term of longer) host.append(batchOf(1, 40), term)
  await host.flush()
  disk.fault = (operation, file) => operation === 'remove' && file.endsWith('.log') ? 'EIO' : undefined
  host.log.deleteBefore(13 as Offset, host)
  await host.waitFor('start-moved')
  host.append(batchOf(1, 40), 5)
  await host.flush()
  const left = disk.kill()
  // Earlier versions removed the terms before the files.
  const trimmed = new LeaderEpochs()
  for (const [offset, term] of longer.entries()) trimmed.assign(term as Term, offset as Offset)
  trimmed.advanceStart(12 as Offset)
  await writeOldList(left, trimmed.entries.map(({ term, start }) => [term, start]))
  const read = new Set<string>()
  left.fault = (operation, file) => {
    if (operation === 'read') read.add(file)
    return undefined
  }
  const { log } = await LogHost.open({ directory, disk: left, config: fourEach, bootId: 'a' })
  t.strictSame(termsIn(log), [...longer.slice(12), 5])
  t.strictSame([0, 4, 8, 12].filter(base => read.has(segmentPath(directory, base as Offset, 'log'))), [12])
})

t.test('a closed segment whose index is lost takes no terms of the next ones along', async t => {
  const config = { segmentBytesMax: 9 << 20, indexIntervalBytes: 4096 }
  const disk = new FaultyDisk()
  const host = await LogHost.open({ directory, disk, config, pool: new BlockPool(1 << 20) })
  const batch = batchOf(1, 1_000_000)
  const real = [1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3, 3, 3, 4, 4]
  for (const term of real) {
    host.append(batch, term)
    await host.flush()
  }
  t.equal(host.log.segmentCount, 3)
  await host.log.close()
  await disk.remove(`${directory}/00000000000000000000.index`)
  const again = await LogHost.open({ directory, disk, config })
  t.strictSame(termsIn(again.log), real)
  await again.log.close()
})

for (const { when, moments } of [{ when: 'written', moments: 20 }, { when: 'under way', moments: 34 }]) {
  t.test(`it stops at any moment while a failed sync takes back a term that a checkpoint counts on, which is ${when}`, async t => {
    // So many that their index entries are saved: what stands before the last one is not read again.
    const terms = [1, 1, ...Array<number>(600).fill(5)]
    for (const operations of Array(moments).keys()) {
      const disk = new FaultyDisk({ random: losingAll })
      const config: Partial<LogConfig> = { flush: 'interval', flushIntervalMs: 1, indexIntervalBytes: 1 }
      const host = await LogHost.open({ directory, disk, bootId: 'a', config })
      for (const term of terms.slice(0, 2)) host.append(batchOf(1, 40), term)
      await host.flush()
      host.log.maintain(10, host)
      await host.waitFor('none')
      for (const term of terms.slice(2)) host.append(batchOf(1, 40), term)
      await host.flush()
      // The index comes before the list of terms.
      disk.delayMs = (_, file) => when === 'under way' && file.endsWith('index') ? 1 : 0
      host.log.checkpoint(host)
      if (when === 'written') await host.waitFor('none')
      let left = Infinity
      const stopped = new Promise<FaultyDisk>(resolve => {
        disk.fault = (operation, file) => {
          if (operation === 'sync' && file.endsWith('.log')) return 'EIO'
          if (left-- === 0) resolve(disk.kill())
          return undefined
        }
      })
      host.log.maintain(20, host)
      await host.waitFor('broken')
      disk.dropFailedPages()
      left = 3 * operations
      host.log.close().catch(() => {})
      const again = await LogHost.open({ directory, disk: await stopped, config, bootId: 'a' })
      t.strictSame(termsIn(again.log), terms.slice(0, again.log.logEndOffset), `after ${operations} operations`)
    }
  })
}
