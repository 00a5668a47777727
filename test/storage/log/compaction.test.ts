import t from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { neverCleaned } from '../../../src/storage/log/compaction/cleaned-file.ts'
import { Cleaning } from '../../../src/storage/log/compaction/cleaning.ts'
import type { Cleaner } from '../../../src/storage/log/compaction/round.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { forgottenMaxOf, isGap } from '../../../src/protocol/record/gap-batch.ts'
import { controlTypeOf, frameHidden, hiddenValueStart } from '../../../src/protocol/record/hidden-batch.ts'
import {
  BatchFault,
  codecOf,
  isControl,
  isTransactional,
  leaderEpochOf,
  maxTimestampOf,
  producerIdOf,
  validateStoredBatch
} from '../../../src/protocol/record/record-batch.ts'
import { frameBatch } from '../../../src/protocol/record/records.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { firstSeed } from '../../support/seeds.ts'
import { until } from '../../support/until.ts'
import {
  closeSegment,
  compact,
  controlOffsets,
  directory,
  History,
  keyed,
  marker,
  roundOf,
  recordsIn,
  stored
} from './compaction-kit.ts'
import { LogHost, type OpenInput } from './kit.ts'

const cleanerOn = (disk: FaultyDisk, memoryBytes: number, sleep = async () => {}): Cleaner => async stop =>
  new Cleaning({ memoryBytes, bytesPerSecond: Infinity, seed: firstSeed, stop }, { disk, clock: systemClock, sleep })

async function logOf (
  segments: Uint8Array[][],
  { disk = new FaultyDisk(), ...input }: Partial<OpenInput> & { disk?: FaultyDisk } = {}
): Promise<{ host: LogHost, disk: FaultyDisk }> {
  const host = await LogHost.open({ directory, disk, ...input })
  for (const batches of segments) {
    for (const batch of batches) host.append(batch)
    await closeSegment(host)
  }
  return { host, disk }
}

async function snapshot (host: LogHost): Promise<void> {
  host.log.checkpoint(host, { offset: host.log.logEndOffset, bytes: Uint8Array.of(1) })
  await host.settle(() => host.idle)
}

const put = (key: string, value: string | null, options = {}): Uint8Array => keyed([{ key, value }], options)
const offsets = async (host: LogHost, disk: FaultyDisk): Promise<number[]> =>
  recordsIn(await stored(host, disk)).map(({ offset }) => offset)

t.test('rounds on random logs leave what a plain model leaves', async t => {
  let partial = 0
  for (let run = 0; run < 8; run++) {
    const random = seededRandom(firstSeed + run)
    const disk = new FaultyDisk()
    const input = {
      directory,
      disk,
      config: { segmentBytesMax: 1500, indexIntervalBytes: 200 },
      cleaner: cleanerOn(disk, run % 2 === 0 ? 1 << 16 : 512)
    }
    let host = await LogHost.open(input)
    const history = new History(random)
    const original = new Map<number, Uint8Array>()
    let purged = 0
    for (let phase = 0; phase < 4; phase++) {
      await history.write(host, 30, 25)
      for (const { base, bytes } of await stored(host, disk)) if (!original.has(base)) original.set(base, bytes)
      await snapshot(host)
      const before = host.log.compaction.cleaned.cleanEnd
      const cleanTo = host.log.closedEnd - Math.floor(random.next() * 10) as Offset
      purged = Math.max(purged, Math.floor(random.next() * before))
      for (let outcome; (outcome = await compact(host, { cleanTo, purgeBelow: purged, filed: history.filed }));) {
        if (outcome.state !== 'done') return t.fail('a round ends', outcome)
        if (outcome.isPartial) partial++
        await history.unfile(disk)
      }
      if (phase % 2 === 1) {
        await host.log.close()
        host = await LogHost.open(input)
      }
      const batches = await stored(host, disk)
      const kept = batches.filter(({ base, bytes }) =>
        base < cleanTo || !history.isAborted(producerIdOf(bytes, 0), base)
      )
      const expected = history.expected(cleanTo, purged)
      const tombstones = expected.filter(({ key, value, offset }) => key !== null && value === null && offset < cleanTo)
      t.same(recordsIn(kept), expected, `run ${run}, phase ${phase}`)
      t.match(host.log.compaction.cleaned, { cleanEnd: cleanTo, tombstones: tombstones.length })
      const wrong = batches.filter(({ base, next, bytes }, index) => {
        const term = leaderEpochOf(bytes, 0)
        if (validateStoredBatch(bytes, 0, bytes.length) !== BatchFault.none) return true
        if (host.log.termAt(base as Offset) !== term || host.log.termAt(next - 1 as Offset) !== term) return true
        if (controlTypeOf(bytes, 0) === ControlType.compaction) return base < cleanTo
        if (isControl(bytes, 0)) return false
        const was = original.get(base)!
        const newestMs = Math.max(...recordsIn([batches[index]!]).map(({ timestamp }) => timestamp))
        return codecOf(bytes, 0) !== codecOf(was, 0) || producerIdOf(bytes, 0) !== producerIdOf(was, 0) ||
          maxTimestampOf(bytes, 0) !== newestMs ||
          isTransactional(bytes, 0) !== (isTransactional(was, 0) && base >= cleanTo)
      })
      t.same(wrong, [])
    }
    await host.log.close()
    t.equal(disk.descriptors.size, 0)
  }
  t.ok(partial > 10, 'the small map filled up')
})

