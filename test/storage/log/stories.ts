/** The stories whose transcripts are in `transcripts`. Each goes to both sides of the bounds that it meets. */
import { setImmediate } from 'node:timers/promises'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { writeChecked } from '../../../src/storage/disk/checked-file.ts'
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import { journalTuning, ThreadJournals } from '../../../src/storage/log/journal/thread-journals.ts'
import { LeaderEpochs } from '../../../src/storage/log/leader-epochs.ts'
import type { FlushMode, ReadPlan } from '../../../src/storage/log/log.ts'
import { planFiller } from '../../../src/storage/log/reading/read-plan.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { findTimestamp } from '../../../src/storage/log/reading/timestamp-search.ts'
import { epochsFormatVersion, epochsPath } from '../../../src/storage/log/recovery/recovery.ts'
import { scanFile } from '../../../src/storage/log/recovery/scan.ts'
import { Scrubber } from '../../../src/storage/log/recovery/scrub.ts'
import { offsetName, segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { adjust } from '../../sim/undo.ts'
import { keyed, marker, roundOf } from './compaction-kit.ts'
import { batchOf, hiddenBatchOf, LogHost, readOnce, readPlan } from './kit.ts'
import { directory, type Transcript } from './transcript.ts'

type Story = (story: Transcript) => Promise<void>

const at = (offset: number): Offset => offset as Offset
const statesAt = (offset: number, bytes = 3) => ({ offset: at(offset), bytes: new Uint8Array(bytes).fill(offset) })
/** A batch with one value of 100 bytes has 170 bytes, so six of them fill a segment exactly. */
const small = { segmentBytesMax: 1020, indexIntervalBytes: 340 }

const life = (flush: FlushMode): Story => async story => {
  const replay = {
    snapshot: (bytes: Uint8Array) => story.note(`snapshot [${bytes.join()}]`),
    batch: (bytes: Uint8Array) => story.note(`replay ${bytes[7]}`)
  }
  await story.open({ ...small, flush }, { replay })
  await story.append(1, 100)
  await story.maintainAt(999, 1000)
  await story.append(5, 100)
  await story.maintainAt(1999, 2000, 30_998, 30_999)
  await story.commit()
  await story.step('checkpoint with states', host => host.log.checkpoint(host, statesAt(6)))
  await story.step('checkpoint without changes', host => host.log.checkpoint(host))
  await story.append(9, 100, 2)
  await story.step('quick checkpoint with a new term', host => host.log.tryQuickCheckpoint(host, story.nowMs))
  await story.step('checkpoint with states', host => host.log.checkpoint(host, statesAt(13)))
  await story.step('save rows', host => host.log.saveStore(statesAt(6), host))
  await story.append(1, 100, 2)
  await story.step('quick checkpoint', host => host.log.tryQuickCheckpoint(host, story.nowMs))
  await story.reopen('kill')
  await story.step('truncate into a closed segment', host => host.log.truncate(at(10), host))
  await story.append(1, 100, 3)
  await story.step('sync now', host => host.log.maintain(story.nowMs, host, true))
  await story.commit()
  await story.step('delete before 7', host => host.log.deleteBefore(at(7), host))
  await story.step('newest rows', async ({ log }) => (await log.newestStore())?.offset)
  await story.reopen('close')
  await story.step('change the flush mode', host => {
    host.log.configure({ ...host.log.config, flush: flush === 'always' ? 'os' : 'always' })
  })
  await story.append(2, 100, 3)
  await story.maintainAt(40_000)
  await story.append(1, 100, 3)
  await story.reopen('power loss')
  await story.step('start anew at 50', host => {
    host.log.restart({ offset: at(50), previousTerm: 4 as Term, states: Uint8Array.of(50) }, host)
  })
  await story.append(1, 100, 4)
  await story.reopen('kill')
}

const indexes: Story = async story => {
  await story.open({ flush: 'os', indexIntervalBytes: 1 })
  for (const count of [512, 1, 511]) {
    await story.append(count, 1)
    await story.step('quick checkpoint', host => host.log.tryQuickCheckpoint(host, 0))
    await story.step('checkpoint', host => host.log.checkpoint(host))
  }
  await story.step('checkpoint beside unwritten batches', host => {
    for (let i = 0; i < 2; i++) host.append(batchOf(1, 1))
    host.log.checkpoint(host, statesAt(1))
  })
  await story.append(1, 1)
  await story.step('sync now', host => host.log.maintain(0, host, true))
  await story.step('checkpoint', host => host.log.checkpoint(host))
  await story.append(3, 1)
  await story.reopen('kill')
  await story.append(3, 1)
  await story.step('end the segment', host => host.log.endSegment(host))
  for (const kind of ['index', 'timeindex'] as const) {
    await story.step(`lose the ${kind}`, async () => await story.disk.remove(segmentPath(directory, 0, kind)))
    await story.reopen('kill')
  }
  await story.step('lose the terms', async () => await story.disk.remove(`${directory}/leader-epochs`))
  await story.reopen('kill')
  await story.step('lose the checkpoint', async () => await story.disk.remove(`${directory}/checkpoint`))
  await story.reopen('power loss')
}

const zeros: Story = async story => {
  await story.open({ segmentBytesMax: 400_000 })
  // These batches have 65,536 bytes and one more.
  for (const bytes of [100, 65_464, 100, 65_464, 65_465, 65_464, 100, 65_464, 65_464, 10_000]) {
    await story.append(1, bytes)
  }
  await story.reopen('power loss')
  await story.step('flush mode os', ({ log }) => log.configure({ ...log.config, flush: 'os' }))
  await story.maintainAt(0)
  for (const nowMs of [0, 0, 100, 201, 202, 203]) {
    story.nowMs = nowMs
    await story.append(1, 60_000)
  }
  await story.reopen('kill')
}

const slowDisk: Story = async story => {
  await story.open({ flush: 'os' })
  const appendAt = async (nowMs: number, blockingMs: number): Promise<void> => {
    Object.assign(story, { nowMs, blockingMs })
    await story.step(`a write at ${nowMs} would block for ${blockingMs} ms`, host => {
      host.append(batchOf(1, 1))
      host.log.flush(host)
    })
  }
  const writes = [[0, 25], [100, 5], [200, 25], [1020, 6], [1100, 40], [2020, 6], [3025, 0], [3026, 0]] as const
  for (const [nowMs, blockingMs] of writes) await appendAt(nowMs, blockingMs)
  await story.step('checkpoint', host => host.log.checkpoint(host))
  for (const [nowMs, blockingMs] of [[4000, 5], [4100, 6], [34_105, 0], [34_106, 0]] as const) {
    Object.assign(story, { nowMs, blockingMs })
    await story.step(`quick checkpoint at ${nowMs}`, host => host.log.tryQuickCheckpoint(host, nowMs))
  }
}

const failures: Story = async story => {
  await story.open(small)
  await story.append(1, 100)
  const failOnce = (failing: string, code = 'EIO'): void => {
    story.disk.fault = operation => {
      if (operation !== failing) return undefined
      story.disk.fault = undefined
      return code
    }
  }
  for (let i = 0; i < 3; i++) {
    failOnce('sync')
    await story.append(1, 100)
  }
  await story.maintainAt(0, 1999, 2000)
  failOnce('write')
  await story.append(1, 100)
  await story.maintainAt(3000, 6999, 7000)
  await story.append(13, 100)
  await story.commit()
  story.disk.capacity = story.disk.usedBytes
  await story.append(1, 700)
  await story.step('end the segment', host => host.log.endSegment(host))
  for (const freeBytes of [(4 << 20) - 1, 4 << 20]) {
    story.disk.capacity = story.disk.usedBytes + freeBytes
    await story.maintainAt(story.nowMs + 100)
  }
  story.disk.capacity = Infinity
  await story.step('truncate behind unwritten batches', host => {
    for (let i = 0; i < 2; i++) host.append(batchOf(1, 100))
    host.log.truncate(at(15), host)
  })
  failOnce('write', 'ENOSPC')
  await story.step('start anew on a full disk', host => {
    host.log.restart({ offset: at(50), previousTerm: 1 as Term, states: Uint8Array.of(50) }, host)
  })
  await story.maintainAt(8000)
  await story.step('close during a write', async host => {
    host.append(batchOf(1, 100))
    host.log.flush(host)
    host.drain()
    await host.log.close()
  })
  await story.open()
  failOnce('write', 'ENOSPC')
  await story.reopen('close')
}

const fullSnapshots: Story = async story => {
  await story.open(small, { keptFrom: () => story.host?.log.snapshotOffset ?? 0 })
  await story.quietly('fill three segments, and save states at 2', async () => {
    await story.append(19, 100)
    await story.commit()
    await story.step('', host => host.log.checkpoint(host, statesAt(2, 500)))
  })
  for (const [start, offset] of [[5, 19], [12, 5], [12, 11], [12, 19]] as const) {
    story.disk.capacity = Infinity
    await story.step(`delete before ${start}`, host => host.log.deleteBefore(at(start), host))
    story.disk.capacity = story.disk.usedBytes
    await story.step(`save states at ${offset} on a full disk`, host => host.log.checkpoint(host, statesAt(offset)))
    await story.maintainAt(0)
  }
}

const reads: Story = async story => {
  await story.quietly('write batches of 10,070 bytes, and two hidden ones at 30', async () => {
    await story.open(
      { flush: 'os', segmentBytesMax: 250_000, indexIntervalBytes: 30_000 },
      { pool: new BlockPool(65_536, 32_768) }
    )
    await story.append(30, 9998)
    for (let i = 0; i < 2; i++) story.host.append(hiddenBatchOf(1, 40_000))
    story.nowMs = 1000
    await story.append(12, 9998, 2)
    story.nowMs = 2000
    await story.append(4, 100, 2)
    await story.commit()
  })
  const reader = new SegmentReader({ disk: story.disk, clock: story.clock, filesMax: 2 })
  const readWith = async (plan: ReadPlan | undefined, maxBytes: number): Promise<string> => {
    if (plan === undefined) return 'nothing'
    const { batches, next } = await readOnce(reader, directory, plan, maxBytes)
    const { position, bytes, indexHint } = plan
    const flags = [plan.memory !== undefined && 'memory', plan.hot && 'hot', plan.continues && 'continues']
    return `${batches.length} batches to ${next}, planned ${bytes}@${position} to ${indexHint} ${flags.filter(Boolean)}`
      .trim()
  }
  const read = async (offset: number, maxBytes: number, end = 48): Promise<void> =>
    await story.step(
      `read ${maxBytes} bytes of ${offset} to ${end}`,
      async ({ log }) => await readWith(log.read(at(offset), maxBytes, at(end)), maxBytes)
    )
  const cases: Array<[offset: number, maxBytes: number, end?: number]> = [
    [0, 20_140],
    [2, 20_139],
    [3, 1],
    [8, 50_000],
    [13, 100_000, 15],
    [22, 100_000, 24],
    [23, 100_000],
    [24, 30_000],
    [29, 200_000],
    [30, 1],
    [30, 50_000],
    [33, 60_000],
    [42, 1],
    [44, 340],
    [46, 339],
    [44, 1000, 47],
    [48, 1]
  ]
  for (const [offset, maxBytes, end] of cases) await read(offset, maxBytes, end)
  for (const [offset, maxBytes, end] of [[4, 25_000, 48], [4, 100_000, 6], [29, 20_000, 48]] as const) {
    await story.step(`read ${maxBytes} bytes of ${offset} to ${end} for a follower`, async ({ log }) => {
      const plan = log.readStored(at(offset), maxBytes, at(end))!
      return await readWith({ ...plan, forReplica: { endPosition: end < 24 ? 0 : undefined } }, maxBytes)
    })
  }
  await story.step('read a filler', async ({ log }) => {
    const plan = planFiller(at(30), at(32), log)
    return `term ${plan.fillerTerm}, ${await readWith(plan, 1)}`
  })
  for (const [nowMs, blockingMs] of [[3000, 2], [3100, 3], [4102, 0], [4103, 0]] as const) {
    Object.assign(story, { nowMs, blockingMs })
    await read(5, 1)
  }
  for (const [count, blockingMs] of [[3, 0], [9, 1], [3, 101], [2, 0]] as const) {
    story.blockingMs = blockingMs
    await story.step(`read ${count} pieces that block for ${blockingMs} ms`, async ({ log }) => {
      const pieces = Array.from({ length: count }, (_, index) => ({ position: index * 10_070 + 7, bytes: 1 }))
      const plan = log.read(at(0), 1, at(48))!
      return (await new Promise<Uint8Array>(resolve => reader.readPieces(directory, plan, pieces, resolve))).join()
    })
  }
  for (const [timestamp, end] of [[0, 48], [6, 48], [23, 48], [24, 48], [30, 48], [1005, 37], [2004, 48]] as const) {
    await story.step(
      `find time ${timestamp} below ${end}`,
      async ({ log }) => await findTimestamp(story.disk, log.timestampPlan(1_000_000 + timestamp, at(end))) ?? null
    )
  }
  for (const end of [48, 38, 32, 24, 10]) {
    await story.step(
      `find the latest time below ${end}`,
      async ({ log }) => await findTimestamp(story.disk, log.timestampPlan(Infinity, at(end)))
    )
  }
  await story.step('reads that find nothing, and the files and buffers that the reader then holds', async ({ log }) => {
    const plan = log.read(at(5), 1, at(48))!
    for (let i = 0; i < 3; i++) await readPlan(reader, directory, plan, 1, false)
    await readPlan(reader, directory, { ...plan, position: 241_620, bytes: 60, indexed: true }, 1)
    return [reader.openFiles, reader.bufferBytes]
  })
  await story.step(
    'a filler has at most 31 bits of offsets',
    ({ log }) => planFiller(at(1), at(2 ** 32), log).endOffset
  )
  await story.step('pieces of a file that is not open', async ({ log }) => {
    reader.forget(directory)
    const [plan, pieces] = [log.read(at(0), 1, at(48))!, [{ position: 10_077, bytes: 1 }]]
    return (await new Promise<Uint8Array>(resolve => reader.readPieces(directory, plan, pieces, resolve))).join()
  })
  story.disk.flip(segmentPath(directory, 24, 'log'), 25_000)
  for (const bytes of [241_679, 241_680]) {
    await story.step(`scrub from byte ${bytes}, with damage at 26`, async ({ log }) => {
      const scrubber = new Scrubber()
      scrubber.seek(log, bytes)
      const found = []
      for (let scan = scrubber.next(log); scan !== undefined; scan = scrubber.next(log)) {
        found.push(scrubber.done(scan, await scanFile(story.disk, scan))?.offset ?? 'sound')
      }
      return found
    })
  }
  await story.reopen('close')
  await story.step('find the visible end below 32', async ({ log }) => await log.findVisibleEnd(at(32)))
}

const retention: Story = async story => {
  await story.open(
    { ...small, retentionMs: 5000, segmentMs: 100_000 },
    { onExpired: expired => story.note(JSON.stringify(expired)) }
  )
  await story.quietly('write a segment each second', async () => {
    for (story.nowMs = 0; story.nowMs < 5000; story.nowMs += 1000) await story.append(6, 100)
    await story.commit()
    await story.reopen('close')
  })
  const apply = async (nowMs: number, limit = Infinity, hiddenBytes = 0): Promise<void> =>
    await story.step(`retention at ${nowMs} below ${limit}, with ${hiddenBytes} hidden bytes`, host => {
      story.nowMs = nowMs
      for (let i = 0; i < 2; i++) host.log.applyRetention(story.clock.wallMs(), host, limit, hiddenBytes)
    })
  await apply(5005)
  await apply(5006, 5)
  await apply(5006, 6)
  story.host.log.configure({ ...story.host.log.config, retentionBytes: 2040 })
  await apply(5006, Infinity, 1021)
  await apply(6006)
  await apply(9005)
  await apply(9006)
  await apply(9006)
}

const compaction: Story = async story => {
  await story.open({ segmentBytesMax: 600, indexIntervalBytes: 100 })
  const write = async (...segments: string[]): Promise<void> =>
    await story.quietly(`write ${segments.join(' | ')}`, async () => {
      for (const keys of segments) {
        // A capital letter deletes its key, and a dot commits a transaction.
        for (const key of keys) {
          const value = key < 'a' ? null : key.repeat(20)
          story.host.append(key === '.' ? marker(1, true) : keyed([{ key: key.toLowerCase(), value }]))
        }
        await story.append(0, 0)
        await story.step('', host => host.log.endSegment(host))
      }
      await story.commit()
    })
  const round = async (changes: Parameters<typeof roundOf>[1] = {}): Promise<void> => {
    await story.step(
      `round ${JSON.stringify(changes)}`,
      host => host.log.compaction.start(roundOf(host, changes), host)
    )
    await story.step(
      'segments that are read from memory',
      ({ log }) =>
        log.segments.flatMap(({ base }) => log.readStored(base, 1, log.logEndOffset)?.memory === undefined ? [] : base)
    )
    await story.step(
      'outcome',
      ({ log: { compaction: { outcome, cleaned } } }) => Object.values({ ...outcome, ...cleaned }).join(' ')
    )
  }
  await write('abc', 'ab.', 'Cd', 'ea')
  await round({ cleanTo: at(6) })
  await round({ cleanTo: at(6) })
  await round({ expires: true })
  await story.step('save progress twice', host => [1, 2].map(edition => host.log.compaction.save({ edition }, host)))
  await story.reopen('close')
  for (let i = 0; i < 2; i++) await story.step('load times', host => host.log.compaction.loadTimes(host))
  await round({ purgeBelow: 5 })
  await round({ purgeBelow: 10, limit: at(6) })
  await round({ purgeBelow: 10 })
  await write('fgh', 'h')
  await story.step('a round cannot remove the inputs that it has merged', host => {
    story.disk.fault = (operation, path) => operation === 'remove' && path.endsWith('.log') ? 'EIO' : undefined
    host.log.compaction.start(roundOf(host), host)
  })
  await story.reopen('kill')
  await round()
  await write('ij', 'i')
  for (const [retentionMs, retentionBytes] of [[0, -1], [-1, 0], [-1, -1]] as const) {
    story.host.log.configure({ ...story.host.log.config, retentionMs, retentionBytes })
    await story.quietly(
      `write k | k, and a round with retention ${retentionMs} ms and ${retentionBytes} bytes`,
      async () => {
        await write('k', 'k')
        await round({ expires: true })
      }
    )
  }
}

const largeCompaction: Story = async story => {
  await story.quietly(
    'write 12 keys with 128 KiB, then 20 with 64 KiB, and replace the last but one of each',
    async () => {
      await story.open({ flush: 'os', indexIntervalBytes: 131_072 })
      for (const [name, count, bytes] of [['a', 12, 131_072], ['b', 20, 65_536]] as const) {
        for (let i = 0; i < count; i++) {
          story.host.append(keyed([{ key: name + i.toString(32), value: 'v'.repeat(bytes - 74) }]))
        }
        story.host.append(keyed([{ key: name + (count - 2).toString(32), value: 'v' }]))
      }
      await story.append(0, 0)
      await story.step('', host => host.log.endSegment(host))
      await story.commit()
    }
  )
  await story.step('round', host => host.log.compaction.start(roundOf(host), host))
}

const busyLog: Story = async story => {
  await story.open({ ...small, flush: 'interval' }, { keptFrom: () => 6 })
  await story.append(14, 100)
  const aborted = (host: LogHost) => [{
    segment: host.log.segments[0]!,
    ranges: [{ producerId: 1, first: 0, marker: 1 }]
  }]
  const askTwice = (host: LogHost): unknown => {
    for (let i = 0; i < 2; i++) {
      host.log.checkpoint(host, statesAt(6 + i))
      host.log.saveStore(statesAt(6 + i), host)
      host.log.saveAborted(aborted(host), host)
      host.log.maintain(story.nowMs += 1000, host)
    }
    return [host.log.needsCheckpoint, host.log.compaction.save({}, host), host.log.tryQuickCheckpoint(host, 0)]
  }
  await story.step('ask for everything twice', askTwice)
  await story.step('and again during a truncation', host => {
    host.log.truncate(at(13), host)
    host.log.endSegment(host)
    return askTwice(host)
  })
  await story.commit()
  await story.step('delete before 12, although the owner keeps 6', host => host.log.deleteBefore(at(12), host))
  await story.step('segments', ({ log }) => [log.readableSegments.map(({ base }) => base), log.bytes, log.closedEnd])
  await story.step(
    'reads around the start',
    ({ log }) =>
      [5, 6, 11, 12].map(offset =>
        [log.read, log.readStored].map(read => read.call(log, at(offset), 1, at(13))?.offset)
      )
  )
  story.disk.fault = (operation, path) => operation === 'write' && path.includes('index') ? 'EIO' : undefined
  await story.append(6, 100)
  story.disk.fault = undefined
  await story.step('a checkpoint writes the missing indexes', host => host.log.checkpoint(host))
  await story.step('unwritten batches of two segments are read from memory, a block at a time', host => {
    for (let i = 0; i < 7; i++) host.append(batchOf(1, 100))
    return [18, 19, 20, 24].map(offset => host.log.readStored(at(offset), 10_000, at(26))?.memory?.length)
  })
  await story.step('start anew while a sync runs', host => {
    host.log.maintain(story.nowMs += 1000, host)
    host.log.restart({ offset: at(50), previousTerm: 1 as Term, states: Uint8Array.of(50) }, host)
    return host.log.needsCheckpoint
  })
  await story.step('save the last rows', async ({ log }) => await log.saveLastStore(statesAt(50)))
}

/** Each case damages a new log of three segments and terms. A checkpoint covers its first `synced` batches. */
const damage: Story = async story => {
  const path = (base: number): string => segmentPath(directory, base, 'log')
  const cut = async (base: number, size: number): Promise<void> => {
    const file = await story.disk.open(path(base), 'write')
    await file.truncate(size)
    await file.close()
  }
  const remove = async (name: string): Promise<void> => await story.disk.remove(`${directory}/${name}`)
  const mark = (offset: number): void =>
    story.disk.poke(`${directory}/${offsetName(offset)}.suspect`, new Uint8Array(0))
  const cases: Array<[what: string, flush: FlushMode, synced: number, isReboot: boolean, harm: () => unknown]> = [
    ['the last batch is torn', 'always', 8, false, () => cut(12, 679)],
    ['the last batch is torn', 'os', 8, false, () => cut(12, 679)],
    ['the last batch is torn', 'os', 8, true, () => cut(12, 679)],
    ['a bit is wrong before a sound batch', 'always', 8, false, () => story.disk.flip(path(12), 400)],
    ['a bit is wrong before a sound batch', 'always', 8, true, () => story.disk.flip(path(12), 400)],
    ['a bit is wrong before a sound batch', 'os', 8, true, () => story.disk.flip(path(12), 400)],
    ['an unsynced segment is short', 'os', 8, true, () => cut(6, 850)],
    ['a closed segment is short', 'always', 8, true, () => cut(6, 850)],
    ['a synced batch is gone', 'os', 8, true, () => cut(6, 339)],
    ['a synced batch is wrong', 'os', 8, true, () => story.disk.flip(path(6), 339)],
    ["the checkpoint's segment is gone", 'always', 16, false, () => story.disk.remove(path(12))],
    ['the terms are gone', 'always', 12, true, () => remove('leader-epochs')],
    ['the terms are gone', 'always', 16, true, () => remove('leader-epochs')],
    ['the terms are wrong', 'always', 16, true, async () => {
      const wrong = new LeaderEpochs([{ term: 1 as Term, start: at(0) }, { term: 2 as Term, start: at(4) }])
      await writeChecked(story.disk, epochsPath(directory), epochsFormatVersion, wrong.encode())
      // Only version 0.1 left wrong lists, and its checkpoints have no checksum there.
      for (const slot of [0, 512]) story.disk.flip(`${directory}/checkpoint`, slot + 124)
    }],
    ['a sync has failed', 'os', 8, false, () => mark(0)],
    ['a sync of 17 batches has failed', 'os', 12, false, () => mark(17)]
  ]
  for (const [what, flush, synced, isReboot, harm] of cases) {
    await story.quietly(`${flush}, ${synced} synced, ${isReboot ? 'a reboot' : 'a kill'}: ${what}`, async () => {
      await story.disk.removeFolder(directory)
      const onLoss = async (loss: unknown): Promise<void> => story.note(`loss ${JSON.stringify(loss)}`)
      await story.open({ ...small, flush }, { onLoss, bootId: 'first' })
      for (let offset = 0; offset < 16; offset += 4) {
        await story.append(4, 100, [1, 2, 3, 3][offset / 4])
        if (offset + 4 !== synced) continue
        await story.step('', host => host.log.maintain(0, host, true))
        await story.step('', host => host.log.checkpoint(host))
      }
      await story.end('kill')
      await harm()
    })
    await story.open({}, { bootId: isReboot ? 'second' : 'first' })
  }
}

const largeRepair: Story = async story => {
  await story.quietly('sync 5,000 bytes, and write 1.2 MB more', async () => {
    await story.open({ flush: 'os' })
    await story.append(1, 4930)
    await story.step('', host => host.log.maintain(0, host, true))
    await story.step('', host => host.log.checkpoint(host))
    await story.append(2, 600_000)
  })
  story.disk.failWriteback()
  await story.maintainAt(0, 30_000)
  await story.reopen('close')
}

const journal: Story = async story => {
  const undo = adjust(journalTuning, {
    fileBytes: 16_384,
    groupBytes: 1070,
    groupsBeforeMarker: 2,
    groupsBeforeLeaving: 2
  })
  try {
    const { clock } = story
    const journalsOf = (run: number): ThreadJournals =>
      new ThreadJournals({
        disk: story.disk,
        dataDir: '/d',
        run,
        thread: 0,
        threads: 1,
        burstFactor: 1,
        random: seededRandom(run),
        onRecord: groups => story.note(`record of ${groups}`),
        onFailure: error => story.note(`failure ${String(error)}`)
      })
    let journals = journalsOf(1)
    const others: LogHost[] = []
    await story.quietly('open three logs', async () => {
      await DataDirectory.open({ path: '/d', disk: story.disk, random: seededRandom(1), lock: false })
      await story.open({}, { journals })
      for (const name of 'uv') {
        others.push(await LogHost.open({ directory: `/d/topics/${name}-0`, disk: story.disk, clock, journals }))
      }
    })
    const writeAll = async (bytes: number): Promise<void> =>
      await story.step(`all append ${bytes}`, async host => {
        for (const one of [...others, host]) one.append(batchOf(1, bytes))
        await Promise.all([...others, host].map(async one => await one.flush()))
      })
    const tick = async (count: number): Promise<void> =>
      await story.step(`${count} ticks`, async host => {
        for (let i = 0; i < count; i++) {
          journals.tick()
          do {
            for (const one of [...others, host]) one.drain()
            await setImmediate()
          } while ([...others, host].some(one => one.hasMessages))
        }
      })
    for (let i = 0; i < 16; i++) await writeAll(100)
    for (const bytes of [1000, 1001, 100]) await writeAll(bytes)
    await story.step('quick checkpoint', host => host.log.tryQuickCheckpoint(host, 0))
    await story.step('checkpoint', host => host.log.checkpoint(host))
    await tick(9)
    await tick(1)
    for (let i = 0; i < 10; i++) await story.append(1, 100)
    await tick(60)
    await tick(1)
    await tick(1)
    await tick(29)
    for (let i = 0; i < 2; i++) await writeAll(100)
    await tick(1)
    await story.quietly('all join a new journal', async () => {
      for (let i = 0; i < 8; i++) await writeAll(100)
    })
    await story.end('power loss')
    journals = journalsOf(2)
    await story.open({}, { journals })
    await story.step('close the journals', async () => await journals.close())
  } finally {
    undo()
  }
}

/** A move writes neither a snapshot nor the epoch file. A state for another log end is not used. */
async function moves (story: Transcript): Promise<void> {
  const openWith = async (offset: number): Promise<void> => {
    const seen: string[] = []
    await story.open(
      { flush: 'os' },
      {
        replay: {
          handedOver: { offset: at(offset), bytes: Uint8Array.of(9) },
          snapshot: (bytes, offset) => seen.push(`state ${bytes.join()} at ${offset}`),
          batch: () => seen.push('batch')
        }
      }
    )
    await story.step('replayed', () => seen)
  }
  await story.open({ flush: 'os' })
  await story.append(1, 100)
  await story.reopen('close')
  await story.append(2, 100)
  for (const offset of [3, 4]) {
    await story.step('close for a move', async ({ log }) => await log.close())
    await openWith(offset)
    await story.step('checkpoint', host => host.log.checkpoint(host))
  }
}

export const stories: Readonly<Record<string, Story>> = {
  'life-always': life('always'),
  'life-interval': life('interval'),
  'life-os': life('os'),
  indexes,
  zeros,
  'slow-disk': slowDisk,
  failures,
  'snapshots-on-a-full-disk': fullSnapshots,
  reads,
  retention,
  compaction,
  'large-compaction': largeCompaction,
  'busy-log': busyLog,
  damage,
  moves,
  'large-repair': largeRepair,
  journal
}