t.test('a remembered producer keeps its batches and marker, and a gap names a forgotten one', async t => {
  const pending = frameHidden(new Uint8Array(hiddenValueStart + 1), hiddenValueStart, {
    type: ControlType.put,
    offsets: 1,
    timestampMs: 1,
    producer: { id: 8, epoch: 0, baseSequence: 0 }
  })
  const { host, disk } = await logOf([[
    put('a', '0', { producerId: 7 }),
    put('a', '1', { producerId: 9 }),
    pending,
    put('a', '3', { producerId: 9, transactional: true }),
    marker(9, true),
    put('a', '5')
  ]])
  await snapshot(host)
  const types = async (): Promise<unknown[]> =>
    (await stored(host, disk)).map(({ base, bytes }) => [
      base,
      isGap(bytes, 0) ? `gap ${forgottenMaxOf(bytes, 0)}` : controlTypeOf(bytes, 0)
    ])
  const producers = new Map([[9, [3, 4]]])
  await compact(host, { producers })
  t.same(await types(), [[0, 'gap 8'], [3, ControlType.repeated], [4, ControlType.commit], [5, -1]])
  t.equal(await compact(host, { producers, purgeBelow: 6 }), undefined, 'a needed marker calls for no round')
  host.append(put('b', '6'))
  await closeSegment(host)
  await compact(host, { purgeBelow: 6 })
  t.same(await types(), [[0, 'gap 9'], [5, -1], [6, -1]])
})

t.test('a gap names the highest forgotten producer, which may be the first of the cluster', async t => {
  for (
    const [ids, remembered, named] of [[[-1], [], -1], [[0, -1], [], 0], [[0], [0], -1], [[2, 1, 0], [2], 1]] as const
  ) {
    const { host, disk } = await logOf([[...ids.map(producerId => put('a', 'old', { producerId })), put('a', 'new')]])
    await compact(host, { producers: new Map(remembered.map(id => [id, []])) })
    t.equal(forgottenMaxOf((await stored(host, disk))[0]!.bytes, 0), named)
  }
})

t.test('a tombstone outlives the round that removes its value, and a marker the oldest snapshot', async t => {
  const { host, disk } = await logOf([[put('a', '0', { producerId: 1, transactional: true })]])
  await snapshot(host)
  host.append(marker(1, true))
  host.append(put('a', null))
  await closeSegment(host)
  await compact(host, { purgeBelow: 3 })
  t.same(await offsets(host, disk), [2])
  t.match(host.log.compaction.cleaned, { cleanEnd: 3, purgeFrom: 1, tombstones: 1 })
  await compact(host, { purgeBelow: 3 })
  t.same(await offsets(host, disk), [])
  t.same(controlOffsets(await stored(host, disk), ControlType.commit), [1])
  t.equal(await compact(host, { purgeBelow: 3 }), undefined)
})

t.test('a round stays below its limit and below what the owner keeps', async t => {
  let keptFrom = 3
  const segments = [0, 1, 2].map(() => [put('a', 'x'), put('a', 'y')])
  const { host, disk } = await logOf(segments, { keptFrom: () => keptFrom })
  await compact(host)
  t.same(await offsets(host, disk), [1, 2, 3, 4, 5])
  keptFrom = Infinity
  await compact(host, { limit: 5 })
  t.same(await offsets(host, disk), [3, 4, 5])
})

t.test('segments merge and keep their age; with retention only those without records do', async t => {
  for (const expires of [false, true]) {
    let nowMs = 0
    const disk = new FaultyDisk({ wallMs: () => nowMs })
    const { host } = await logOf([], { disk })
    for (const key of ['a', 'b', 'a', 'c']) {
      nowMs += 100
      host.append(put(key, 'x'))
      await closeSegment(host)
      await compact(host, { expires })
    }
    const { segments } = host.log
    t.same(segments.map(({ base }) => base), expires ? [0, 2, 3, 4] : [0, 4])
    t.equal((await disk.stat(segmentPath(directory, 0, 'log')))!.modifiedMs, expires ? 200 : 400)
  }
})

t.test('segments with records merge if retention has no limit', async t => {
  const config = { retentionMs: -1, retentionBytes: -1 }
  const { host } = await logOf(['a', 'b', 'c'].map(key => [put(key, 'x')]), { config })
  await compact(host, { expires: true })
  t.same(host.log.segments.map(({ base }) => base), [0, 3])
})

t.test('an unchanged segment is not written, and the unchanged start of another is copied', async t => {
  const large = (key: string): Uint8Array => put(key, key.repeat(700_000))
  const { host, disk } = await logOf([[put('z', 'x')], ['a', 'b', 'c', 'd', 'e', 'd'].map(large)])
  const [first] = host.log.segments
  await compact(host, { expires: true })
  t.equal(host.log.segments[0], first)
  const seenRecords = recordsIn(await stored(host, disk))
  t.same(seenRecords.map(({ key, value }) => `${key}${value!.length}`), [
    'z1',
    ...['a', 'b', 'c', 'e', 'd'].map(key => `${key}700000`)
  ])
})

t.test('data below the log start is removed, because its aborted ranges are forgotten', async t => {
  const { host, disk } = await logOf([[
    put('a', 'x', { producerId: 1, transactional: true }),
    marker(1, false),
    put('b', 'y')
  ]])
  host.log.deleteBefore(2 as Offset, host)
  await host.waitFor('start-moved')
  await compact(host)
  t.same(await offsets(host, disk), [2])
})

t.test('an unreadable batch is copied, and no tombstone after it is purged', async t => {
  const unreadable = frameBatch({ records: [{}], attributes: 1, timestamp: 1 }, Uint8Array.of(1, 2, 3))
  const { host, disk } = await logOf([[put('a', null), unreadable, put('b', null)]])
  await compact(host)
  t.match(await compact(host, { purgeBelow: 3 }), { state: 'done', unreadable: 1 })
  const [gap, copied, tombstone] = await stored(host, disk)
  t.ok(isGap(gap!.bytes, 0))
  t.same(copied!.bytes.subarray(16), unreadable.subarray(16))
  t.match(recordsIn([tombstone!]), [{ key: 'b' }])
  t.equal(await compact(host, { purgeBelow: 3 }), undefined)
})

t.test('after a power loss, no checkpoint points into a segment that has shrunk', async t => {
  for (const flush of ['always', 'os'] as const) {
    const disk = new FaultyDisk({ random: seededRandom(firstSeed) })
    const input = { directory, disk, config: { flush } }
    const first = await LogHost.open(input)
    for (const value of ['x'.repeat(1000), 'y']) first.append(put('a', value))
    await first.flush()
    await first.log.close()
    const host = await LogHost.open(input)
    await closeSegment(host)
    await compact(host)
    const after = disk.crash()
    t.same(await offsets(await LogHost.open({ ...input, disk: after }), after), [1], flush)
  }
})

t.test('a log that starts again without segments is not clean', async t => {
  const { host, disk } = await logOf([[put('a', 'x')]])
  await compact(host)
  await host.log.close()
  for (const name of await disk.list(directory)) if (name !== 'cleaned') await disk.remove(`${directory}/${name}`)
  await (await LogHost.open({ directory, disk })).log.close()
  t.same((await LogHost.open({ directory, disk })).log.compaction.cleaned, neverCleaned)
})

t.test('a damaged segment stops compaction, and stays as it is', async t => {
  // The checksum covers the last byte, but neither the base offset nor the length.
  for (const at of [7, 9, 69]) {
    const { host, disk } = await logOf([[put('a', 'x'), put('a', 'y')]])
    const path = segmentPath(directory, 0, 'log')
    const bytes = disk.peek(path)
    bytes[70 + at]! ^= 4
    disk.poke(path, bytes)
    t.match(await compact(host), { state: 'damaged', damage: { segmentBase: 0, position: 70, offset: 1 } })
    t.same(disk.peek(path), bytes)
    t.equal(await compact(host), undefined)
  }
})

t.test('a batch may be as short as its header, and is damaged if it claims to be shorter', async t => {
  for (const [missing, state] of [[0, 'done'], [1, 'damaged']] as const) {
    const empty = frameBatch({ records: [{}], timestamp: 1 }, new Uint8Array(0))
    const { host, disk } = await logOf([[empty, put('a', 'x'), put('a', 'y')]])
    const path = segmentPath(directory, 0, 'log')
    const bytes = disk.peek(path)
    bytes[11]! -= missing
    disk.poke(path, bytes)
    t.match(await compact(host), { state })
  }
})

t.test('a round reads large batches twice, but only once if all their records are superseded', async t => {
  const large = (key: string): Uint8Array => put(key, 'x'.repeat(700 << 10))
  const { host, disk } = await logOf([[...'aaaaaaaaaabcdefghij'].map(large)])
  const { bytesRead } = disk
  t.match(await compact(host), { state: 'done' })
  // Each pass begins with a read of 1 MiB.
  t.ok(disk.bytesRead - bytesRead < (19 + 10) * (701 << 10) + (2 << 20))
  t.same(await offsets(host, disk), [9, 10, 11, 12, 13, 14, 15, 16, 17, 18])
})

t.test('a round leaves a full disk alone, and goes on without merging when more is free', async t => {
  const large = (key: string): Uint8Array => put(key, 'x'.repeat(3 << 20))
  const { host, disk } = await logOf([['a', 'a', 'b', 'c', 'd'].map(large), [large('e'), large('f')]])
  const usedBytes = disk.usedBytes
  disk.capacity = usedBytes + (63 << 20)
  t.same(await compact(host), { state: 'full' })
  disk.capacity = usedBytes + (66 << 20)
  t.same(await compact(host), { state: 'full' })
  t.same((await disk.list(directory)).filter(name => name.endsWith('.new')), [])
  const { bytesRead } = disk
  t.same(await compact(host), { state: 'full' })
  t.equal(disk.bytesRead, bytesRead, 'it does not try again with the same space')
  disk.capacity = usedBytes + (80 << 20)
  t.match(await compact(host), { state: 'done' })
  t.same(host.log.segments.map(({ base }) => base), [0, 5, 7])
  t.same(await offsets(host, disk), [1, 2, 3, 4, 5, 6])
})

t.test('a round tries a full disk again once newer records may have made its copy smaller', async t => {
  const keys = ['a', 'a', 'b', 'c', 'd']
  const { host, disk } = await logOf([keys.map(key => put(key, 'x'.repeat(3 << 20)))])
  disk.capacity = disk.usedBytes + (68 << 20)
  t.same(await compact(host), { state: 'full' })
  for (const key of keys) host.append(put(key, null))
  await closeSegment(host)
  t.match(await compact(host), { state: 'done' })
  t.same(await offsets(host, disk), [6, 7, 8, 9])
})

t.test('a disk that was full only for a moment does not stop later rounds', async t => {
  const { host, disk } = await logOf([[put('a', 'x'), put('a', 'y')]])
  disk.capacity = 1 << 30
  disk.fault = (operation, path) => operation === 'write' && path.endsWith('.log.new') ? 'ENOSPC' : undefined
  t.same(await compact(host), { state: 'full' })
  disk.fault = undefined
  t.match(await compact(host), { state: 'done' })
})

t.test('a round tries a full disk again after a while, even if no more is free', async t => {
  let nowMs = 0
  const clock = { ...systemClock, monotonicMs: () => nowMs }
  const { host, disk } = await logOf([[put('a', 'x'.repeat(1 << 20)), put('a', 'y')]], { clock })
  // The copy fits, but the segment that it replaces would not.
  disk.capacity = disk.usedBytes + (64.5 * 2 ** 20)
  disk.fault = (operation, path) => operation === 'write' && path.endsWith('.log.new') ? 'ENOSPC' : undefined
  t.same(await compact(host), { state: 'full' })
  disk.fault = undefined
  t.same(await compact(host), { state: 'full' })
  nowMs += 10_000
  t.match(await compact(host), { state: 'done' })
})

t.test('under os, compaction resumes after a failed sync', async t => {
  const config = { flush: 'os' } as const
  const { host, disk } = await logOf([[put('a', 'x'), put('a', 'y')]], { config })
  host.append(put('b', 'x'))
  await host.flush()
  disk.fault = (operation, path) => operation === 'sync' && path.endsWith('.log') ? 'ENOSPC' : undefined
  t.same(await compact(host), { state: 'full' })
  await host.settle(() => host.events.includes('broken'))
  disk.fault = undefined
  await host.log.close()
  const again = await LogHost.open({ directory, disk, config })
  await again.flush()
  t.match(await compact(again), { state: 'done' })
  t.same(await offsets(again, disk), [1, 2])
})

t.test('a slow round delays no truncation, and ends with a reset or a close', async t => {
  for (const ending of ['retention', 'reset', 'close']) {
    const disk = new FaultyDisk()
    const resumed = Promise.withResolvers<void>()
    let sleeps = 0
    // The map reads both segments, so the third pause is in the copy.
    const cleaner = cleanerOn(disk, 1024, async () => {
      if (++sleeps >= 3) await resumed.promise
    })
    const { host } = await logOf([[put('a', 'x')], [put('a', 'y'), put('a', 'z')]], { disk, cleaner })
    const { log } = host
    log.compaction.save({ edition: -3 }, host)
    await host.waitFor('cleaned-saved')
    log.compaction.start(roundOf(host), host)
    await until(() => {
      host.drain()
      return sleeps >= 3
    })
    host.append(put('b', 'x'))
    log.truncate(3 as Offset, host)
    await host.waitFor('truncated')
    if (ending === 'close') {
      resumed.resolve()
      await log.close()
      t.equal(disk.descriptors.size, 0)
    } else {
      if (ending === 'reset') {
        log.restart({ offset: 9 as Offset, previousTerm: 1 as Term, states: new Uint8Array(1) }, host)
      } else log.deleteBefore(1 as Offset, host)
      await host.waitFor(ending === 'reset' ? 'truncated' : 'start-moved')
      resumed.resolve()
      await host.waitFor('round-ended')
      t.equal(log.compaction.outcome!.state, ending === 'reset' ? 'stopped' : 'done')
      await host.settle(() => host.idle)
      await log.close()
    }
    t.same((await disk.list(directory)).filter(name => name.endsWith('.new')), [])
    const again = await LogHost.open({ directory, disk })
    t.same(await offsets(again, disk), { retention: [2], reset: [], close: [0, 1, 2] }[ending])
    if (ending === 'reset') t.same(again.log.compaction.cleaned, neverCleaned)
    else t.equal(again.log.compaction.cleaned.edition, -3)
  }
})
